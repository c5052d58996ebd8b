//go:build unix

package mirror

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/infile"
	disk "github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

func newAtomicFollower(t *testing.T) *follower {
	f := newFollower(t)
	f.out += "-link"
	f.o.Atomic = true
	f.restart()
	return f
}

// treeIn returns the files in a folder, or nil if there is none.
func treeIn(t *testing.T, dir string) map[string][]byte {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return nil
	}
	tree := make(map[string][]byte)
	for _, at := range transfertest.Files(t, dir) {
		if name := filepath.Join(dir, at); !must.Get(os.Stat(name)).IsDir() {
			tree[at] = must.Get(os.ReadFile(name))
		}
	}
	return tree
}

func (f *follower) shows(tree map[string][]byte) bool {
	return maps.EqualFunc(treeIn(f.t, f.out), tree, bytes.Equal)
}

// wantShown is want for an atomic mirror.
func (f *follower) wantShown(pairs string) {
	f.t.Helper()
	shown := *f
	shown.out = f.Dir()
	shown.want(pairs)
}

// TestAnAtomicMirrorShowsWholeVersions looks through the link between any two changes to the disk, and kills some updates there.
func TestAnAtomicMirrorShowsWholeVersions(t *testing.T) {
	f := newAtomicFollower(t)
	h := &history{transfertest.NewHistory(t, rand.NewPCG(1, 2), f.out, false)}
	versions := []map[string][]byte{h.Next(nil)}
	f.sync(versions[0])

	var last, next map[string][]byte
	odds, kills := 0, 0
	f.o.Fault = func() error {
		if !f.shows(last) && !f.shows(next) {
			t.Fatalf("version %d is a mixture", len(versions))
		}
		if odds > 0 && h.IntN(odds) == 0 {
			panic(transfertest.ErrKilled)
		}
		return nil
	}
	f.restart()
	try := func() {
		defer func() {
			if cause := recover(); cause == transfertest.ErrKilled {
				kills++
				f.restart()
			} else if cause != nil {
				panic(cause)
			}
		}()
		f.sync(next)
	}

	for range testbed.Size(12, 25) {
		last, next = treeIn(t, f.out), h.revise(versions)
		versions = append(versions, next)
		odds = 20 + h.IntN(150)
		if try(); h.IntN(3) == 0 {
			continue // the next version overtakes this one
		}
		odds = 0
		if try(); !f.shows(next) || len(f.depot.versions()) > 2+lingeringMax {
			t.Fatalf("version %d is not shown, or too many stay: %v", len(versions), f.depot.versions())
		}
	}
	if kept := treeIn(t, f.Kept()); kills == 0 || len(kept) > 0 {
		t.Errorf("%d kills; %d files are taken for the user's", kills, len(kept))
	}
}

func TestARollbackLastsUntilTheNextVersion(t *testing.T) {
	f := newAtomicFollower(t)
	f.sync(transfertest.TreeOf("a=1 same=0"))
	if _, _, err := Rollback(f.out); !errors.Is(err, ErrNoPrevious) {
		t.Errorf("with one version: %v", err)
	}
	f.sync(transfertest.TreeOf("a=2 same=0"))
	shared := must.Get(os.Stat(filepath.Join(f.out, "same")))
	rollBack := func() { _, _, err := Rollback(f.out + "/"); must.Succeed(t, err) }

	rollBack()
	f.restart()
	must.Do(os.Remove(f.depot.path(f.index.Snapshot, "a")))
	f.sync(transfertest.TreeOf("a=2 same=0"))
	f.wantShown("a=1 same=0")
	if f.RolledBack() == "" || !os.SameFile(shared, must.Get(os.Stat(filepath.Join(f.out, "same")))) {
		t.Error("the rollback is not reported, or the versions share no file")
	}
	rollBack()
	f.wantShown("a=2 same=0")
	rollBack()

	// The previous version is the one that was in use, not the one that was rejected.
	f.sync(transfertest.TreeOf("a=3 same=0"))
	f.wantShown("a=3 same=0")
	rollBack()
	f.wantShown("a=1 same=0")
}

func TestAnAtomicMirrorKeepsTheUsersFiles(t *testing.T) {
	f := newAtomicFollower(t)
	f.sync(transfertest.TreeOf("a=1 b=1 d/c=1"))
	f.sync(transfertest.TreeOf("a=1 b=2 d/c=1"))
	must.Do(errors.Join(os.WriteFile(filepath.Join(f.out, "a"), []byte("XX"), 0), os.Remove(filepath.Join(f.out, "d/c"))))
	transfertest.Put(f.out, "d/mine", "Y")
	f.sync(transfertest.TreeOf("a=1 b=2 d/c=1"))
	f.wantShown("a=1 b=2 d/c=1 kept:a=XX")
	if _, _, err := Rollback(f.out); !errors.Is(err, ErrNoPrevious) {
		t.Errorf("a rollback to an edited version: %v", err)
	}

	must.Do(os.RemoveAll(f.Kept()))
	f.sync(transfertest.TreeOf("a=1 b=3 d/c=1"))
	if _, freed := f.MakeRoom(disk.ErrFull); !freed || len(f.depot.versions()) != 2 {
		t.Errorf("on a full disk: %v", f.depot.versions())
	}
	f.wantShown("a=1 b=3 d/c=1 trash:b=1 kept:a=XX kept:d/mine=Y")
}

func TestANewModeSparesThePreviousVersion(t *testing.T) {
	f := newAtomicFollower(t)
	f.layout.Mode = 0o700
	f.sync(transfertest.TreeOf("d/a=1"))
	old := filepath.Join(f.Dir(), "d/a")
	f.layout.Mode = 0o600
	f.sync(transfertest.TreeOf("d/a=1"))
	if before, now := must.Get(os.Stat(old)).Mode(), must.Get(os.Stat(filepath.Join(f.out, "d/a"))).Mode(); before != 0o700 || now != 0o600 {
		t.Errorf("the modes are %v and %v", before, now)
	}
}

// Each new or removed hard link sets the change time, by which a scan decides whether to read a file.
func TestVersionsCauseNoRereading(t *testing.T) {
	f := newAtomicFollower(t)
	large := transfertest.Noise(1, extract.RereadSizeMax+1)
	for i := range 3 + lingeringMax {
		f.sync(map[string][]byte{"large": large, "small": fmt.Append(nil, i)})
		f.restart()
		if changed := infile.ChangeTime(must.Get(os.Stat(filepath.Join(f.out, "large")))); !changed.Equal(time.Unix(0, f.index.Entries["large"].Version.Changed)) {
			t.Fatalf("after version %d the index has another change time", i)
		}
	}
}

func TestOnlyItsOwnLinkIsReplaced(t *testing.T) {
	f := newAtomicFollower(t)
	f.sync(transfertest.TreeOf("a=1"))
	if _, err := Open(f.out, Options{}); !errors.Is(err, ErrAtomic) {
		t.Errorf("an ordinary mirror at the link: %v", err)
	}

	must.Do(os.Remove(f.out))
	transfertest.Put(f.out, "mine", "X")
	if _, err := f.apply(transfertest.TreeOf("a=2")); !errors.Is(err, ErrNotAtomic) {
		t.Errorf("a folder in place of the link: %v", err)
	}
	if _, err := Open(f.out, f.o); !errors.Is(err, ErrNotAtomic) {
		t.Errorf("a folder with files: %v", err)
	}

	must.Do(os.RemoveAll(f.out))
	f.sync(transfertest.TreeOf("a=2"))
	from := f.out
	f.out = filepath.Join(t.TempDir(), "moved")
	must.Succeed(t, f.Close(), MoveAtomic(from, f.out), MoveAtomic(from, f.out))
	f.restart()
	f.wantShown("a=2")
}
