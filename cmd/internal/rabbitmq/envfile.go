package rabbitmq

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// defaultDir has the configuration in RabbitMQ's image.
const defaultDir = "/etc/rabbitmq"

// assignment matches NAME=value. A quoted value may have several lines.
var assignment = regexp.MustCompile(`^(?:export\s+)?(\w+)=("[^"]*"|'[^']*'|[^\s"']*)[ \t\r]*(?:#.*)?(?:\n|$)`)

// withEnvFile adds the variables of rabbitmq-env.conf, where names may lack RABBITMQ_. The
// environment wins. skipped names the lines that only a shell could run.
func withEnvFile(dir string, env Lookup) (_ Lookup, skipped []string, _ error) {
	name, _ := env("RABBITMQ_CONF_ENV_FILE")
	name = cmp.Or(name, filepath.Join(dir, "rabbitmq-env.conf"))
	b, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return env, nil, nil
	} else if err != nil {
		return env, nil, err
	}
	assigned := map[string]string{}
	for text := strings.TrimSpace(string(b)); text != ""; text = strings.TrimSpace(text) {
		m := assignment.FindStringSubmatch(text)
		if m == nil || strings.Contains(m[2], "$(") || strings.Contains(m[2], "`") {
			if text[0] != '#' {
				skipped = append(skipped, fmt.Sprintf("%s:%d", name, 1+strings.Count(string(b[:strings.LastIndex(string(b), text)]), "\n")))
			}
			_, text, _ = strings.Cut(text, "\n")
			continue
		}
		text = text[len(m[0]):]
		value, literal := strings.CutPrefix(m[2], "'")
		if literal {
			value = strings.TrimSuffix(value, "'")
		} else {
			value = os.Expand(strings.ReplaceAll(strings.Trim(value, `"`), "\\\n", ""), func(name string) string {
				outer, _ := env(name)
				return cmp.Or(assigned[name], outer)
			})
		}
		assigned[m[1]] = value
	}
	return func(name string) (string, bool) {
		text, set := env(name)
		if short, ok := strings.CutPrefix(name, envPrefix); ok && text == "" {
			text = cmp.Or(assigned[name], assigned[short])
		}
		return text, set || text != ""
	}, skipped, nil
}

// toolEnv returns the variables that the node in the same container sees. The node reports errors.
func toolEnv(env Lookup) Lookup {
	env, _, _ = withEnvFile(defaultDir, env)
	return withBitnami(env)
}
