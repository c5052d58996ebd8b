package nodecache

import (
	"reflect"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// innerNode returns a file's node of 1,024 links. Each number gives another one.
func innerNode(t *testing.T, number uint64) block.Block {
	leaf, err := block.New([]byte("leaf"), block.Prefix{Codec: cid.Raw})
	if err != nil {
		t.Fatal(err)
	}
	n := codec.Node{Type: codec.TypeFile}
	for range 1024 {
		n.Links = append(n.Links, codec.Link{Cid: leaf.Cid(), Tsize: number})
		n.BlockSizes = append(n.BlockSizes, 4)
	}
	b, err := block.New(n.Encode(), block.Prefix{Codec: cid.DagProtobuf})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestNodeInUseIsDecodedOnceWhileOthersAreEvicted(t *testing.T) {
	c, popular := New(), innerNode(t, 0)
	first, err := c.Decode(popular)
	if want, _ := codec.Decode(popular); err != nil || !reflect.DeepEqual(first, want) {
		t.Fatalf("the node differs from the codec's: %v", err)
	}

	for number := range uint64(100) {
		if _, err := c.Decode(innerNode(t, number+1)); err != nil {
			t.Fatal(err)
		}
		if again, _ := c.Decode(popular); &again.Links[0] != &first.Links[0] {
			t.Fatalf("the node was decoded again after %d others", number+1)
		}
	}
	if c.used > c.max || c.nodes.Len() > 60 {
		t.Errorf("the cache holds %d nodes in %d bytes, want at most %d bytes", c.nodes.Len(), c.used, c.max)
	}
}
