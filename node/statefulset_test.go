package node

import (
	"testing"

	"warren/cluster"
)

// Names can be unknown for a while, for example on a node that has lost its address book.
func TestUnknownNameSupersedesNoMember(t *testing.T) {
	for name, want := range map[string]bool{"warren-1": true, "": false} {
		dead, running := cluster.Member{ID: "a", Name: name, Member: true}, cluster.Member{ID: "b", Name: name, Member: true, Alive: true}
		if got := superseded(dead, []cluster.Member{dead, running}); got != want {
			t.Errorf("two members named %q: superseded is %v", name, got)
		}
	}
}
