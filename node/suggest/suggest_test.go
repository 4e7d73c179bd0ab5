package suggest

import (
	"strings"
	"testing"
)

func TestHint(t *testing.T) {
	known := []string{"administrator", "max-length-bytes", "max-length", "--join", "dev", "log_level"}
	for word, want := range map[string]string{
		"adminstrator": "administrator", "admin": "administrator", "x-max-length": "max-length",
		"max-lengt": "max-length", "--jion": "--join", "dve": "dev", "LOG.LEVEL": "log_level",
		"": "", "a": "", "--pain": "", "operator": "", strings.Repeat("dev", 1<<16): "",
	} {
		if want != "" {
			want = " (did you mean " + want + "?)"
		}
		if got := Hint(word, known); got != want {
			t.Errorf("%.20q: %q, want %q", word, got, want)
		}
	}
}
