package release

import (
	"os"
	"regexp"
	"testing"
)

func TestVersion(t *testing.T) {
	changelog, err := os.ReadFile("../../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}
	newest := string(regexp.MustCompile(`(?m)^## (\S+)`).FindSubmatch(changelog)[1])
	for _, tt := range []struct{ stamped, commit, want string }{
		{"1.2.3", "abc", "1.2.3"},
		{"", "abc", newest + "-dev+abc"},
		{"", "", newest + "-dev"},
	} {
		commit = tt.commit
		if got := Version(tt.stamped); got != tt.want {
			t.Errorf("stamp %q, commit %q: version %q, want %q", tt.stamped, tt.commit, got, tt.want)
		}
	}
}
