package mirror

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

// newShelver returns a follower with a file on each shelf.
func newShelver(t *testing.T) *follower {
	f := newFollower(t)
	f.sync(transfertest.TreeOf("a=1 gone=secret"))
	transfertest.Put(f.out, "a", "X")
	f.sync(transfertest.TreeOf("a=2"))
	return f
}

const shelved = "a=2 kept:a=X trash:gone=secret"

func (f *follower) wantShelvesBeside() {
	f.t.Helper()
	f.want(shelved)
	for _, at := range transfertest.Files(f.t, f.out) {
		if strings.Contains(at, keptName) || strings.Contains(at, trashName) {
			f.t.Errorf("the folder has %s", at)
		}
	}
	if names := outdir.NamesIn(filepath.Dir(f.out), 0); len(names) != 2 {
		f.t.Errorf("the folder above has %q", names)
	}
}

func TestShelvesLieBeside(t *testing.T) {
	f := newShelver(t)
	f.restart()
	f.wantShelvesBeside()
	for dir, what := range map[string]string{f.shelves: "a share would publish the shelves", filepath.Join(f.out, StateName): "a loop would go unnoticed"} {
		if _, found := SubscriptionIn(dir); !found {
			t.Error(what)
		}
	}
}

func TestShelvesOfEarlierReleasesMoveOut(t *testing.T) {
	f := newShelver(t)
	must.Do(os.Rename(f.shelf(trashName), filepath.Join(f.state, trashName))) // as if a first move had been killed
	f.restart()
	f.wantShelvesBeside()

	must.Do(os.Rename(f.Kept(), filepath.Join(f.state, keptName)))
	must.Do(os.Rename(f.shelf(trashName), filepath.Join(f.state, trashName)))
	must.Do(os.RemoveAll(f.shelves))
	f.restart()
	f.wantShelvesBeside()
}

func TestShelvesFollowTheirMirror(t *testing.T) {
	f := newShelver(t)
	f.Close()
	must.Do(os.Rename(f.out, f.out+"-renamed"))
	f.out += "-renamed"
	f.restart()
	f.wantShelvesBeside()

	f.o.State = f.out + "-state"
	f.restart()
	f.wantShelvesBeside()
}

func TestShelvesFallBackToASecretName(t *testing.T) {
	f := newFollower(t)
	f.shelves = filepath.Join(filepath.Dir(f.out), "cannot", "be made")
	f.sync(transfertest.TreeOf("a=1 gone=secret"))
	transfertest.Put(f.out, "a", "X")
	f.sync(transfertest.TreeOf("a=2"))
	f.restart()
	f.want(shelved)

	secret, inside := strings.CutPrefix(f.shelves, filepath.Join(f.state, insidePrefix))
	if !inside || len(secret) != secretSize {
		t.Fatalf("the shelves are in %s", f.shelves)
	}
	for at, text := range f.contents("") {
		if strings.Contains(text, secret) {
			t.Errorf("%s gives the secret away", at)
		}
	}
}
