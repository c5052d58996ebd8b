package mirror

import (
	"testing"

	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

func TestAMirrorKeepsTheNameOfALookalike(t *testing.T) {
	f := newFollower(t)
	transfertest.Put(f.out, transfertest.Spell("D/a"), "1")
	f.sync(transfertest.TreeOf(transfertest.Spell("C/a=1 C/b=2 xC=3")))
	f.want(transfertest.Spell("D/a=1 D/b=2 xC=3"))

	f.restart()
	f.sync(transfertest.TreeOf(transfertest.Spell("C/a=1 C/b=4 xD=3")))
	f.want(transfertest.Spell("D/a=1 D/b=4 xD=3 trash:D/b=2 trash:xC=3"))

	f.sync(transfertest.TreeOf(transfertest.Spell("C/a=1 C/b=4 D/a=5 xD=3")))
	if got := f.contents(transfertest.Spell("C/")); len(got) != 2 || f.contents(transfertest.Spell("D/"))[transfertest.Spell("D/a")] != "5" {
		t.Errorf("with a twin, the folder has %q", f.contents(""))
	}
}
