package stored

import (
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

func TestCheckingAValidNameIsCheap(t *testing.T) {
	for _, name := range []string{commit.ID{1}.String(), "see P2PDOC" + strings.Repeat("a", 40)} {
		if CheckName(name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
	var err error
	if n := testing.AllocsPerRun(10, func() { err = CheckName("Issue 1234") }); n > 8 || err != nil {
		t.Errorf("%v allocations, %v", n, err)
	}
}
