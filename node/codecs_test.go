package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	format "github.com/ipfs/go-block-format"
	"github.com/ipfs/go-cid"
	"github.com/ipld/go-car/v2"
	carstorage "github.com/ipld/go-car/v2/storage"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// dagMaker puts blocks of any codec into a store.
type dagMaker struct {
	t     *testing.T
	store *blockstore.Mem
}

func (d dagMaker) put(data []byte, p block.Prefix) cid.Cid {
	d.t.Helper()
	b, err := block.New(data, p)
	if err != nil {
		d.t.Fatal(err)
	}
	if err := d.store.Put(d.t.Context(), b); err != nil {
		d.t.Fatal(err)
	}
	return b.Cid()
}

// inline names a dag-pb block that is inside its own name.
func (d dagMaker) inline(data []byte) cid.Cid {
	d.t.Helper()
	hash, err := multihash.Sum(data, multihash.IDENTITY, -1)
	if err != nil {
		d.t.Fatal(err)
	}
	return cid.NewCidV1(cid.DagProtobuf, hash)
}

func (d dagMaker) file(text string) cid.Cid {
	return d.put([]byte(text), block.Prefix{Codec: cid.Raw})
}

// dir returns the bytes of a directory with entries 0, 1, and so on.
func (d dagMaker) dir(entries ...cid.Cid) []byte {
	n := codec.Node{Type: codec.TypeDir}
	for i, c := range entries {
		n.Links = append(n.Links, codec.Link{Name: fmt.Sprint(i), Cid: c, Tsize: 1})
	}
	return n.Encode()
}

// cborList returns the bytes of a dag-cbor list of links.
func cborList(links ...cid.Cid) []byte {
	out := []byte{0x80 | byte(len(links))}
	for _, c := range links {
		out = append(out, 0xd8, 0x2a, 0x58, byte(c.ByteLen()+1), 0)
		out = append(out, c.Bytes()...)
	}
	return out
}

// sameBytes are DAGs in which one block has several names, of which some have no
// links, or in which different blocks end in the same bytes.
var sameBytes = map[string]func(dagMaker) cid.Cid{
	"a directory, also as a file": func(d dagMaker) cid.Cid {
		inner := d.dir(d.file("deep"))
		return d.put(d.dir(d.file(string(inner)), d.put(inner, block.Prefix{Codec: cid.DagProtobuf})), block.Prefix{Codec: cid.DagProtobuf})
	},
	"the file comes last": func(d dagMaker) cid.Cid {
		inner := d.dir(d.file("deep"))
		return d.put(d.dir(d.put(inner, block.Prefix{Codec: cid.DagProtobuf}), d.file(string(inner))), block.Prefix{Codec: cid.DagProtobuf})
	},
	"a directory by both versions": func(d dagMaker) cid.Cid {
		inner := d.dir(d.file("deep"))
		return d.put(d.dir(d.put(inner, block.Prefix{Codec: cid.DagProtobuf, V0: true}), d.put(inner, block.Prefix{Codec: cid.DagProtobuf})), block.Prefix{Codec: cid.DagProtobuf})
	},
	"dag-cbor, also as a file": func(d dagMaker) cid.Cid {
		inner := cborList(d.file("deep"))
		return d.put(cborList(d.file(string(inner)), d.put(inner, block.Prefix{Codec: cid.DagCBOR})), block.Prefix{Codec: cid.DagCBOR})
	},
	"inline directories that end alike": func(d dagMaker) cid.Cid {
		var dirs []cid.Cid
		for _, text := range []string{"one", "two"} {
			n := codec.Node{Type: codec.TypeDir, Links: []codec.Link{{Name: "a name of some length", Cid: d.file(text), Tsize: 3}}}
			dirs = append(dirs, d.inline(n.Encode()))
		}
		return d.put(d.dir(dirs...), block.Prefix{Codec: cid.DagProtobuf})
	},
}

// otherCodecs are DAGs of codecs that are no files, by hash functions that this program
// does not choose itself.
var otherCodecs = map[string]func(dagMaker) cid.Cid{
	"plain JSON": func(d dagMaker) cid.Cid {
		return d.put([]byte(`{"no":"link"}`), block.Prefix{Codec: 0x0200, Hash: multihash.SHA3_256})
	},
	"plain CBOR below dag-json": func(d dagMaker) cid.Cid {
		plain := d.put([]byte{0xa0}, block.Prefix{Codec: 0x51, Hash: multihash.KECCAK_256})
		return d.put([]byte(`{"/":true,"a":{"/":"`+plain.String()+`"}}`), block.Prefix{Codec: cid.DagJSON, Hash: multihash.DBL_SHA2_256})
	},
	"a signature": func(d dagMaker) cid.Cid {
		signed := d.put(cborList(d.file("deep")), block.Prefix{Codec: cid.DagCBOR})
		return d.put(append([]byte("\xa1\x67payload\x58\x24"), signed.Bytes()...), block.Prefix{Codec: cid.DagJOSE})
	},
	"a commit of git": func(d dagMaker) cid.Cid {
		git := block.Prefix{Codec: cid.GitRaw, Hash: multihash.SHA1}
		blob := d.put([]byte("blob 6\x00hello\n"), git)
		tree := d.put(append([]byte("tree 33\x00100644 hello\x00"), blob.Hash()[2:]...), git)
		return d.put(fmt.Appendf(nil, "commit 47\x00tree %x\n\nhello", []byte(tree.Hash()[2:])), git)
	},
}

// everything lists the CIDs below root, each once, in the plainest way there is.
func everything(ctx context.Context, g block.Getter, root cid.Cid) (map[cid.Cid]bool, error) {
	found := map[cid.Cid]bool{}
	for next := []cid.Cid{root}; len(next) > 0; next = next[1:] {
		if found[next[0]] {
			continue
		}
		found[next[0]] = true
		b, err := g.Get(ctx, next[0])
		if err != nil {
			return found, err
		}
		links, err := codec.Links(b)
		if err != nil {
			return found, err
		}
		for _, l := range links {
			next = append(next, l.Cid)
		}
	}
	return found, nil
}

// archived lists the CIDs that a CAR has blocks of.
func archived(t *testing.T, archive []byte) map[cid.Cid]bool {
	t.Helper()
	r, err := car.NewBlockReader(bytes.NewReader(archive))
	found := map[cid.Cid]bool{}
	for err == nil {
		var b format.Block
		if b, err = r.Next(); err == nil {
			found[b.Cid()] = true
		}
	}
	if !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	return found
}

// What is pinned stays, is exported and can be imported again as a whole, whatever names its
// blocks have beside.
func TestBlocksOfSeveralNames(t *testing.T) {
	testKeeps(t, sameBytes)
}

// So is whatever has links of a known kind.
func TestOtherCodecs(t *testing.T) {
	testKeeps(t, otherCodecs)
}

func testKeeps(t *testing.T, dags map[string]func(dagMaker) cid.Cid) {
	for name, make := range dags {
		t.Run(name, func(t *testing.T) {
			ctx := t.Context()
			d := dagMaker{t, blockstore.NewMem()}
			root := make(d)
			n, err := node.Open(ctx, node.Options{Offline: true, Store: d.store})
			if err != nil {
				t.Fatal(err)
			}
			defer n.Close()
			if _, err := n.Pin(ctx, unixfs.Path{Root: root}, "", nil); err != nil {
				t.Fatal(err)
			}
			want, err := everything(ctx, n.Local(), root)
			if err != nil {
				t.Fatal(err)
			}
			if _, err := n.GC(ctx, node.GCOptions{}); err != nil {
				t.Fatal(err)
			}
			if _, err := everything(ctx, n.Local(), root); err != nil {
				t.Errorf("after a collection: %v", err)
			}
			var archive bytes.Buffer
			if err := n.ExportCAR(ctx, unixfs.Path{Root: root}, &archive); err != nil {
				t.Fatal(err)
			}
			got := archived(t, archive.Bytes())
			for c := range want {
				if _, inline := block.Inline(c); !inline && !got[c] {
					t.Errorf("%s is not in the archive", c)
				}
			}
			other := offline(t)
			if _, err := other.ImportCAR(ctx, &archive); err != nil {
				t.Fatal(err)
			}
			if _, err := everything(ctx, other.Local(), root); err != nil {
				t.Errorf("after an import: %v", err)
			}
		})
	}
}

// A pin of everything is refused as long as something of it is missing, whatever else has its name.
func TestPinMissesNothing(t *testing.T) {
	for name, make := range sameBytes {
		d := dagMaker{t, blockstore.NewMem()}
		root := make(d)
		n, err := node.Open(t.Context(), node.Options{Offline: true, Store: d.store})
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		all, err := everything(t.Context(), d.store, root)
		if err != nil {
			t.Fatal(err)
		}
		for c := range all {
			b, err := d.store.Get(t.Context(), c)
			if err != nil {
				t.Fatal(err)
			}
			if _, inline := block.Inline(c); inline {
				continue
			}
			if err := d.store.Delete(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			if _, err := n.Pin(t.Context(), unixfs.Path{Root: root}, "", nil); err == nil {
				t.Errorf("%s: pinned without %s", name, c)
			}
			if err := d.store.Put(t.Context(), b); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// A block that no hash vouches for is left out of an archive, and the others are kept; a root
// that needs it is refused.
func TestImportLeavesOutWeakHashes(t *testing.T) {
	d := dagMaker{t, blockstore.NewMem()}
	hash, err := multihash.Sum([]byte("weak"), multihash.MD5, -1)
	if err != nil {
		t.Fatal(err)
	}
	good, weak := d.file("good"), cid.NewCidV1(cid.Raw, hash)
	for root, want := range map[cid.Cid]error{good: nil, weak: node.ErrCAR} {
		buf := new(bytes.Buffer)
		archive, err := carstorage.NewWritable(buf, []cid.Cid{root}, car.WriteAsCarV1(true))
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(archive.Put(t.Context(), weak.KeyString(), []byte("weak")), archive.Put(t.Context(), good.KeyString(), []byte("good"))); err != nil {
			t.Fatal(err)
		}
		if _, err := offline(t).ImportCAR(t.Context(), buf); !errors.Is(err, want) {
			t.Errorf("root %s: got %v, want %v", root, err, want)
		}
	}
}
