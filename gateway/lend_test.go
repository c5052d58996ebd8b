package gateway_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ipfs/go-cid"
	ipld "github.com/ipfs/go-ipld-format"

	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/unixfs"
)

// lending returns a lender of copies of m's blocks, which spoils each when it gets it back.
func lending(m *memory, count *atomic.Int64) unixfs.Lender {
	return func(ctx context.Context, c cid.Cid) ([]byte, func(), bool) {
		b, err := m.Get(ctx, c)
		if err != nil {
			return nil, nil, false
		}
		count.Add(1)
		data := slices.Clone(b.RawData())
		return data, func() { clear(data) }, true
	}
}

func TestLentLeavesGiveTheSameAnswers(t *testing.T) {
	for _, raw := range []bool{true, false} {
		d := newDAG(t)
		root := d.shards(map[string]ipld.Node{"film": d.file(noise(100_000), 1000, raw)})
		var lent atomic.Int64
		plain := newSite(t, nil, d.memory(), gateway.Options{})
		fast := newSite(t, nil, d.memory(), gateway.Options{Lend: lending(d.memory(), &lent)})

		for _, query := range []string{"", "?format=car", "?format=car&dag-scope=block"} {
			target := "/ipfs/" + root.Cid().String() + "/film" + query
			fast.get(target).want(t, 200).wantBody(t, plain.get(target).body)
		}
		if lent.Load() < 200 {
			t.Errorf("raw leaves %t: %d blocks were lent, want the 100 leaves twice", raw, lent.Load())
		}
	}
}

func TestRangeReadsOnlyItsOwnLeaves(t *testing.T) {
	d, content := newDAG(t), noise(100_000)
	target := "/ipfs/" + d.file(content, 5000, true).Cid().String()
	for _, c := range []struct{ from, to, leaves int }{{0, 1, 1}, {5000, 9999, 1}, {4999, 5000, 2}, {12_000, 31_000, 5}, {99_000, 99_999, 1}} {
		var lent atomic.Int64
		s := newSite(t, nil, d.memory(), gateway.Options{Lend: lending(d.memory(), &lent)})
		s.get(target, fmt.Sprintf("Range: bytes=%d-%d", c.from, c.to)).want(t, 206).wantBody(t, content[c.from:c.to+1])
		if lent.Load() != int64(c.leaves) {
			t.Errorf("bytes %d to %d: read %d leaves, want %d", c.from, c.to, lent.Load(), c.leaves)
		}
	}
}

func TestPolicyAndLimitsApplyToLentLeaves(t *testing.T) {
	d := newDAG(t)
	leaf := d.file([]byte(secret), 100, true).Cid()
	target := "/ipfs/" + d.file([]byte(strings.Repeat("x", 4096)+secret), 4096, true).Cid().String()
	for name, o := range map[string]gateway.Options{
		"denied":     {Denylist: denying(t, "/ipfs/"+leaf.String())},
		"not served": {Serves: func(_ context.Context, c cid.Cid) (bool, error) { return c != leaf, nil }},
		"too long":   {StreamSizeMax: 4100},
	} {
		o.Lend = lending(d.memory(), new(atomic.Int64))
		s := newSite(t, nil, d.memory(), o)
		queries := []string{"?format=car", "?format=tar"}
		if o.StreamSizeMax == 0 {
			queries = append(queries, "")
		}
		for _, query := range queries {
			if a := s.get(target + query); strings.Contains(string(a.body), secret) {
				t.Errorf("%s: %q has sent the leaf", name, query)
			}
		}
	}
}

// countingWriter counts the writes of a response.
type countingWriter struct {
	*httptest.ResponseRecorder
	writes int
}

func (w *countingWriter) Write(p []byte) (int, error) {
	w.writes++
	return w.ResponseRecorder.Write(p)
}

func TestLargeResponsesTakeFewWrites(t *testing.T) {
	d, content := newDAG(t), noise(4<<20)
	target := "/ipfs/" + d.file(content, 1<<20, true).Cid().String()
	h, err := gateway.New(nil, d.memory(), gateway.Options{LocalhostInPlace: true})
	must.Succeed(d.t, err)

	for _, c := range []struct{ query, ranges string }{{"", ""}, {"", "bytes=7-4000000"}, {"?format=car", ""}} {
		r := httptest.NewRequest(http.MethodGet, "http://127.0.0.1"+target+c.query, nil)
		if c.ranges != "" {
			r.Header.Set("Range", c.ranges)
		}
		w := &countingWriter{ResponseRecorder: httptest.NewRecorder()}
		h.ServeHTTP(w, r)
		if w.Body.Len() < 3_999_994 || w.writes > 32 {
			t.Errorf("%+v: %d bytes in %d writes, want all in at most 32", c, w.Body.Len(), w.writes)
		}
	}
}
