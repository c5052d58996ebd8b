package mfs_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/boxo/ipld/merkledag"
	ft "github.com/ipfs/boxo/ipld/unixfs"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/kubo/internal/mfs"
	"github.com/p2pnode/p2pnode/node"
)

// linkTo stores a folder with the one entry "entry", and nothing below it.
func (f folder) linkTo(c cid.Cid) cid.Cid {
	dir := merkledag.NodeWithData(ft.FolderPBData())
	must.Succeed(f.t, dir.AddRawLink("entry", &ipld.Link{Cid: c}))
	b, err := block.Verify(dir.Cid(), dir.RawData())
	must.Succeed(f.t, err)
	must.Succeed(f.t, adapter.Of(f.node).Stage(func(to block.Putter) error { return to.Put(f.t.Context(), b) }))
	return b.Cid()
}

func (f folder) complete() bool {
	state, err := adapter.Of(f.node).MFSRoot(f.t.Context())
	must.Succeed(f.t, err)
	return state.Complete
}

func TestALinkIsFetchedOnDemandAndThenKept(t *testing.T) {
	loopback, ctx := []string{"/ip4/127.0.0.1/tcp/0"}, t.Context()
	seed, data := open(t, node.Options{Listen: loopback}), random(1, 600_000)
	must.Succeed(seed.t, errors.Join(seed.put("/deep/er/file", data), seed.put("/deep/er/taken", []byte("mine"))))
	dir := t.TempDir()
	f := open(t, node.Options{Repo: dir, Listen: loopback, Bootstrap: seed.node.Addrs()})
	must.Succeed(f.t, f.Link(ctx, seed.root(), "site", "/", mfs.CopyOptions{}))
	if kept := f.collect().Kept; kept != 2 || f.complete() {
		t.Errorf("%d blocks are kept, and complete is %t; want two folders of an incomplete tree", kept, f.complete())
	}
	if err := f.Mkdir(ctx, "/site/deep/er/taken", false, nil); !errors.Is(err, os.ErrExist) {
		t.Errorf("mkdir over a file that was not fetched yet: %v", err)
	}
	must.Succeed(f.t, f.put("/site/deep/er/new", []byte("new")))
	f.has("/site/deep/er/file", data)
	f.has("/site/deep/er/taken", []byte("mine"))
	f.node.Close()

	f = open(t, node.Options{Repo: dir})
	f.collect()
	f.has("/site/deep/er/file", data)
	if _, err := f.Flush(ctx, "/"); err != nil || !f.complete() {
		t.Errorf("flush: %v; complete is %t although all blocks have arrived", err, f.complete())
	}
}

// boxo takes an entry that it cannot read for a free name.
func TestAnEntryWithoutItsBlockIsNotOverwritten(t *testing.T) {
	f, ctx := open(t, node.Options{}), t.Context()
	absent, _ := block.New([]byte("absent"), block.Prefix{Codec: cid.Raw})
	must.Succeed(f.t, f.Link(ctx, f.linkTo(absent.Cid()), "", "/lazy", mfs.CopyOptions{}))
	if err := f.Mkdir(ctx, "/lazy/entry", false, nil); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("mkdir: %v", err)
	}
	if size, complete, err := f.Stored(ctx, f.root()); err != nil || complete || size == 0 {
		t.Errorf("stored: %d bytes, complete %t, %v", size, complete, err)
	}
	must.Succeed(f.t, f.Remove(ctx, "/lazy/entry", mfs.Forced))
}

func TestALostFolderStopsCollectionUntilItIsRemoved(t *testing.T) {
	store, ctx := blockstore.NewMem(), t.Context()
	f := open(t, node.Options{Store: store})
	must.Succeed(f.t, errors.Join(f.put("/a/file", []byte("text")), f.put("/b", []byte("other"))))
	a, err := f.Stat(ctx, "/a")
	must.Succeed(f.t, errors.Join(err, store.Delete(ctx, a.Cid)))
	if _, err := f.node.GC(ctx, node.GCOptions{}); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("collect without a folder of MFS: %v", err)
	}
	must.Succeed(f.t, f.Remove(ctx, "/a", mfs.Forced))
	f.collect()
	f.has("/b", []byte("other"))

	must.Succeed(f.t, store.Delete(ctx, f.root()))
	_, err = f.Chroot(ctx, cid.Undef)
	if must.Succeed(f.t, err); f.collect().Kept != 0 {
		t.Error("blocks are kept after a chroot to nothing")
	}
}

func TestPrivateBlocksStayPrivate(t *testing.T) {
	dir, ctx := t.TempDir(), t.Context()
	f, secret := open(t, node.Options{Repo: dir}), random(1, 999)
	a := f.node.NewAdd(node.AddOptions{Share: new(node.ShareOptions)})
	link, err := a.File(ctx, "secret", bytes.NewReader(secret), 0, time.Time{})
	_, emptyErr := a.File(ctx, "empty", strings.NewReader(""), 0, time.Time{})
	must.Succeed(f.t, errors.Join(err, emptyErr, a.Dir("folder", 0, time.Time{})))
	_, err = a.Commit(ctx, nil)
	must.Succeed(f.t, err)

	if err := f.Link(ctx, link.Cid, "", "/direct", mfs.CopyOptions{}); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("link to a private file: %v", err)
	}
	if err := f.Write(ctx, "/again", bytes.NewReader(secret), mfs.WriteOptions{Create: true, RawLeaves: new(true)}); !errors.Is(err, node.ErrPrivate) {
		t.Errorf("write a private leaf: %v", err)
	}
	must.Succeed(f.t, errors.Join(f.Mkdir(ctx, "/folder", false, nil), f.put("/empty", nil)))
	must.Succeed(f.t, f.Link(ctx, f.linkTo(link.Cid), "", "/indirect", mfs.CopyOptions{}))
	check := func(f folder) {
		t.Helper()
		f.has("/empty", nil)
		if _, err := f.get("/indirect/entry"); !errors.Is(err, block.ErrNotFound) {
			t.Errorf("read a private file: %v", err)
		}
		if err := adapter.Of(f.node).CheckPublic(ctx, link.Cid); !errors.Is(err, node.ErrPrivate) {
			t.Errorf("the file is public: %v", err)
		}
	}
	check(f)
	f.node.Close()
	check(restored(t, t.TempDir(), dir))
}

func restored(t *testing.T, into, from string) folder {
	f := open(t, node.Options{Repo: into})
	_, err := f.node.Restore(t.Context(), []string{from}, node.RestoreOptions{})
	must.Succeed(f.t, err)
	f.collect()
	return f
}

func TestRestoreReplacesNoFolder(t *testing.T) {
	old, used := t.TempDir(), t.TempDir()
	f := open(t, node.Options{Repo: old})
	must.Succeed(f.t, f.put("/a/old", []byte("old")))
	root := f.root()
	f.node.Close()
	f = open(t, node.Options{Repo: used})
	must.Succeed(f.t, f.put("/a/mine", []byte("mine")))
	f.node.Close()

	if f = restored(t, t.TempDir(), old); f.root() != root || !f.complete() {
		t.Errorf("the restored root is %s, complete %t; want %s", f.root(), f.complete(), root)
	}
	f.has("/a/old", []byte("old"))
	for range 2 {
		f = restored(t, used, old)
		f.has("/a/mine", []byte("mine"))
		f.has("/restored-"+root.String()+"/a/old", []byte("old"))
		if entries, err := f.List(t.Context(), "/", false); err != nil || len(entries) != 2 {
			t.Errorf("the root has %v, %v", entries, err)
		}
		f.node.Close()
	}
}

// A restore hides the garbage that it brings, and an edit can make the same folder again.
func TestAnEarlierFolderReturnsAfterARestore(t *testing.T) {
	for _, marker := range []string{"unused", "backup.mixed"} { // the second makes the garbage secret
		old := t.TempDir()
		f := open(t, node.Options{Repo: old})
		must.Succeed(f.t, errors.Join(f.put("/first", []byte("1")), f.put("/second", []byte("2")), f.node.Close()))
		must.Succeed(f.t, os.WriteFile(filepath.Join(old, marker), nil, 0o600))
		f = open(t, node.Options{Repo: t.TempDir()})
		_, err := f.node.Restore(t.Context(), []string{old}, node.RestoreOptions{})
		must.Succeed(f.t, errors.Join(err, f.Remove(t.Context(), "/second", mfs.FileOnly)))
		f.has("/first", []byte("1"))
	}
}

func TestAFullStoreLosesNothingAndCanBeEmptied(t *testing.T) {
	testbed.Long(t)
	f := open(t, node.Options{Repo: t.TempDir(), StorageMax: 256_000_000})
	const size = 15 << 20
	count := 0
	var err error
	for ; err == nil; count++ {
		err = f.put(fmt.Sprint("/", count), random(byte(count), size))
	}
	if !errors.Is(err, disk.ErrFull) || count < 3 {
		t.Fatalf("write %d: %v", count, err)
	}
	f.has("/0", random(0, size))
	must.Succeed(f.t, errors.Join(f.Remove(t.Context(), "/0", mfs.FileOnly), f.Remove(t.Context(), "/1", mfs.FileOnly)))
	must.Succeed(f.t, f.put("/next", random(99, size)))
}

func TestALinkCopiesAFileThatLiesInPlace(t *testing.T) {
	f, data := open(t, node.Options{Repo: t.TempDir()}), random(1, 3<<20)
	name := filepath.Join(t.TempDir(), "file")
	must.Succeed(f.t, os.WriteFile(name, data, 0o600))
	file, err := os.Open(name)
	must.Succeed(f.t, err)
	link, err := f.node.Add(t.Context(), file, node.AddOptions{InPlace: true})
	must.Succeed(f.t, errors.Join(err, file.Close()))
	must.Succeed(f.t, errors.Join(f.Link(t.Context(), link.Cid, "", "/file", mfs.CopyOptions{}), os.Remove(name)))
	f.has("/file", data)
}
