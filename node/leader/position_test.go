package leader

import (
	"strings"
	"testing"

	"warren/fsm/command"
)

// Different shovels never share a stored offset.
func TestOffsetName(t *testing.T) {
	long := strings.Repeat("é", 200)
	seen := make(map[string]bool)
	for _, k := range []ShovelKey{{"/", "a"}, {"v", "a"}, {"v:a", "b"}, {"v", "a:b"}, {"/", long + "1"}, {"/", long + "2"}} {
		name := offsetName(k, "/")
		if seen[name] || len(name) > command.MaxOffsetName {
			t.Errorf("%v has the name %q", k, name)
		}
		seen[name] = true
	}
}
