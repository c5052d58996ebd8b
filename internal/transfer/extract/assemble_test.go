package extract

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/unixfs/build"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

const chunk = 4096 // bytes in a leaf

func ok[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func noise(seed byte, size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

// receiver is a node with an empty repo, whose network is a store.
type receiver struct {
	sender, repo *blockstore.Mem
	files        *inplace.Store
	jobs         assemble.Jobs

	mu       sync.Mutex
	received int // bytes
	limit    int // of received, beyond which the sender is gone; 0 is none
}

func receiverOf(sender *blockstore.Mem) *receiver {
	r := &receiver{sender: sender, repo: blockstore.NewMem()}
	r.files = ok(inplace.Open(context.Background(), inplace.Options{Copies: r.repo, State: dssync.MutexWrap(ds.NewMapDatastore())}))
	return r
}

func (r *receiver) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	b, err := r.files.Get(ctx, c)
	if err == nil || r.limit > 0 && r.received >= r.limit {
		return b, err
	}
	if b, err = r.sender.Get(ctx, c); err != nil {
		return b, &inplace.FileError{Cause: inplace.ErrGone}
	}
	r.received += b.Size()
	return b, r.jobs.Divert(r.files).Put(ctx, b)
}

func (r *receiver) start(root cid.Cid, o assemble.Options) *assemble.Job {
	return r.jobs.Open(root, assemble.Source{Options: o, Life: new(lifetime.Lifetime), Files: r.files, Store: r.files, Session: r, FetchNodes: func() {},
		Await:    func(ctx context.Context, c cid.Cid) error { _, err := r.Get(ctx, c); return err },
		Clone:    func(*os.File, int64, block.Block) bool { return false },
		FetchAll: func() {}, Flush: func(context.Context) error { return nil }, Announce: func(context.Context, ...cid.Cid) {}, End: func(assemble.Outcome) {}})
}

// open starts a job, and plans its first round.
func (r *receiver) open(t *testing.T, root cid.Cid) (*assemble.Job, assemble.Round, error) {
	job := r.start(root, assemble.Options{})
	t.Cleanup(func() { job.Close() })
	round, err := job.Plan(t.Context())
	return job, round, err
}

func (r *receiver) assemble(t *testing.T, root cid.Cid, out string, o Options) (Result, error) {
	job, round, err := r.open(t, root)
	if err != nil {
		return Result{}, err
	}
	defer job.Close()
	o.Name, o.Ref, o.InPlace = "base", root.String(), true
	return Assemble(t.Context(), out, job, round, o)
}

func (r *receiver) repoSize() (size int) {
	for c := range r.repo.All(context.Background()) {
		size += ok(r.repo.Size(context.Background(), c))
	}
	return size
}

// layout is a way to build a DAG.
type layout struct {
	v0    bool
	chunk int // bytes; 0 is the constant
	mode  fs.FileMode
	time  time.Time
}

func layouts() map[string]layout {
	all := map[string]layout{"raw leaves": {}, "dag-pb leaves": {v0: true}}
	if runtime.GOOS == "linux" {
		all["modes and times"] = layout{mode: 0o755, time: time.Unix(1e9, 5)}
	}
	return all
}

func (l layout) add(t *testing.T, to *blockstore.Mem, content map[string][]byte) cid.Cid {
	tree := build.NewTree(to, build.Options{Profile: build.Profile{Name: "test", V0: l.v0, ChunkSize: cmp.Or(l.chunk, chunk), LinksMax: 16, ShardSize: 1 << 10, ShardFanout: 8}})
	for path, data := range content {
		ok(tree.File(t.Context(), path, bytes.NewReader(data), l.mode, l.time))
	}
	return ok(tree.Finish(t.Context(), nil)).Cid
}

// sample has 1 MiB of distinct bytes, half of them in files of one leaf.
func sample() map[string][]byte {
	content := map[string][]byte{"big": noise(0, 128*chunk-1), "a/b/copy": noise(0, 20*chunk), "a/empty": {}, "zeros": make([]byte, 9*chunk)}
	for i := range 128 {
		content["small/"+strings.Repeat("x", i+1)] = noise(byte(i+1), chunk)
	}
	return content
}

func wantContent(t *testing.T, dir string, content map[string][]byte) {
	t.Helper()
	found := slices.DeleteFunc(files(t, dir), func(name string) bool {
		return strings.HasSuffix(name, "/") && !strings.Contains(name, outfile.StagePrefix)
	})
	if slices.Sort(found); !slices.Equal(found, slices.Sorted(maps.Keys(content))) {
		t.Fatalf("%s holds %q", dir, found)
	}
	for path, want := range content {
		if got := ok(os.ReadFile(filepath.Join(dir, path))); !bytes.Equal(got, want) {
			t.Errorf("%s has other bytes", path)
		}
	}
}

// nodesSize is more than the inner nodes of sample have, in bytes.
const nodesSize = 100 << 10

func TestAssembleWritesOnceAndReuses(t *testing.T) {
	for name, l := range layouts() {
		t.Run(name, func(t *testing.T) {
			sender, content, out := blockstore.NewMem(), sample(), filepath.Join(t.TempDir(), "out")
			r, o := receiverOf(sender), Options{History: make(History)}
			done := ok(r.assemble(t, l.add(t, sender, content), out, o))
			wantContent(t, out, content)
			before := ok(os.Stat(filepath.Join(out, "small/x")))
			if r.repoSize() > nodesSize || done.Files != len(content) || done.Bytes != (128*2+29)*chunk-1 {
				t.Errorf("%d bytes in the repo; %+v", r.repoSize(), done)
			}
			if !l.time.IsZero() && (!before.ModTime().Equal(l.time) || before.Mode()&0o100 == 0) || l.mode == 0 && before.Mode()&0o111 != 0 {
				t.Errorf("mode %s, time %s", before.Mode(), before.ModTime())
			}
			for c := range sender.All(t.Context()) {
				if _, err := r.files.Get(t.Context(), c); err != nil && !errors.Is(err, block.ErrNotFound) || err != nil && ok(sender.Size(t.Context(), c)) >= chunk {
					t.Errorf("%s cannot be passed on: %v", c, err)
				}
			}

			content["big"] = slices.Concat(noise(200, chunk), content["big"][:100*chunk], []byte("end")) // shifted, and shorter
			content["small/xx"], content["new"] = []byte("shorter"), noise(201, 10)
			root := l.add(t, sender, content)
			r = receiverOf(sender)
			ok(r.assemble(t, root, out, o))
			wantContent(t, out, content)
			if r.received > nodesSize || !os.SameFile(before, ok(os.Stat(filepath.Join(out, "small/x")))) {
				t.Errorf("%d bytes were received, or an unchanged file was replaced", r.received)
			}

			r = receiverOf(sender)
			job, round, _ := r.open(t, root)
			if ok(Assemble(t.Context(), out, job, round, o)).Unchanged != len(content) || r.received > nodesSize || r.repoSize() < 220*chunk {
				t.Errorf("through the repo: %d bytes received, and %d in the repo", r.received, r.repoSize())
			}
		})
	}
}

func TestAssembleResumes(t *testing.T) {
	for name, l := range layouts() {
		t.Run(name, func(t *testing.T) {
			sender, content, out := blockstore.NewMem(), sample(), t.TempDir()
			root, stage := l.add(t, sender, content), ""
			ok(0, os.WriteFile(filepath.Join(out, "big"), []byte("old"), 0o600))
			r := receiverOf(sender)
			r.limit = 200 * chunk
			if _, err := r.assemble(t, root, out, Options{Staging: func(path string) { stage = path }}); !errors.Is(err, block.ErrNotFound) {
				t.Fatal(err)
			}
			if top := ok(os.ReadDir(out)); len(top) != 2 || string(ok(os.ReadFile(filepath.Join(out, "big")))) != "old" {
				t.Errorf("the target has changed: %v", top)
			}
			torn := ok(os.OpenFile(filepath.Join(stage, partOf([]byte("big"))), os.O_WRONLY|os.O_CREATE, 0o777))
			ok(torn.WriteAt([]byte("torn"), 30*chunk))
			ok(0, torn.Close())
			r = receiverOf(sender)
			ok(r.assemble(t, root, out, Options{}))
			wantContent(t, out, content)
			if r.received > 70*chunk+nodesSize {
				t.Errorf("%d bytes were received again", r.received)
			}
		})
	}
}

func nodeBlock(t *testing.T, to *blockstore.Mem, n codec.Node) cid.Cid {
	b := ok(block.New(n.Encode(), block.Prefix{Codec: cid.DagProtobuf}))
	ok(0, to.Put(t.Context(), b))
	return b.Cid()
}

func TestAssembleOddDAGs(t *testing.T) {
	sender := blockstore.NewMem()
	file := func(data string, sizes []uint64, links ...cid.Cid) cid.Cid {
		n := codec.Node{Type: codec.TypeFile, Data: []byte(data), BlockSizes: sizes}
		for _, c := range links {
			n.Links = append(n.Links, codec.Link{Cid: c}) // without a size, a node looks like a leaf
		}
		return nodeBlock(t, sender, n)
	}
	leaf := file("leaf", nil)
	inner := file("(", []uint64{4, 4}, leaf, leaf)
	for root, want := range map[cid.Cid]string{
		file("<", []uint64{9, 4, 9}, inner, leaf, inner): "<(leafleafleaf(leafleaf",
		file("", []uint64{3}, leaf):                      "",
		file("", []uint64{5}, leaf):                      "",
		file("", []uint64{8}, inner):                     "",
		file("", []uint64{4}, nodeBlock(t, sender, codec.Node{Type: codec.TypeSymlink, Data: []byte("link")})): "",
	} {
		out := filepath.Join(t.TempDir(), "out")
		_, err := receiverOf(sender).assemble(t, root, out, Options{})
		got, missing := os.ReadFile(out)
		if want == "" && (!errors.As(err, new(*codec.FormatError)) || missing == nil) || string(got) != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func TestAssembleChecksSpaceFirst(t *testing.T) {
	sender, dir := blockstore.NewMem(), t.TempDir()
	absent := ok(block.New([]byte("absent"), block.Prefix{Codec: cid.Raw})).Cid()
	root := nodeBlock(t, sender, codec.Node{Type: codec.TypeFile, BlockSizes: []uint64{1 << 45}, Links: []codec.Link{{Cid: absent}}})
	if _, err := receiverOf(sender).assemble(t, root, dir, Options{}); !errors.As(err, new(*SpaceError)) || len(files(t, dir)) > 0 {
		t.Errorf("%v; left %q", err, files(t, dir))
	}
	if FitsTwice(dir, dir, 1<<45) || !FitsTwice(dir, filepath.Join(dir, "new", "file"), 3<<20) {
		t.Error("FitsTwice is wrong")
	}
}

func TestAssembleStaysInside(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs links")
	}
	sender, out, outside := blockstore.NewMem(), t.TempDir(), t.TempDir()
	mine := map[string][]byte{"file": []byte("mine")}
	ok(0, os.WriteFile(filepath.Join(outside, "file"), mine["file"], 0o600))
	ok(0, os.Symlink(filepath.Join(outside, "file"), filepath.Join(out, "file")))
	root := layout{}.add(t, sender, map[string][]byte{"file": []byte("theirs"), outfile.StagePrefix + "01234567/x": []byte("x")})
	if done := ok(receiverOf(sender).assemble(t, root, out, Options{})); done.Parts != 1 {
		t.Errorf("%+v", done)
	}
	wantContent(t, out, map[string][]byte{"file": []byte("theirs")})

	ok(0, os.Symlink(outside, filepath.Join(out, "dir")))
	root, stage := layout{}.add(t, sender, map[string][]byte{"dir/file": []byte("theirs")}), ""
	if done := ok(receiverOf(sender).assemble(t, root, out, Options{Staging: func(path string) { stage = path }})); len(done.Moved) != 1 {
		t.Errorf("a link was taken for a folder: %+v", done)
	}
	ok(0, errors.Join(os.RemoveAll(filepath.Join(out, "dir")), os.Symlink(outside, stage)))
	ok(receiverOf(sender).assemble(t, root, out, Options{Staging: func(path string) {
		if path == stage {
			t.Error("a link was taken for the stage")
		}
	}}))
	wantContent(t, outside, mine)
}

func TestAssembleKeeps(t *testing.T) {
	sender, out := blockstore.NewMem(), t.TempDir()
	content := map[string][]byte{"a": noise(1, 3*chunk), "b": noise(2, 3*chunk)}
	root := layout{}.add(t, sender, content)
	ok(0, os.WriteFile(filepath.Join(out, "a"), []byte("mine"), 0o600))
	if done := ok(receiverOf(sender).assemble(t, root, out, Options{Existing: KeepBoth})); !slices.Equal(done.Kept, []string{"a"}) || done.Files != 1 {
		t.Errorf("%+v", done)
	}
	ok(0, os.Remove(filepath.Join(out, "a")))
	r := receiverOf(sender)
	if done := ok(r.assemble(t, root, out, Options{Existing: KeepBoth})); len(done.Kept) > 0 || r.received >= chunk {
		t.Errorf("%+v; %d bytes were received again", done, r.received)
	}
	wantContent(t, out, content)
}

// A job uses a file only as its client has opened it.
func TestOffersProveAccess(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs stable inode numbers")
	}
	sender, dir := blockstore.NewMem(), t.TempDir()
	job, _, _ := receiverOf(sender).open(t, layout{}.add(t, sender, map[string][]byte{"": noise(1, 2*chunk)}))
	offer := func(name, opened string, flag int) []assemble.Offer {
		f := ok(os.OpenFile(filepath.Join(dir, opened), flag, 0))
		t.Cleanup(func() { f.Close() })
		return []assemble.Offer{{ID: 1, Path: []byte(filepath.Join(dir, name)), File: f}}
	}
	ok(0, errors.Join(os.WriteFile(filepath.Join(dir, "other"), []byte("other"), 0o600), os.WriteFile(filepath.Join(dir, "part"), nil, 0o600)))
	_, unreadable := job.Reuse(t.Context(), offer("other", "other", os.O_WRONLY), false)
	for what, err := range map[string]error{
		"write-only":     unreadable,
		"read-only":      job.Into(t.Context(), offer("other", "other", os.O_RDONLY)),
		"append-only":    job.Into(t.Context(), offer("other", "other", os.O_RDWR|os.O_APPEND)),
		"another's path": job.Into(t.Context(), offer("other", "part", os.O_RDWR)),
	} {
		if err == nil {
			t.Errorf("%s was accepted", what)
		}
	}
	ok(0, job.Into(t.Context(), offer("part", "part", os.O_RDWR)))
	ok(0, os.Rename(filepath.Join(dir, "other"), filepath.Join(dir, "part")))
	if _, err := job.Fetch(t.Context()); err == nil {
		t.Error("another file at the path was accepted")
	}
	wantContent(t, dir, map[string][]byte{"part": []byte("other")})
}

func TestLostFileLeavesTheOthers(t *testing.T) {
	for name, l := range layouts() {
		for _, inPlace := range []bool{true, false} {
			sender, gone, content, out := blockstore.NewMem(), blockstore.NewMem(), sample(), t.TempDir()
			root := l.add(t, sender, content)
			ok(0, sender.Delete(t.Context(), l.add(t, gone, map[string][]byte{"": content["small/xx"]})))
			job, round, _ := receiverOf(sender).open(t, root)
			done, err := Assemble(t.Context(), out, job, round, Options{Record: Record{Ref: "first", InPlace: inPlace}})
			if !errors.Is(err, block.ErrNotFound) || !strings.Contains(err.Error(), "small/xx") || !slices.Equal(done.Missing, []string{"small/xx"}) || done.New != len(content)-1 {
				t.Fatalf("%s: %+v, %v", name, done, err)
			}
			content["small/x"] = []byte("a newer version replaces the delivered files")
			ok(receiverOf(sender).assemble(t, l.add(t, sender, content), out, Options{}))
			wantContent(t, out, content)
		}
	}
}
