package node_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/testbed/badgerstate"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/unixfs"
)

func writeIn(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, filepath.FromSlash(name))
	must.Succeed(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600))
	return path
}

func matches(dir, pattern string) []string {
	names, _ := fs.Glob(os.DirFS(dir), pattern)
	return names
}

func inPebble(repo string) bool { return len(matches(repo, "state/MANIFEST-*")) > 0 }

func TestBackupHasEveryFileThatIsNotDerived(t *testing.T) {
	b := newBackedUp(t)
	for _, name := range []string{"config.toml", "config.toml.old-1", "key.old-1", "api.token", "api.token.old-1", "denylists/a.deny", "folders.json", "swarm.key", "live-index-1"} {
		writeIn(t, b.repo, name, "# "+name)
	}
	b.run(t, nil)
	for _, e := range repodir.Files() {
		if e.Class == repodir.BackedUp && len(matches(b.backup, e.Pattern)) == 0 {
			t.Errorf("the backup lacks %s", e.Pattern)
		}
	}
	if len(matches(b.backup, "swarm.key")) == 0 || len(matches(b.backup, "live-index-*")) > 0 {
		t.Errorf("the backup has %v, want the operator's file and no derived one", matches(b.backup, "*"))
	}

	stream, _ := streamOf(t, b.repo)
	for _, source := range []string{b.backup, fileWith(t, stream)} {
		for name, o := range map[string]node.RestoreOptions{"api.token": {Key: true}, "swarm.key": {Settings: true}} {
			dir := t.TempDir()
			_, err := mustOpen(t, dir).Restore(t.Context(), []string{source}, o)
			got := append(matches(dir, "api.token"), matches(dir, "swarm.key")...)
			if err != nil || len(got) != 1 || got[0] != name {
				t.Errorf("restore with %+v: %v, %v; want %s", o, got, err, name)
			}
		}
	}
}

func TestDenylistsTravelWithTheBlocks(t *testing.T) {
	b := newBackedUp(t)
	var other cid.Cid
	b.with(t, func(n *node.Node) { other = addNamed(t, n, "other", []byte("other")) })
	inRepo := writeIn(t, b.repo, "denylists/court/notices.deny", "/ipfs/"+b.root.String()+"\n")
	outside := writeIn(t, t.TempDir(), "configured.txt", "/ipfs/"+other.String()+"\n")
	n, err := node.Open(t.Context(), node.Options{Repo: b.repo, Offline: true, Denylists: []string{outside}})
	must.Succeed(t, err)
	defer n.Close()
	backUp(t, n, b.backup)
	var stream bytes.Buffer
	must.Succeed(t, n.Backup(t.Context(), &stream, nil))

	denied := func(dir string) (count int) {
		n, err := node.Open(t.Context(), node.Options{Repo: dir, Offline: true, ReadOnly: true})
		must.Succeed(t, err)
		defer n.Close()
		for _, path := range []unixfs.Path{{Root: b.root}, {Root: other}} {
			if errors.Is(n.CheckPath(path), node.ErrDenied) {
				count++
			}
		}
		return count
	}
	if got := denied(b.backup); got != 2 {
		t.Errorf("the backup denies %d of 2 roots", got)
	}
	for _, source := range []string{b.backup, fileWith(t, stream.Bytes())} {
		dir := t.TempDir()
		writeIn(t, dir, "denylists/court/notices.deny", "# another list of that name\n")
		target := mustOpen(t, dir)
		for range 2 {
			_, err := target.Restore(t.Context(), []string{source}, node.RestoreOptions{})
			must.Succeed(t, err)
		}
		must.Succeed(t, target.Close())
		if got, lists := denied(dir), matches(dir, "denylists/*/*"); got != 2 || len(lists) != 3 {
			t.Errorf("a restore denies %d of 2 roots, by the lists %v", got, lists)
		}
	}

	must.Succeed(t, os.Remove(inRepo))
	backUp(t, n, b.backup)
	if got := denied(b.backup); got != 1 {
		t.Errorf("after a list was lifted, the backup denies %d roots, want 1", got)
	}
}

func TestABackupOfFormat2IsRestoredAndUpdated(t *testing.T) {
	b := newBackedUp(t)
	b.with(t, func(n *node.Node) { backUp(t, n, b.backup) })
	state, old := filepath.Join(b.backup, "state"), filepath.Join(t.TempDir(), "state")
	saved := must.Get(repo.ReadState(state))
	badgerstate.Write(t, old, saved)
	must.Succeed(t, saved.Close(), os.RemoveAll(state), os.Remove(state+repo.MarkSuffix), os.Rename(old, state))
	writeIn(t, b.backup, "version", "2\n")
	b.check(t)

	b.with(t, func(n *node.Node) { backUp(t, n, b.backup) })
	if version, err := repodir.ReadVersion(b.backup); version != repodir.Format || !inPebble(b.backup) {
		t.Errorf("the backup has version %d and the state %v: %v", version, matches(b.backup, "state/*"), err)
	}
	b.check(t)
}
