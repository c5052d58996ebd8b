package node_test

import (
	"bytes"
	"io"
	"io/fs"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// TestPathThroughRecords fetches from a peer by a path through dag-json and dag-cbor.
func TestPathThroughRecords(t *testing.T) {
	ctx, d := t.Context(), dagMaker{t, blockstore.NewMem()}
	dir := d.put(d.dir(d.file("miaow")), block.Prefix{Codec: cid.DagProtobuf})
	list := d.put(cborList(dir), block.Prefix{Codec: cid.DagCBOR})
	root := d.put([]byte(`{"token":{"images":{"/":"`+list.String()+`"}}}`), block.Prefix{Codec: cid.DagJSON})
	n := online(t, node.Options{Bootstrap: online(t, node.Options{Store: d.store}).Addrs()})
	names := []string{"token", "images", "0", "0"}
	path := func(depth int) unixfs.Path { return unixfs.Path{Root: root, Segments: names[:depth]} }

	f, err := n.OpenFile(ctx, path(4))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if got, err := io.ReadAll(f); err != nil || string(got) != "miaow" {
		t.Errorf("OpenFile: %q, %v", got, err)
	}
	if got, err := fs.ReadFile(n.FSContext(ctx, root), "token/images/0/0"); err != nil || string(got) != "miaow" {
		t.Errorf("FS: %q, %v", got, err)
	}
	for l, err := range n.List(ctx, path(3)) {
		if err != nil || l.Name != "0" {
			t.Errorf("List: %+v, %v", l, err)
		}
	}
	if got, err := n.Pin(ctx, path(2), "", nil); err != nil || got != list {
		t.Errorf("Pin of a record: %v, %v", got, err)
	}
	var archive bytes.Buffer
	if err := n.ExportCAR(ctx, path(2), &archive); err != nil {
		t.Fatal(err)
	}
	if got := archived(t, archive.Bytes()); len(got) != 3 || !got[list] {
		t.Errorf("ExportCAR of a record: %v", got)
	}
}
