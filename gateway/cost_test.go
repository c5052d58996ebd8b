package gateway_test

import (
	"context"
	"net/http"
	"sync"
	"testing"

	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/gateway"
)

// watched is a getter that notes the blocks which it is asked for.
type watched struct {
	block.Getter
	asked sync.Map
}

func (w *watched) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	w.asked.Store(c, true)
	return w.Getter.Get(ctx, c)
}

func (w *watched) count() (n int) {
	for range w.asked.Range {
		n++
	}
	return n
}

func TestRequestsFetchOnlyWhatTheirAnswersNeed(t *testing.T) {
	for _, raw := range []bool{true, false} {
		d := newDAG(t)
		film := d.file(noise(80_000), 5000, raw) // a root, 4 nodes and 16 leaves
		dir := "/ipfs/" + d.directory(map[string]ipld.Node{"film": film, "a.pdf": film}).Cid().String()
		for _, c := range []struct {
			method, rest, header string
			status, blocks       int
		}{
			{"HEAD", "/", "Accept: */*", 200, 1},
			{"HEAD", "?format=car", "Accept: */*", 200, 1},
			{"HEAD", "?format=tar", "Accept: */*", 200, 1},
			{"HEAD", "/film", "Accept: */*", 200, 4},
			{"HEAD", "/film", "Accept: application/x-tar", 200, 2},
			{"HEAD", "/film", "Accept: application/vnd.ipld.raw", 200, 2},
			{"HEAD", "/film?dag-scope=entity", "Accept: application/vnd.ipld.car", 200, 2},
			{"GET", "/film", "If-None-Match: *", 304, 1},
			{"GET", "/film?format=tar", "If-None-Match: *", 304, 1},
			{"GET", "/film?format=car", "If-None-Match: *", 304, 0},
			{"GET", "/film?format=car&entity-bytes=0:99", "Accept: */*", 200, 4},
			{"GET", "/film?entity-bytes=-99:*", "Accept: application/vnd.ipld.car", 200, 4},
			{"GET", "/a.pdf", "Range: bytes=-99", 206, 4},
			{"GET", "/film?filename=a.pdf", "Range: bytes=-99", 206, 4},
			{"GET", "/film", "Cache-Control: max-stale, Only-If-Cached", 412, 0},
		} {
			remote := &watched{Getter: d.memory()}
			s := newSite(t, always(remote), &memory{}, gateway.Options{})
			a := s.do(c.method, dir+c.rest, c.header)
			s.server.Close() // waits for the handler
			if a.StatusCode != c.status || remote.count() > c.blocks {
				t.Errorf("raw leaves %t, %+v: status %d after %d blocks", raw, c, a.StatusCode, remote.count())
			}
		}
	}
}

func TestHeadOfAnArchiveHasTheHeadersOfGet(t *testing.T) {
	d := newDAG(t)
	dir := "/ipfs/" + d.directory(map[string]ipld.Node{"film": d.file(noise(80_000), 5000, true)}).Cid().String()
	s := newSite(t, nil, d.memory(), gateway.Options{})
	empty := newSite(t, always(missing("no peers")), &memory{}, gateway.Options{})
	for _, rest := range []string{"?format=tar", "/film?format=tar", "/film?format=car", "/film?format=car&dag-scope=entity"} {
		whole := s.get(dir + rest)
		whole.body = nil
		same(t, s.do(http.MethodHead, dir+rest), whole)
		empty.do(http.MethodHead, dir+rest).want(t, 504)
	}
}
