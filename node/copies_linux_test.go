package node_test

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/unixfs"
)

// copyOver copies one folder's files over another's, with links as links.
func copyOver(t *testing.T, from, to string) {
	t.Helper()
	if out, err := exec.Command("cp", "-a", from+"/.", to).CombinedOutput(); err != nil {
		t.Fatalf("cp: %v: %s", err, out)
	}
}

func TestALinkedFolderBelongsToOneRepo(t *testing.T) {
	for _, folder := range []string{"state", "blocks", "blocks/segments", "blocks/index"} {
		dir, root, content := repoWithPin(t)
		link, elsewhere := filepath.Join(dir, folder), filepath.Join(t.TempDir(), "elsewhere")
		if err := errors.Join(os.Rename(link, elsewhere), os.Symlink(elsewhere, link)); err != nil {
			t.Fatal(err)
		}
		if err := mustOpen(t, dir).Close(); err != nil {
			t.Fatal(err)
		}
		second := t.TempDir()
		copyOver(t, dir, second)
		openSecond := func() error {
			n, err := node.Open(t.Context(), node.Options{Repo: second, Offline: true})
			if err == nil {
				n.Close()
			}
			return err
		}

		original := mustOpen(t, dir)
		if locked, ok := errors.AsType[*node.LockedError](openSecond()); !ok || !strings.Contains(locked.Folder, "elsewhere") {
			t.Errorf("%s, beside the running original: got %v, want a LockedError with the folder", folder, locked)
		}
		if err := original.Close(); err != nil {
			t.Fatal(err)
		}
		if err := openSecond(); !errors.Is(err, node.ErrSharedFolder) {
			t.Errorf("%s, beside the stopped original: got %v, want ErrSharedFolder", folder, err)
		}

		if err := os.RemoveAll(dir); err != nil {
			t.Fatal(err)
		}
		if got := read(t, t.Context(), mustOpen(t, second), root); !bytes.Equal(got, content) {
			t.Errorf("%s, without the original: got other bytes", folder)
		}
	}
}

func TestACopyByHardLinksLeavesTheOriginalAlone(t *testing.T) {
	dir, root, content := repoWithPin(t)
	second := filepath.Join(t.TempDir(), "second")
	if out, err := exec.Command("cp", "-al", dir, second).CombinedOutput(); err != nil {
		t.Fatalf("cp: %v: %s", err, out)
	}
	n := mustOpen(t, second)
	later, err := n.Add(t.Context(), strings.NewReader("only in the copy"), node.AddOptions{})
	if err := errors.Join(err, n.Close()); err != nil {
		t.Fatal(err)
	}

	n = mustOpen(t, dir)
	if got := read(t, t.Context(), n, root); !bytes.Equal(got, content) || countPins(t, n) != 1 {
		t.Error("the original's pins have changed")
	}
	if _, err := n.Local().Get(t.Context(), later.Cid); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("the copy's block in the original: got %v, want ErrNotFound", err)
	}
}

// rollBack copies an older repo over a newer one, whose blocks stay in a further segment.
func rollBack(t *testing.T, dir, older string) {
	segments, _ := filepath.Glob(filepath.Join(dir, repo.SegmentsFolder, "*.car"))
	last := slices.Max(segments)
	if err := os.Rename(last, strings.TrimSuffix(last, "1.car")+"2.car"); err != nil {
		t.Fatal(err)
	}
	copyOver(t, older, dir)
}

// The older copy has no label for the private blocks that the newer one leaves in further segments.
func TestARollbackPublishesNoPrivateBlock(t *testing.T) {
	dir, _, _ := repoWithPin(t)
	older := t.TempDir()
	copyOver(t, dir, older)

	n := mustOpen(t, dir)
	secret, err := n.Add(t.Context(), strings.NewReader("a later secret"), node.AddOptions{})
	if err := errors.Join(err, n.Close()); err != nil {
		t.Fatal(err)
	}
	rollBack(t, dir, older)

	for range 2 {
		n = mustOpen(t, dir)
		if _, err := n.Local().Get(t.Context(), secret.Cid); err != nil {
			t.Fatalf("the later block is not in the store: %v", err)
		}
		if pins := countPins(t, n); pins != 1 {
			t.Errorf("got %d pins, want the older copy's one", pins)
		}
		if _, err := n.Public().Local().Get(t.Context(), secret.Cid); !errors.Is(err, block.ErrNotFound) {
			t.Errorf("a stranger's read of the later block: got %v, want ErrNotFound", err)
		}
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// After a rollback, neither a lost share nor a stranger's cached record has a root or a label in the state.
func TestAPinAfterARollbackPublishesNoLostShare(t *testing.T) {
	ctx, older := t.Context(), t.TempDir()
	dir, _, _ := repoWithPin(t)
	copyOver(t, dir, older)

	n := mustOpen(t, dir)
	salary := addText(t, n, "salary", sharedAs("pay"))
	record := recordOf(salary)
	writer := n.NewBlockWriter()
	must.Succeed(t, writer.Put(ctx, record), writer.Flush(ctx))
	writer.Close()
	must.Succeed(t, n.Close())
	rollBack(t, dir, older)

	restored := online(t, node.Options{Offline: true})
	must.Get(restored.Restore(ctx, []string{dir}, node.RestoreOptions{}))
	for way, n := range map[string]*node.Node{"rolled back": mustOpen(t, dir), "restored from that": restored} {
		must.Get(n.Pin(ctx, unixfs.Path{Root: record.Cid()}, "", nil))
		if isPublic(t, n, salary) || isPublic(t, n, record.Cid()) {
			t.Errorf("%s: the lost share is public", way)
		}
	}
}

func TestARollbackRevivesNoTicket(t *testing.T) {
	ctx, older := t.Context(), t.TempDir()
	dir, _, _ := repoWithPin(t)
	n := online(t, node.Options{Repo: dir})
	root := parsed(t, shared(t, n, []byte("salary"), node.ShareOptions{})).Root
	public := addText(t, n, "poster", node.AddOptions{Share: &node.ShareOptions{Public: true}})
	listen, _, _ := strings.Cut(n.Addrs()[0], "/p2p/")
	text := must.Get(n.Ticket(ctx, root))
	must.Succeed(t, n.Close())
	copyOver(t, dir, older)

	n = mustOpen(t, dir)
	must.Succeed(t, n.Unshare(ctx, root))
	must.Succeed(t, n.Close())
	copyOver(t, older, dir)
	must.Succeed(t, mustOpen(t, dir).Close()) // the pause must outlast the first start

	n = online(t, node.Options{Repo: dir, Listen: []string{listen}})
	guest := online(t, node.Options{})
	if _, err := receive(t, guest, text); !errors.Is(err, node.ErrPaused) {
		t.Errorf("fetch by the withdrawn ticket: got %v, want ErrPaused", err)
	}
	if isPublic(t, n, public) {
		t.Error("the paused public share is served")
	}
	must.Succeed(t, n.ResumeShare(ctx, root))
	mustReceive(t, guest, text, []byte("salary"))
}

func TestAbandonedCopiesOfAStateAreRemoved(t *testing.T) {
	dir, _, _ := repoWithPin(t)
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	place := func(folder string, names ...string) string {
		folder = filepath.Join(temp, folder)
		err := os.Mkdir(folder, 0o700)
		for _, name := range names {
			err = errors.Join(err, os.WriteFile(filepath.Join(folder, name), []byte("x"), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
		return folder
	}
	hourAgo := time.Now().Add(-time.Hour)
	inUse, err := repo.NewScratch("", 0)
	if err != nil {
		t.Fatal(err)
	}
	defer inUse.Remove()

	stays := map[string]bool{
		place("p2pnode-scratch-1", "000001.sst"):                   false,
		place("p2pnode-2", "000001.sst", "state.mark", "LOCK"):     false,
		place("p2pnode-3", "000001.sst"):                           false, // abandoned an hour ago
		place("p2pnode-4", "000001.sst"):                           true,  // still being written
		place("p2pnode-5", "state.mark", "notes.txt"):              true,  // a user's
		place("p2pnode-6", "000001.sst", "MANIFEST", "state.mark"): true,  // about to be opened
		place("p2pnode-7", "000001.sst", "MANIFEST", "state.mark"): false, // abandoned an hour ago, just before that
		inUse.Dir: true,
	}
	for _, old := range []string{"p2pnode-3", "p2pnode-7"} {
		if err := os.Chtimes(filepath.Join(temp, old), hourAgo, hourAgo); err != nil {
			t.Fatal(err)
		}
	}

	if _, err := mustOpen(t, dir).GC(t.Context(), node.GCOptions{}); err != nil {
		t.Fatal(err)
	}
	for path, want := range stays {
		if _, err := os.Stat(path); (err == nil) != want {
			t.Errorf("%s: got %v, want it to stay: %v", filepath.Base(path), err, want)
		}
	}
}
