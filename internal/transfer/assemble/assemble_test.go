package assemble_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// Blocks arrive unasked, in any order and in batches, at parts that hold other bytes.
func TestAnyOrderOfArrival(t *testing.T) {
	large := randomBytes(1, 9*leafSize+7)
	files := tree{"large": large, "sub/copy": large, "sub/small": []byte("small"), "zeros": make([]byte, 5*leafSize)}
	for seed := range uint64(12) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			d := downloadTree(t, []build.Leaves{build.RawLeaves, build.WrappedLeaves}[seed%2], files)
			ids, parts := d.plan(), make(map[string]string)
			stale := randomBytes(2, r.IntN(3)*6*leafSize)
			for path := range files {
				parts[path] = d.into(ids[path], stale)
			}
			var blocks []block.Block
			for c, listErr := range d.remote.All(t.Context()) {
				b, err := d.remote.Get(t.Context(), c)
				must.Succeed(t, listErr, err)
				blocks = append(blocks, b)
			}
			slices.SortFunc(blocks, func(a, b block.Block) int { return bytes.Compare(a.RawData(), b.RawData()) })
			r.Shuffle(len(blocks), func(i, j int) { blocks[i], blocks[j] = blocks[j], blocks[i] })
			for batch := range slices.Chunk(blocks[r.IntN(len(blocks)):], 1+r.IntN(8)) {
				must.Succeed(t, d.jobs.Divert(d.files).Put(t.Context(), batch...))
			}
			must.Succeed(t, d.fetch(), d.Close())
			for path, want := range files {
				wantFile(t, parts[path], want)
			}
			if done, total := d.Progress(); done != total || !slices.Equal(d.ends, []assemble.Outcome{assemble.Complete}) {
				t.Errorf("%d of %d bytes, outcomes %v", done, total, d.ends)
			}
		})
	}
}

func TestOnlyMissingLeavesAreFetched(t *testing.T) {
	data := randomBytes(1, 4*leafSize)
	flipped, swapped := slices.Clone(data), slices.Concat(data[2*leafSize:], data[:2*leafSize])
	flipped[leafSize] ^= 1
	for name, c := range map[string]struct {
		old, part []byte
		fetched   int64
	}{
		"nothing on disk":  {nil, nil, 4},
		"same copy":        {data, nil, 0},
		"longer copy":      {slices.Concat(data, data), nil, 0},
		"edited copy":      {flipped, nil, 1},
		"rearranged copy":  {swapped, nil, 0},
		"interrupted part": {nil, data[:2*leafSize+9], 2},
		"damaged part":     {nil, flipped, 1},
		"rearranged part":  {nil, swapped, 4},
	} {
		for _, leaves := range []build.Leaves{build.RawLeaves, build.WrappedLeaves} {
			for _, toRepo := range []bool{false, true} {
				t.Run(fmt.Sprint(name, ", leaves ", leaves, ", toRepo ", toRepo), func(t *testing.T) {
					d := downloadTree(t, leaves, tree{"a": data})
					old := d.offer(d.plan()["a"], c.old, os.O_RDONLY)
					same, err := d.Reuse(t.Context(), []assemble.Offer{old}, toRepo)
					part := d.into(old.ID, c.part)
					must.Succeed(t, err, d.fetch())
					wantFile(t, part, data)
					wantFile(t, string(old.Path), c.old)
					if got := d.fetched.Load(); got != c.fetched || same[0] != bytes.Equal(c.old, data) {
						t.Errorf("fetched %d leaves, want %d; same: %v", got, c.fetched, same)
					}
				})
			}
		}
	}
}

func TestLeavesAreServedFromKeptFiles(t *testing.T) {
	files := tree{"kept": []byte("one"), "dropped": []byte("two")}
	d := downloadTree(t, build.RawLeaves, files)
	ids, final := d.plan(), filepath.Join(d.dir, "final")
	part := d.into(ids["kept"], nil)
	d.into(ids["dropped"], nil)
	must.Succeed(t, d.fetch(), os.Rename(part, final), d.Keep(t.Context(), []assemble.Offer{{ID: ids["kept"], Path: []byte(final)}}), d.Close())
	for path, data := range files {
		c := newBlock(t, cid.Raw, data).Cid()
		if _, err := d.files.Get(t.Context(), c); (err == nil) != (path == "kept") {
			t.Errorf("get the leaf of %s: %v", path, err)
		}
		if _, err := d.repo.Get(t.Context(), c); err == nil {
			t.Errorf("%s was written to the repo too", path)
		}
	}
}

func TestBadOffersChangeNoFile(t *testing.T) {
	d, mine := downloadTree(t, build.RawLeaves, tree{"a": randomBytes(1, 2*leafSize), "b": {1}}), []byte("mine")
	ids := d.plan()
	d.into(ids["b"], nil)
	offers := map[string]assemble.Offer{
		"ID 0":                {ID: 0, Path: d.offer(0, mine, os.O_RDWR).Path},
		"unknown ID":          d.offer(99, mine, os.O_RDWR),
		"second part":         d.offer(ids["b"], mine, os.O_RDWR),
		"another file's path": {ID: ids["a"], File: d.offer(0, nil, os.O_RDWR).File, Path: d.offer(0, mine, os.O_RDWR).Path},
	}
	if runtime.GOOS != "windows" { // where no other process can pass a file
		offers["read only"] = d.offer(ids["a"], mine, os.O_RDONLY)
		offers["write only"] = d.offer(ids["a"], mine, os.O_WRONLY)
		offers["append only"] = d.offer(ids["a"], mine, os.O_RDWR|os.O_APPEND)
		if _, err := d.Reuse(t.Context(), []assemble.Offer{offers["write only"]}, false); err == nil {
			t.Error("Reuse accepts a file that is not open for reading")
		}
	}
	for name, o := range offers {
		if err := d.Into(t.Context(), []assemble.Offer{o}); err == nil {
			t.Errorf("%s: accepted", name)
		}
		wantFile(t, string(o.Path), mine)
	}
}

func TestReplacedPartIsNotWritten(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("other systems identify a part by its name")
	}
	for name, link := range map[string]func(from, to string) error{"hard link": os.Link, "symlink": os.Symlink} {
		d := downloadTree(t, build.RawLeaves, tree{"a": randomBytes(1, 2*leafSize)})
		part, other := d.into(d.plan()["a"], nil), filepath.Join(d.dir, "other")
		must.Succeed(t, os.WriteFile(other, []byte("mine"), 0o600), os.Remove(part), link(other, part))
		if err := d.fetch(); !errors.As(err, new(*fs.PathError)) {
			t.Errorf("%s: got %v", name, err)
		}
		wantFile(t, other, []byte("mine"))
	}
}

func TestLostLeafCostsOnlyItsFile(t *testing.T) {
	files := tree{"lost": randomBytes(1, 3*leafSize), "whole": randomBytes(2, 3*leafSize)}
	d := downloadTree(t, build.RawLeaves, files)
	must.Succeed(t, d.remote.Delete(t.Context(), newBlock(t, cid.Raw, files["lost"][:leafSize]).Cid()))
	ids := d.plan()
	d.into(ids["lost"], nil)
	whole := d.into(ids["whole"], nil)
	entries, err := d.Fetch(t.Context())
	must.Succeed(t, d.Close())
	if !assemble.IsLost(err) || len(entries) != 3 || !entries[1].Missing || entries[2].Missing || d.ends[0] != assemble.Interrupted {
		t.Errorf("got %+v, outcome %v, %v", entries, d.ends, err)
	}
	wantFile(t, whole, files["whole"])
}

func TestMalformedContent(t *testing.T) {
	leaf := newBlock(t, cid.Raw, []byte("four"))
	declaring := func(size uint64) codec.Node {
		return codec.Node{Type: codec.TypeFile, Links: []codec.Link{{Cid: leaf.Cid()}}, BlockSizes: []uint64{size}, Size: size, HasSize: true}
	}
	for name, n := range map[string]codec.Node{
		"long leaf":        declaring(3),
		"short leaf":       declaring(5),
		"symlink with NUL": {Type: codec.TypeSymlink, Data: []byte("a\x00b")},
		"long symlink":     {Type: codec.TypeSymlink, Data: bytes.Repeat([]byte("a"), 4097)},
	} {
		remote, root := blockstore.NewMem(), newBlock(t, cid.DagProtobuf, n.Encode())
		must.Succeed(t, remote.Put(t.Context(), root, leaf))
		d := downloadRoot(t, remote, root.Cid())
		round, err := d.Plan(t.Context())
		if err == nil {
			d.into(round.Root.ID, nil)
			err = d.fetch()
		}
		if !errors.As(err, new(*codec.FormatError)) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestDryRunAndCallsOutOfOrder(t *testing.T) {
	d := downloadTree(t, build.RawLeaves, tree{"sub/a": randomBytes(1, 2*leafSize)})
	if _, err := d.Tree(t.Context()); err == nil || d.fetch() == nil {
		t.Error("Tree or Fetch works without a plan")
	}
	d.plan()
	entries, err := d.Tree(t.Context())
	must.Succeed(t, err, d.Close(), d.Close())
	if len(entries) != 3 || d.fetched.Load() > 0 || !slices.Equal(d.ends, []assemble.Outcome{assemble.Abandoned}) {
		t.Errorf("%d entries, %d leaves fetched, outcomes %v", len(entries), d.fetched.Load(), d.ends)
	}
	if err := d.fetch(); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

type fullRepo struct{ blockstore.Store }

func (fullRepo) Put(context.Context, ...block.Block) error { return errors.New("the disk is full") }

func TestALeafGoesToItsPartAndTheRepo(t *testing.T) {
	for _, full := range []bool{false, true} {
		data := randomBytes(1, 2*leafSize)
		d := downloadTree(t, build.RawLeaves, tree{"a": data})
		part := d.offer(d.plan()["a"], nil, os.O_RDWR)
		part.ToRepo = true
		must.Succeed(t, d.Into(t.Context(), []assemble.Offer{part}))
		var repo blockstore.Store = d.files
		if full {
			repo = fullRepo{repo}
		}
		first := newBlock(t, cid.Raw, data[:leafSize])
		must.Succeed(t, d.jobs.Divert(repo).Put(t.Context(), first), d.fetch(), d.Close())
		wantFile(t, string(part.Path), data)
		_, err := d.repo.Get(t.Context(), first.Cid())
		if (err != nil) != full || d.fetched.Load() != 1 {
			t.Errorf("full %v: %d further leaves were fetched, and the repo answers %v", full, d.fetched.Load(), err)
		}
	}
}
