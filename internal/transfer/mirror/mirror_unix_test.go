//go:build unix

package mirror

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

func TestMirrorFollowsNoLink(t *testing.T) {
	f, outside := newFollower(t), filepath.Join(t.TempDir(), "d")
	f.sync(transfertest.TreeOf("d/a=1 d/b=2 d/c=3"))
	must.Do(errors.Join(os.Rename(filepath.Join(f.out, "d"), outside), os.Symlink(outside, filepath.Join(f.out, "d"))))
	f.sync(transfertest.TreeOf("d/b=4 d/c=3"))
	f.want("d/b=4 d/c=3")
	f.out = outside
	f.want("a=1 b=2 c=3")
}

func TestMirrorLinksReplaceFiles(t *testing.T) {
	f := newFollower(t)
	f.sync(transfertest.TreeOf("a=1 d/b=2"))
	transfertest.Put(f.out, "a", "X")
	transfertest.Put(f.out, "mine/b", "2")
	tree := build.NewTree(f.Sender, build.Options{})
	for at, target := range map[string]string{"a": "nothing", "d": "mine", "out": "../x"} {
		must.Get(tree.Symlink(t.Context(), at, target, time.Time{}))
	}
	if done := must.Get(f.applyRoot(must.Get(tree.Finish(t.Context(), nil)).Cid)); done.Skipped != 1 || must.Get(os.Readlink(filepath.Join(f.out, "d"))) != "mine" {
		t.Errorf("%+v", done)
	}
	f.want("mine/b=2 kept:a=X trash:d/b=2")
	f.sync(transfertest.TreeOf("d/b=3"))
	f.want("d/b=3 mine/b=2 kept:a=X trash:d/b=2")
}

func TestMirrorStopsWhenItsFolderIsGone(t *testing.T) {
	f := newFollower(t)
	f.sync(transfertest.TreeOf("a=1"))
	must.Do(errors.Join(os.Rename(f.out, f.out+"-away"), os.Mkdir(f.out, 0o777)))
	if _, err := f.apply(transfertest.TreeOf("a=2")); !errors.Is(err, ErrGone) {
		t.Error(err)
	}
	f.want("")
}

// A program may write a file privately, and open it afterwards. The publisher then records no mode.
func TestMirrorDropsAModeWithItsPublisher(t *testing.T) {
	f := newFollower(t)
	f.sync(transfertest.TreeOf("plain=1"))
	want := must.Get(os.Stat(filepath.Join(f.out, "plain"))).Mode()
	f.layout.Mode = 0o700
	f.sync(transfertest.TreeOf("same=1 changed=1"))
	f.layout.Mode = 0
	f.sync(transfertest.TreeOf("same=1 changed=2"))
	for _, name := range []string{"same", "changed"} {
		if got := must.Get(os.Stat(filepath.Join(f.out, name))).Mode(); got != want {
			t.Errorf("%s has mode %v, want %v", name, got, want)
		}
	}
}
