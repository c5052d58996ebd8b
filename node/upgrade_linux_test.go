package node_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/testbed/badgerstate"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// The files version and blocks/VERSION, as releases up to 0.6.0 have left them.
var (
	format1 = [2]string{"1\n", "p2pnode blocks 1\n"}
	format2 = [2]string{"2\n", "p2pnode blocks 1, repo format 2\n"}
	killed3 = [2]string{"1\n", "p2pnode blocks 1; needs release 0.4.0, repo format 2\n"}
)

// migrated returns those files after the migration, which changes only the first.
func migrated(texts [2]string) [2]string { return [2]string{"3\n", texts[1]} }

func formatFiles(dir string) [2]string {
	return [2]string{filepath.Join(dir, "version"), filepath.Join(dir, "blocks", "VERSION")}
}

func wantFormat(t *testing.T, dir string, want [2]string) {
	t.Helper()
	for i, name := range formatFiles(dir) {
		if got, err := os.ReadFile(name); string(got) != want[i] {
			t.Errorf("%s says %q (%v), want %q", name, got, err, want[i])
		}
	}
}

// unmigrated makes a repo with 8 MiB of unpinned content, a state of format 1, and the given format files.
func unmigrated(t *testing.T, dir string, texts [2]string) (unpinned cid.Cid) {
	t.Helper()
	n := mustOpen(t, dir)
	link, err := n.Add(t.Context(), bytes.NewReader(randomBytes(200, 8<<20)), node.AddOptions{NoPin: true})
	if err := errors.Join(err, n.Close()); err != nil {
		t.Fatal(err)
	}
	state, err := repo.OpenState(filepath.Join(dir, "state"))
	if err != nil {
		t.Fatal(err)
	}
	old := filepath.Join(t.TempDir(), "state")
	must.Succeed(t, state.Delete(t.Context(), ds.NewKey("/retention")))
	badgerstate.Write(t, old, state)
	must.Succeed(t, state.Close())
	must.Succeed(t, os.RemoveAll(filepath.Join(dir, "state")), os.Remove(filepath.Join(dir, "state.mark")))
	err = os.CopyFS(filepath.Join(dir, "state"), os.DirFS(old))
	for i, name := range formatFiles(dir) {
		err = errors.Join(err, os.WriteFile(name, []byte(texts[i]), 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	return link.Cid
}

func sharePrivately(t *testing.T, n *node.Node) {
	t.Helper()
	addText(t, n, "private", node.AddOptions{Share: &node.ShareOptions{}})
}

func TestANewRepoHasItsFormatAtOnce(t *testing.T) {
	dir := t.TempDir()
	mustOpen(t, dir)
	wantFormat(t, dir, migrated(format1))
}

// The cases are what a kill leaves before each step. Package retain tests those within the state.
func TestUpgradeKeepsUnpinnedBlocks(t *testing.T) {
	for name, texts := range map[string][2]string{"not begun": format1, "fenced": {format1[0], format2[1]}, "version raised": format2} {
		t.Run(name, func(t *testing.T) {
			dir, ok := smallDisk(t)
			if !ok {
				return
			}
			old := unmigrated(t, dir, texts)
			n := mustOpen(t, dir)
			sharePrivately(t, n)
			n.Close()
			wantFormat(t, dir, migrated(texts))
			n = mustOpen(t, dir)
			cached, err := n.Add(t.Context(), bytes.NewReader(randomBytes(1, 8<<20)), node.AddOptions{NoPin: true})
			if err := errors.Join(err, n.TrimCache(t.Context())); err != nil {
				t.Fatal(err)
			}
			if isWhole(t, n, cached.Cid) {
				t.Error("what came after the upgrade is not trimmed")
			}
			for i := byte(2); err == nil; i++ {
				_, err = n.Add(t.Context(), bytes.NewReader(randomBytes(i, 2<<20)), node.AddOptions{})
			}
			if !errors.Is(err, disk.ErrFull) || !isWhole(t, n, old) {
				t.Errorf("fill the disk: %v; the file from before the upgrade is whole: %v", err, isWhole(t, n, old))
			}
			if _, err := n.GC(t.Context(), node.GCOptions{}); err != nil || isWhole(t, n, old) {
				t.Errorf("GC has not removed it: %v", err)
			}
		})
	}
}

func TestUpgradeWaitsForAWritableDisk(t *testing.T) {
	for _, obstacle := range []string{"full", "read-only"} {
		t.Run(obstacle, func(t *testing.T) {
			mount, ok := smallDisk(t)
			if !ok {
				return
			}
			dir, filler := filepath.Join(mount, "repo"), filepath.Join(mount, "filler")
			old := unmigrated(t, dir, format1)
			if obstacle == "full" {
				_ = os.Remove(filepath.Join(dir, "blocks", "ballast"))
				fillUp(t, filler)
			} else if err := unix.Mount("", mount, "", unix.MS_REMOUNT|unix.MS_RDONLY, ""); err != nil {
				t.Fatal(err)
			}
			n := mustOpen(t, dir)
			if !isWhole(t, n, old) {
				t.Error("the repo cannot be read")
			}
			n.Close()
			wantFormat(t, dir, format1)
			if err := errors.Join(unix.Mount("", mount, "", unix.MS_REMOUNT, ""), os.RemoveAll(filler)); err != nil {
				t.Fatal(err)
			}
			if n = mustOpen(t, dir); n.TrimCache(t.Context()) != nil || !isWhole(t, n, old) {
				t.Error("the late upgrade has lost the unpinned file")
			}
			sharePrivately(t, n)
			n.Close()
			wantFormat(t, dir, migrated(format1))
		})
	}
}

// The first command after an upgrade may be the gc that makes room.
func TestARepoOfAKilledDaemonOpensOnAFullDisk(t *testing.T) {
	mount, ok := smallDisk(t)
	if !ok {
		return
	}
	dir, filler := filepath.Join(mount, "repo"), filepath.Join(mount, "filler")
	must.Succeed(t, mustOpen(t, dir).Close())
	for i, name := range formatFiles(dir) {
		must.Succeed(t, os.WriteFile(name, []byte(killed3[i]), 0o600))
	}

	fillUp(t, filler)
	must.Succeed(t, mustOpen(t, dir).Close(), os.RemoveAll(filler))
	mustOpen(t, dir)
	wantFormat(t, dir, migrated(killed3))
}

func TestTheFenceOfALaterFormatIsRefused(t *testing.T) {
	dir := t.TempDir()
	must.Succeed(t, mustOpen(t, dir).Close())
	later := strings.Replace(format2[1], "format 2", "format 4", 1)
	if err := os.WriteFile(formatFiles(dir)[1], []byte(later), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := node.CheckRepo(dir); !errors.Is(err, node.ErrRepoVersion) {
		t.Errorf("the fence of a later format: %v", err)
	}
}

// Under a storage limit inherited blocks make room, a download does not, and the error names it.
func TestStorageMaxEvictsInheritedBlocksButNoDownload(t *testing.T) {
	dir := t.TempDir()
	old := unmigrated(t, dir, format1)
	seed, _, root := seeded(t)
	n := online(t, node.Options{Repo: dir, StorageMax: node.StorageMaxMin, Bootstrap: seed.Addrs()})
	interruptedGet(t, n, root)
	var err error
	for i := byte(10); err == nil; i++ {
		_, err = n.Add(t.Context(), bytes.NewReader(randomBytes(i, 8<<20)), node.AddOptions{})
	}
	if !errors.Is(err, disk.ErrLimit) || !errors.Is(err, retain.ErrPartialRoots) {
		t.Errorf("fill the storage: %v", err)
	}
	if list := downloadsOf(t, n); isWhole(t, n, old) || len(list) != 1 || list[0].Bytes < 2<<20 {
		t.Errorf("downloads: %+v; the inherited file is whole: %v", list, isWhole(t, n, old))
	}
}
