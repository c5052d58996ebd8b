package mfs_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	chunker "github.com/ipfs/boxo/chunker"
	"github.com/ipfs/boxo/ipld/merkledag"
	"github.com/ipfs/boxo/ipld/unixfs/importer/balanced"
	"github.com/ipfs/boxo/ipld/unixfs/importer/helpers"
	"github.com/ipfs/boxo/ipld/unixfs/importer/trickle"
	uio "github.com/ipfs/boxo/ipld/unixfs/io"
	"github.com/ipfs/boxo/ipld/unixfs/mod"
	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/kubo/internal/mfs"
	"github.com/p2pnode/p2pnode/node"
)

var seeds = flag.Uint64("mfs.seeds", 2, "seeds of each property test")

// service gives boxo the blocks of a node.
type service struct {
	ipld.DAGService
	node *node.Node
}

func (s service) Get(ctx context.Context, c cid.Cid) (ipld.Node, error) {
	b, err := s.node.Local().Get(ctx, c)
	if err != nil {
		return nil, err
	} else if c.Type() == cid.Raw {
		return merkledag.DecodeRawBlock(b)
	}
	return merkledag.DecodeProtobufBlock(b)
}

func (s service) GetMany(ctx context.Context, cids []cid.Cid) <-chan *ipld.NodeOption {
	out := make(chan *ipld.NodeOption, len(cids))
	defer close(out)
	for _, c := range cids {
		nd, err := s.Get(ctx, c)
		out <- &ipld.NodeOption{Node: nd, Err: err}
	}
	return out
}

func (s service) Add(ctx context.Context, nd ipld.Node) error {
	b, err := block.Verify(nd.Cid(), bytes.Clone(nd.RawData()))
	if err != nil {
		return err
	}
	return adapter.Of(s.node).Stage(func(to block.Putter) error { return to.Put(ctx, b) })
}

func (f folder) nodeAt(p string) ipld.Node {
	f.t.Helper()
	e, err := f.Stat(f.t.Context(), p)
	must.Succeed(f.t, err)
	nd, err := service{node: f.node}.Get(f.t.Context(), e.Cid)
	must.Succeed(f.t, err)
	return nd
}

// hasForKubo is has, and reads with Kubo's reader too.
func (f folder) hasForKubo(p string, want []byte) {
	f.t.Helper()
	f.has(p, want)
	r, err := uio.NewDagReader(f.t.Context(), f.nodeAt(p), service{node: f.node})
	must.Succeed(f.t, err)
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) || r.Size() != uint64(len(want)) {
		f.t.Fatalf("boxo reads %d of %d bytes, %v; want the %d that were written", len(got), r.Size(), err, len(want))
	}
}

func (f folder) storeNode(n codec.Node) cid.Cid {
	b, err := block.New(n.Encode(), block.Prefix{Codec: cid.DagProtobuf, V0: true})
	must.Succeed(f.t, err)
	must.Succeed(f.t, adapter.Of(f.node).Stage(func(to block.Putter) error { return to.Put(f.t.Context(), b) }))
	return b.Cid()
}

// writeAtRandom makes one write of up to sizeMax bytes into /f, and returns the content that it must leave.
func (f folder) writeAtRandom(rng *rand.Rand, old []byte, sizeMax int) (want, data []byte, o mfs.WriteOptions) {
	data = random(byte(rng.Int()), rng.IntN([]int{2, 99, 99, sizeMax}[rng.IntN(4)]))
	if o.Truncate = rng.IntN(7) == 0; o.Truncate {
		old = nil
	}
	o.Offset = int64([]int{0, len(old), len(old), rng.IntN(len(old) + 1), len(old) + rng.IntN(sizeMax)}[rng.IntN(5)])
	o.RawLeaves = []*bool{nil, nil, new(true), new(false)}[rng.IntN(4)]
	want = slices.Concat(old, make([]byte, max(0, int(o.Offset)+len(data)-len(old))))
	copy(want[o.Offset:], data)
	f.t.Logf("%d bytes at %d, truncate %t", len(data), o.Offset, o.Truncate)
	must.Succeed(f.t, f.Flushing(rng.IntN(2) == 0).Write(f.t.Context(), "/f", bytes.NewReader(data), o))
	return want, data, o
}

// checkWrites compares writes into the file c with writes into its content.
func (f folder) checkWrites(rng *rand.Rand, c cid.Cid, content []byte) {
	ctx := f.t.Context()
	must.Succeed(f.t, f.Link(ctx, c, "", "/original", mfs.CopyOptions{}))
	for range 2 * *seeds {
		must.Succeed(f.t, f.Copy(ctx, "/original", "/f", mfs.CopyOptions{Force: true}))
		want := content
		for range 5 {
			if rng.IntN(9) == 0 {
				must.Succeed(f.t, errors.Join(f.Chmod(ctx, "/f", 0o640), f.Touch(ctx, "/f", time.Unix(1, 0))))
			}
			want, _, _ = f.writeAtRandom(rng, want, 9000)
			f.collect()
			f.hasForKubo("/f", want)
		}
	}
	f.has("/original", content)
}

func TestWritesIntoEveryLayout(t *testing.T) {
	const leafSize = 11
	layouts := []func(*helpers.DagBuilderHelper) (ipld.Node, error){balanced.Layout, trickle.Layout}
	for i, shape := range []struct{ leaves, width int }{{0, 174}, {1, 174}, {2, 174}, {30, 2}, {174, 174}, {180, 174}, {175, 1024}, {200, 1024}, {400, 200}} {
		for kind := range 8 {
			version, raw, layout := kind&1, kind&2 > 0, kind>>2
			t.Run(fmt.Sprintf("%+v,v%d,raw=%t,layout=%d", shape, version, raw, layout), func(t *testing.T) {
				if kind != i%8 { // the quick run has each shape and each kind, but not each pair
					testbed.Long(t)
				}
				f, content := open(t, node.Options{}), random(1, shape.leaves*leafSize)
				format, _ := merkledag.PrefixForCidVersion(version)
				params := helpers.DagBuilderParams{Dagserv: service{node: f.node}, Maxlinks: shape.width, RawLeaves: raw, CidBuilder: format}
				builder, err := params.New(chunker.NewSizeSplitter(bytes.NewReader(content), leafSize))
				must.Succeed(f.t, err)
				root, err := layouts[layout](builder)
				must.Succeed(f.t, err)
				f.checkWrites(rand.New(rand.NewPCG(uint64(i), uint64(kind))), root.Cid(), content)
			})
		}
	}
}

func TestWritesIntoUnusualFiles(t *testing.T) {
	content := []byte("old-secret;line 2;")
	leaf := func(data []byte) codec.Node {
		return codec.Node{Type: codec.TypeRaw, Data: data, Size: uint64(len(data)), HasSize: true}
	}
	inline := func(kind uint64, data []byte) cid.Cid {
		return cid.NewCidV1(kind, append([]byte{0, byte(len(data))}, data...))
	}
	for name, build := range map[string]func(folder) cid.Cid{
		"inline raw":    func(folder) cid.Cid { return inline(cid.Raw, content) },
		"inline dag-pb": func(folder) cid.Cid { return inline(cid.DagProtobuf, new(leaf(content)).Encode()) },
		"type raw":      func(f folder) cid.Cid { return f.storeNode(leaf(content)) },
		"without size":  func(f folder) cid.Cid { return f.storeNode(codec.Node{Type: codec.TypeFile, Data: content}) },
		"data beside links, as DagModifier appends": func(f folder) cid.Cid {
			return f.storeNode(codec.Node{Type: codec.TypeFile, Data: content[:11], Size: 18, HasSize: true,
				Links: []codec.Link{{Cid: f.storeNode(leaf(content[11:]))}}, BlockSizes: []uint64{7}})
		},
		"named link": func(f folder) cid.Cid {
			return f.storeNode(codec.Node{Type: codec.TypeFile, Size: 18, HasSize: true,
				Links: []codec.Link{{Name: "a", Cid: f.storeNode(leaf(content))}}, BlockSizes: []uint64{18}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := open(t, node.Options{})
			f.checkWrites(rand.New(rand.NewPCG(1, 0)), build(f), content)
		})
	}
}

// DagModifier is right about the files that it has made from nothing.
func TestWritesGiveTheCIDsOfKubo(t *testing.T) {
	for seed := range *seeds {
		f, rng := open(t, node.Options{}), rand.New(rand.NewPCG(seed, 0))
		format, _ := merkledag.PrefixForCidVersion(int(seed % 2))
		must.Succeed(f.t, f.Write(t.Context(), "/f", strings.NewReader(""), mfs.WriteOptions{Create: true, Format: &format}))
		var content []byte
		for range 20 {
			m, err := mod.NewDagModifier(t.Context(), f.nodeAt("/f"), service{node: f.node}, chunker.DefaultSplitter)
			must.Succeed(f.t, err)
			want, data, o := f.writeAtRandom(rng, content, 3<<20)
			if content = want; o.RawLeaves != nil {
				m.RawLeaves = *o.RawLeaves
			}
			if o.Truncate {
				must.Succeed(f.t, m.Truncate(0))
			}
			_, err = m.Seek(o.Offset, io.SeekStart)
			must.Succeed(f.t, err)
			for piece := range slices.Chunk(data, 32<<10) {
				_, err = m.Write(piece)
				must.Succeed(f.t, err)
			}
			if nd, err := m.GetNode(); err != nil || nd.Cid() != f.nodeAt("/f").Cid() {
				t.Fatalf("seed %d: the file is %s, and in boxo %v, %v", seed, f.nodeAt("/f").Cid(), nd, err)
			}
			f.hasForKubo("/f", content)
		}
	}
}

func TestARewrittenFileDoesNotGrow(t *testing.T) {
	f := open(t, node.Options{})
	for range 100 {
		must.Succeed(f.t, f.Write(t.Context(), "/f", strings.NewReader("text"), mfs.WriteOptions{Create: true, Truncate: true}))
		if f.hasForKubo("/f", []byte("text")); len(f.nodeAt("/f").Links()) > 33 {
			t.Fatal("empty leaves pile up")
		}
	}
}
