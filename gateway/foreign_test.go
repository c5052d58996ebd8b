package gateway_test

import (
	"context"
	"testing"
	"time"

	ft "github.com/ipfs/boxo/ipld/unixfs"
	"github.com/ipfs/go-cid"
	mh "github.com/multiformats/go-multihash/core"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/gateway"
)

// single is a getter that has one block.
type single struct{ block.Block }

func (s single) Get(_ context.Context, c cid.Cid) (block.Block, error) {
	return block.Verify(c, s.RawData())
}

// The gateway serves every hash function that the node stores.
func TestHashFunctions(t *testing.T) {
	data := []byte("text")
	for _, code := range []uint64{mh.SHA1, mh.SHA3_256, mh.SHA2_224, mh.SHA2_384, mh.SHA2_512_256, mh.SHAKE_128} {
		c, err := cid.V1Builder{Codec: cid.Raw, MhType: code}.Sum(data)
		if err != nil {
			t.Fatal(err)
		}
		b, err := block.Verify(c, data)
		if err != nil {
			t.Fatal(err)
		}
		s := newSite(t, always(missing("no peers")), single{b}, gateway.Options{})
		for _, format := range []string{"raw", "car", "tar"} {
			s.get("/ipfs/"+c.String()+"?format="+format, "Cache-Control: only-if-cached").want(t, 200).wantText(t, "text")
		}
	}
}

func TestLastModifiedIsADate(t *testing.T) {
	for seconds, want := range map[int64]string{
		1e9:     "Last-Modified: Sun, 09 Sep 2001 01:46:40 GMT",
		1 << 62: "Last-Modified: Fri, 31 Dec 9999 23:59:59 GMT",
		-1e12:   "Last-Modified",
	} {
		d := newDAG(t)
		file := d.node(ft.FilePBDataWithStat([]byte("x"), 1, 0, time.Unix(seconds, 0)))
		s := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{})
		for _, method := range []string{"GET", "HEAD"} {
			s.do(method, "/ipfs/"+file.Cid().String()).want(t, 200, want)
		}
	}
}

// Neither case nor a final dot makes another name, whichever header carries it.
func TestHostSpellings(t *testing.T) {
	d := newDAG(t)
	target := "/ipfs/" + d.file([]byte("x"), 100, true).Cid().String()
	s := newSite(t, always(missing("no peers")), d.memory(), gateway.Options{PathHosts: []string{"files.example.org"}})
	for _, header := range []string{"Host: ", "X-Forwarded-Host: "} {
		for _, name := range []string{"Files.Example.org", "files.example.org.", "FILES.example.org.:443"} {
			s.get(target, header+name).want(t, 200).wantBody(t, []byte("x"))
		}
		s.get(target, header+"other.example.org.").want(t, 403)
	}
}
