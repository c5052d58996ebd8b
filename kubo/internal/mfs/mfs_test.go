package mfs_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/ipfs/boxo/ipld/merkledag"
	ft "github.com/ipfs/boxo/ipld/unixfs"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/kubo/internal/mfs"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// folder is the MFS of a node, with helpers that fail the test.
type folder struct {
	*mfs.FS
	t    *testing.T
	node *node.Node
}

func open(t *testing.T, o node.Options) folder {
	t.Helper()
	o.NoMDNS, o.Offline = true, o.Listen == nil
	n, err := node.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	return folder{mfs.New(n), t, n}
}

func (f folder) put(p string, data []byte) error {
	return f.Write(f.t.Context(), p, bytes.NewReader(data), mfs.WriteOptions{Create: true, Parents: true})
}

func (f folder) get(p string) (data []byte, err error) {
	err = f.Read(f.t.Context(), p, 0, -1, func(r io.Reader, _ int64) error { data, err = io.ReadAll(r); return err })
	return data, err
}

func (f folder) has(p string, want []byte) {
	f.t.Helper()
	if got, err := f.get(p); err != nil || !bytes.Equal(got, want) {
		f.t.Fatalf("read %s: %d bytes, %v; want the %d that were written", p, len(got), err, len(want))
	}
}

func (f folder) root() cid.Cid {
	f.t.Helper()
	e, err := f.Stat(f.t.Context(), "/")
	must.Succeed(f.t, err)
	return e.Cid
}

func (f folder) collect() node.GCResult {
	f.t.Helper()
	res, err := f.node.GC(f.t.Context(), node.GCOptions{})
	must.Succeed(f.t, err)
	return res
}

func random(seed byte, size int) []byte {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(data)
	return data
}

func TestWritesMatchAByteSlice(t *testing.T) {
	for seed := range uint64(12) {
		f, rng := open(t, node.Options{}), rand.New(rand.NewPCG(seed, 0))
		o := mfs.WriteOptions{Create: true, Format: &cid.Prefix{Version: seed % 2, Codec: cid.DagProtobuf, MhType: 0x12, MhLength: -1}}
		var want []byte
		if seed%4 > 1 { // a file of another layout
			want = random(9, []int{9, 300_000, 600_000}[seed/4])
			link, err := f.node.Add(t.Context(), bytes.NewReader(want), node.AddOptions{Profile: []build.Profile{build.V0_2015, build.V1_2025}[seed%2]})
			must.Succeed(f.t, err)
			must.Succeed(f.t, f.Link(t.Context(), link.Cid, "", "/f", mfs.CopyOptions{}))
		}
		for step := range 8 {
			data := random(byte(step), rng.IntN([]int{2, 99, 300_000}[rng.IntN(3)]))
			o.Offset = int64([]int{0, len(want), rng.IntN(len(want) + 1), len(want) + 5000}[rng.IntN(4)])
			if o.Truncate = rng.IntN(6) == 0; o.Truncate {
				want = nil
			}
			want = append(want, make([]byte, max(0, int(o.Offset)+len(data)-len(want)))...)
			copy(want[o.Offset:], data)
			t.Logf("seed %d: %d bytes at %d, truncate %t", seed, len(data), o.Offset, o.Truncate)
			must.Succeed(f.t, f.Write(t.Context(), "/f", bytes.NewReader(data), o))
			f.collect()
			f.has("/f", want)
		}
	}
}

func TestAFailedCallChangesNothing(t *testing.T) {
	f, ctx := open(t, node.Options{}), t.Context()
	must.Succeed(f.t, f.put("/a/b/file", []byte("text")))
	before := f.root()
	create := mfs.WriteOptions{Create: true, Parents: true, Truncate: true}
	cut := io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))
	for want, err := range map[string]error{
		"unexpected EOF":      f.Write(ctx, "/a/b/file", cut, create),
		"beyond the end":      f.Write(ctx, "/new/file", cut, mfs.WriteOptions{Create: true, Parents: true, Offset: 1 << 50}),
		"was not a file":      f.Write(ctx, "/a", cut, create),
		"Not a directory":     f.Write(ctx, "/a/b/file/x", cut, create),
		"into itself":         f.Move(ctx, "/a", "/a/b"),
		"move / into":         f.Move(ctx, "/", "/a"),
		"does not exist":      f.Move(ctx, "/a/b/file", "/none/file"),
		"already has entry":   f.Copy(ctx, "/a/b/file", "/a/b", mfs.CopyOptions{}),
		"not a file":          f.Copy(ctx, "/a/b/file", "/a/b", mfs.CopyOptions{Force: true}),
		"is a directory":      f.Remove(ctx, "/a", mfs.FileOnly),
		"cannot delete root":  f.Remove(ctx, "/a/..", mfs.Forced),
		"leading slash":       f.Mkdir(ctx, "a", true, nil),
		"exceeds the limit":   f.Mkdir(ctx, strings.Repeat("/a", 9999), true, nil),
		"file already exists": f.Mkdir(ctx, "/a", false, nil),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	if f.root() != before {
		t.Error("the root has changed")
	}
}

// boxo's Mv takes two folders of the same name for one, and leaves the source.
func TestMoveBetweenFoldersOfOneName(t *testing.T) {
	f := open(t, node.Options{})
	must.Succeed(f.t, errors.Join(f.put("/a/x/f", []byte("new")), f.put("/b/x/f", []byte("old")), f.Move(t.Context(), "/a/x/f", "/b/x/")))
	f.has("/b/x/f", []byte("new"))
	if _, err := f.get("/a/x/f"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("read the source: %v", err)
	}
}

func TestConcurrentCallsAndCollections(t *testing.T) {
	f := open(t, node.Options{Repo: t.TempDir()})
	ctx, stop := context.WithCancel(t.Context())
	var collector, writers sync.WaitGroup
	collector.Go(func() {
		for ctx.Err() == nil {
			if _, err := f.node.GC(ctx, node.GCOptions{}); err != nil && ctx.Err() == nil {
				t.Error(err)
			}
		}
	})
	const count, size = 12, 1000
	whole := random(1, count*size)
	for i := range count {
		writers.Go(func() {
			f := f.flushing(i%3 == 0)
			part, name := whole[i*size:][:size], fmt.Sprint("/", i)
			err := errors.Join(f.put("/tmp"+name, part), f.Mkdir(ctx, "/done", true, nil), f.Move(ctx, "/tmp"+name, "/done"),
				f.Write(ctx, "/whole", bytes.NewReader(part), mfs.WriteOptions{Create: true, Offset: int64(i * size)}))
			if _, readErr := f.get("/done" + name); err != nil || readErr != nil {
				t.Error(err, readErr)
			}
		})
	}
	writers.Wait()
	stop()
	collector.Wait()
	f.collect()
	f.has("/whole", whole)
	for i := range count {
		f.has(fmt.Sprint("/done/", i), whole[i*size:][:size])
	}
}

func TestASlowUploadHoldsUpNoOtherCall(t *testing.T) {
	f := open(t, node.Options{})
	must.Succeed(f.t, f.put("/slow", []byte("old")))
	r, w := io.Pipe()
	result := make(chan error)
	go func() { result <- f.Write(t.Context(), "/slow", r, mfs.WriteOptions{}) }()
	w.Write([]byte("new"))
	must.Succeed(f.t, errors.Join(f.put("/other", []byte("x")), f.Move(t.Context(), "/other", "/slow")))
	w.Close()
	if err := <-result; err == nil || !strings.Contains(err.Error(), "repeat the write") {
		t.Errorf("a write into a file that was replaced: %v", err)
	}
	f.has("/slow", []byte("x"))
}

func TestAFileWithFalseSizesIsRefused(t *testing.T) {
	f := open(t, node.Options{})
	b, err := block.Verify(merkledag.NodeWithData(ft.FilePBData([]byte("x"), 999)).Cid(), merkledag.NodeWithData(ft.FilePBData([]byte("x"), 999)).RawData())
	must.Succeed(f.t, err)
	must.Succeed(f.t, adapter.Of(f.node).Stage(func(to block.Putter) error { return to.Put(t.Context(), b) }))
	must.Succeed(f.t, f.Link(t.Context(), b.Cid(), "", "/liar", mfs.CopyOptions{}))
	if err := f.Write(t.Context(), "/liar", strings.NewReader("text"), mfs.WriteOptions{Offset: 500}); err == nil {
		t.Error("the write succeeded")
	}
	must.Succeed(f.t, errors.Join(f.Remove(t.Context(), "/liar", mfs.FileOnly), f.put("/liar", nil)))
}
