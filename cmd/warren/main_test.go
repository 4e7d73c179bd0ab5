package main

import (
	"strings"
	"testing"
)

func TestCommandLineMistakes(t *testing.T) {
	for line, want := range map[string]string{
		"server":              `unknown command "server" for "warren" (did you mean serve?)`,
		"sevre --data-dir x":  `unknown command "sevre" for "warren" (did you mean serve?)`,
		"serve --datadir x":   "unknown flag: --datadir (did you mean --data-dir?)",
		"serve -data-dir x":   "unknown shorthand flag: 'd' in -data-dir (did you mean --data-dir?)",
		"serve --unheard-of":  "unknown flag: --unheard-of",
		"restore":             "missing arguments\nUsage: warren restore FILE [flags]",
		"restore this and it": "too many arguments\nUsage: warren restore FILE [flags]",
	} {
		root := rootCommand()
		root.SetArgs(strings.Fields(line))
		if err := root.Execute(); err == nil || err.Error() != want {
			t.Errorf("warren %s: %v, want %s", line, err, want)
		}
	}
}

func TestVersion(t *testing.T) {
	for _, arg := range []string{"version", "--version"} {
		var out strings.Builder
		root := rootCommand()
		root.SetArgs([]string{arg})
		root.SetOut(&out)
		if err := root.Execute(); err != nil || !strings.HasPrefix(out.String(), "warren "+versionString()+" go") {
			t.Errorf("warren %s: %q, %v", arg, &out, err)
		}
	}
}
