package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// userFile writes a file, and returns its path as the node names it.
func userFile(t *testing.T, data []byte) string {
	t.Helper()
	path := filepath.Join(must.Get(filepath.EvalSymlinks(t.TempDir())), "film")
	must.Succeed(t, os.WriteFile(path, data, 0o600))
	return path
}

func addInPlace(t *testing.T, n *node.Node, path string, o node.AddOptions) cid.Cid {
	t.Helper()
	f := must.Get(os.Open(path))
	defer f.Close()
	o.InPlace = true
	root, err := n.Add(t.Context(), f, o)
	must.Succeed(t, err)
	return root.Cid
}

// overwriteStart changes a file's first bytes, and keeps its size and modification time.
func overwriteStart(t *testing.T, path string) {
	t.Helper()
	was, f := must.Get(os.Stat(path)).ModTime(), must.Get(os.OpenFile(path, os.O_WRONLY, 0))
	must.Succeed(t, second(f.WriteString("other bytes")), f.Close(), os.Chtimes(path, was, was))
}

func TestInPlaceGivesTheSameCIDsWithoutACopy(t *testing.T) {
	const chunk = 1 << 20
	contents := [][]byte{nil, []byte("x"), randomBytes(1, chunk), randomBytes(2, chunk+1), make([]byte, 3*chunk), []byte("x")}
	for _, o := range []struct {
		profile build.Profile
		mode    fs.FileMode
	}{{build.V1_2025, 0}, {build.V1_2025, 0o640}, {build.V0_2015, 0}} {
		n := mustOpen(t, t.TempDir())
		tree := func(add node.AddOptions) cid.Cid {
			add.Profile = o.profile
			a := n.NewAdd(add)
			defer a.Abort()
			for i, data := range contents {
				f := must.Get(os.Open(userFile(t, data)))
				if link := must.Get(a.File(t.Context(), fmt.Sprint("sub/", i), f, o.mode, time.Time{})); link.Name != fmt.Sprint(i) {
					t.Errorf("file %d is named %q", i, link.Name)
				}
				f.Close()
			}
			must.Get(a.Symlink(t.Context(), "link", "sub/1", time.Time{}))
			return must.Get(a.Commit(t.Context(), nil)).Cid
		}
		root := tree(node.AddOptions{InPlace: true})
		must.Get(n.GC(t.Context(), node.GCOptions{}))
		if copied := n.Stats().Store.Bytes; root != tree(node.AddOptions{OnlyHash: true}) || copied > 4096 || !isWhole(t, n, root) {
			t.Errorf("%s, mode %v: another CID, missing blocks, or %d bytes copied", o.profile.Name, o.mode, copied)
		}
	}
}

func TestChangedFileIsNamedAndNotServed(t *testing.T) {
	data := randomBytes(3, 3<<20)
	for name, change := range map[string]func(*testing.T, string){
		"same size and time": overwriteStart,
		"moved":              func(t *testing.T, path string) { must.Succeed(t, os.Rename(path, path+".old")) },
	} {
		t.Run(name, func(t *testing.T) {
			n, path := online(t, node.Options{Repo: t.TempDir()}), userFile(t, data)
			root := addInPlace(t, n, path, node.AddOptions{})
			if got := read(t, t.Context(), online(t, node.Options{Bootstrap: n.Addrs()}), root); !bytes.Equal(got, data) {
				t.Fatal("a peer got other bytes")
			}
			state(t, findings(t, n), "in-place", node.FindingOK, "1 file")
			first := family(t, n, root)[1]
			change(t, path)

			peer := online(t, node.Options{Bootstrap: n.Addrs()})
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			_, _ = peer.Session(ctx).Get(ctx, first) // the first peer may supply it
			if score := peer.PeerScore(n.ID()); score.Score < 0 || peer.Stats().Exchange.JunkBytes > 0 {
				t.Errorf("wrong bytes were served: %+v", score)
			}
			var problems []node.VerifyProblem
			res := must.Get(n.Verify(t.Context(), node.VerifyOptions{Problem: func(p node.VerifyProblem) { problems = append(problems, p) }}))
			if res.BadFiles != 1 || res.Missing == 0 || len(problems) != 1 || problems[0].File != path || n.Stats().Store.Bytes > 4096 {
				t.Errorf("verify: %+v, %+v", res, problems)
			}
			if files := must.Get(n.InPlace(t.Context(), root)); files.Path != path || len(files.Problems) != 1 {
				t.Errorf("files: %+v", files)
			}
			state(t, findings(t, n), "in-place", node.FindingProblem, path)
			state(t, about(t, n, root.String()), "in-place", node.FindingProblem, path)
			if _, err := n.Local().Get(t.Context(), first); !errors.Is(err, block.ErrNotFound) || !strings.Contains(err.Error(), path) {
				t.Errorf("the owner's read: %v", err)
			}
			if _, err := n.Public().Local().Get(t.Context(), first); err == nil || strings.Contains(err.Error(), path) {
				t.Errorf("a stranger's read: %v", err)
			}
		})
	}
}

// The leaves of this profile are dag-pb nodes, which a collection reads.
func TestUnpluggedShareSurvivesCollectionAndStaysPrivate(t *testing.T) {
	data, dir := randomBytes(4, 600<<10), t.TempDir()
	n, path := online(t, node.Options{Repo: dir}), userFile(t, data)
	root := addInPlace(t, n, path, node.AddOptions{Profile: build.V0_2015, Share: &node.ShareOptions{}})
	blocks := family(t, n, root)
	must.Succeed(t, os.Rename(path, path+".away"))
	if res := must.Get(n.GC(t.Context(), node.GCOptions{})); res.Kept != len(blocks) {
		t.Errorf("GC: %+v", res)
	}
	must.Succeed(t, n.Close(), os.Rename(path+".away", path))

	n = online(t, node.Options{Repo: dir})
	newBystander(t).expect("after the file is back", n, false, blocks...)
	mustReceive(t, online(t, node.Options{}), must.Get(n.Ticket(t.Context(), root)), data)
	must.Succeed(t, n.Unshare(t.Context(), root))
	if n.Stats().InPlace != nil || !bytes.Equal(must.Get(os.ReadFile(path)), data) {
		t.Error("the end of the share must drop the references, and leave the file")
	}
}

func TestOrdinaryRootsTakeACopy(t *testing.T) {
	data := randomBytes(5, 2<<20+5)
	for name, keep := range map[string]func(*node.Node, cid.Cid) error{
		"add": func(n *node.Node, _ cid.Cid) error {
			return second(n.Add(t.Context(), bytes.NewReader(data), node.AddOptions{}))
		},
		"pin": func(n *node.Node, c cid.Cid) error { return second(n.Pin(t.Context(), unixfs.Path{Root: c}, "", nil)) },
		"import of no blocks": func(n *node.Node, c cid.Cid) error {
			im := n.NewImport()
			defer im.Close()
			return im.Pin(t.Context(), []cid.Cid{c})
		},
	} {
		n, path := mustOpen(t, t.TempDir()), userFile(t, data)
		root := addInPlace(t, n, path, node.AddOptions{})
		was := pinsOf(t, n)[root].InPlace
		must.Succeed(t, keep(n, root))
		addInPlace(t, n, path, node.AddOptions{})
		must.Succeed(t, os.Remove(path))
		res := must.Get(n.Verify(t.Context(), node.VerifyOptions{}))
		if !was || pinsOf(t, n)[root].InPlace || res.Missing > 0 || !bytes.Equal(read(t, t.Context(), n, root), data) {
			t.Errorf("%s: the pin still depends on the file: %+v", name, res)
		}
	}
}

func TestCollectionDropsReferencesAndFreesNoBytesOfFiles(t *testing.T) {
	n, path := mustOpen(t, t.TempDir()), userFile(t, randomBytes(6, 2<<20))
	a, f := n.NewAdd(node.AddOptions{InPlace: true}), must.Get(os.Open(userFile(t, randomBytes(7, 9<<20))))
	defer f.Close()
	must.Get(a.File(t.Context(), "file", f, 0, time.Time{}))
	if a.Abort(); n.Stats().InPlace != nil {
		t.Error("an aborted add has left references")
	}
	addInPlace(t, n, path, node.AddOptions{NoPin: true})
	if res := must.Get(n.GC(t.Context(), node.GCOptions{})); res.Removed < 3 || res.Freed > 4096 || n.Stats().InPlace != nil {
		t.Errorf("GC: %+v", res)
	}
	if _, err := n.Add(t.Context(), strings.NewReader("stream"), node.AddOptions{InPlace: true}); err == nil {
		t.Error("a stream was added in place")
	}
}

func TestBackupHoldsReferences(t *testing.T) {
	data, saved := randomBytes(8, 2<<20+5), filepath.Join(t.TempDir(), "backup")
	n, path := mustOpen(t, t.TempDir()), userFile(t, data)
	root := addInPlace(t, n, path, node.AddOptions{Share: &node.ShareOptions{}})
	blocks := family(t, n, root)
	must.Succeed(t, os.Rename(path, path+".away"))
	if res := backUp(t, n, saved); res.Damaged+res.Lost > 0 || res.Bytes > 4096 {
		t.Errorf("backup: %+v", res)
	}

	var notes []string
	n = online(t, node.Options{Repo: t.TempDir()})
	res := must.Get(n.Restore(t.Context(), []string{saved}, node.RestoreOptions{Note: func(s string) { notes = append(notes, s) }}))
	if res.Roots != 1 || res.Incomplete > 0 || !slices.ContainsFunc(notes, func(s string) bool { return strings.Contains(s, path) }) {
		t.Errorf("restore: %+v, %q", res, notes)
	}
	must.Get(n.GC(t.Context(), node.GCOptions{}))
	must.Succeed(t, os.Rename(path+".away", path))
	newBystander(t).expect("after a restore", n, false, blocks...)
	must.Succeed(t, n.ResumeShare(t.Context(), root))
	mustReceive(t, online(t, node.Options{}), must.Get(n.Ticket(t.Context(), root)), data)
}

// Releases up to 0.6.0 have recorded in-place files as a kind of root.
func TestTheKindOfInPlaceFilesStopsNoCollection(t *testing.T) {
	state := dssync.MutexWrap(ds.NewMapDatastore())
	must.Succeed(t, state.Put(t.Context(), ds.NewKey("/retention"), []byte(`{"kinds":["pin","in-place file"]}`)))
	must.Get(online(t, node.Options{State: state, Offline: true}).GC(t.Context(), node.GCOptions{}))
}

func TestCheckRoomCountsWhatIsStoredOrEvictable(t *testing.T) {
	n := online(t, node.Options{Repo: t.TempDir(), Offline: true, StorageMax: node.StorageMaxMin})
	pinned, absent := addText(t, n, "pinned", node.AddOptions{}), addText(t, n, "absent", node.AddOptions{OnlyHash: true})
	const size = node.StorageMaxMin
	if err := n.CheckRoom(t.Context(), size, absent); !errors.Is(err, disk.ErrLimit) {
		t.Errorf("new content: %v", err)
	}
	must.Succeed(t, n.CheckRoom(t.Context(), size, pinned), n.CheckRoom(t.Context(), size, slices.Repeat([]cid.Cid{absent}, 64)...))
	most := int64(size)
	for n.CheckRoom(t.Context(), most) != nil {
		most -= 1 << 20
	}
	must.Get(n.Add(t.Context(), bytes.NewReader(randomBytes(9, 8<<20)), node.AddOptions{NoPin: true}))
	must.Succeed(t, n.CheckRoom(t.Context(), most-2<<20))
}

func isWhole(t *testing.T, n *node.Node, root cid.Cid) bool {
	_, err := unixfs.Fetch(t.Context(), n.Local(), root, unixfs.FetchOptions{})
	return err == nil
}
