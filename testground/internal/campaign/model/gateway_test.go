//go:build campaign

package model

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/gateway"
)

// request asks a gateway of the member for a block, from another machine.
func (m *member) request(p *piece, cacheControl string, limit time.Duration) *httptest.ResponseRecorder {
	if m.gateway == nil {
		n := m.node.Public()
		source := func(ctx context.Context) block.Getter { return n.Session(ctx) }
		h, err := gateway.New(source, n.Local(), gateway.Options{LocalNetwork: true, Denylist: n})
		must(err, "make a gateway")
		m.gateway = h
	}
	ctx, cancel := m.within(limit)
	defer cancel()
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/ipfs/"+p.Cid().String()+"?format=raw", nil)
	r.Host = m.addr.String()
	r.Header.Set("Cache-Control", cacheControl)
	w := httptest.NewRecorder()
	m.gateway.ServeHTTP(w, r)
	return w
}

// checkGateway asks for the first and last block of each file, without a search of the network.
func (m *member) checkGateway() {
	for _, f := range m.files {
		for _, p := range []*piece{f.blocks[0], lastBlock(f)} {
			if !m.has(p) {
				continue
			}
			w := m.request(p, "only-if-cached", patience)
			switch served := bytes.Equal(w.Body.Bytes(), p.RawData()); {
			case !m.open[p] && w.Code != http.StatusPreconditionFailed:
				violate(gatewayWithholds, "the %s's gateway answers %d for %s", m.name, w.Code, p)
			case published(m, f) && !served:
				violate(operationsSucceed, "the %s's gateway answers %d for the pinned %s", m.name, w.Code, p)
			}
		}
	}
}

// withheld reports whether the member has the last block of f, and neither member may serve it.
func withheld(m *member, f *file) bool {
	p := lastBlock(f)
	return m.has(p) && !m.open[p] && !m.other().open[p]
}

// browse lets the gateway search the network, where it must not use the member's tickets.
func browse(m *member, f *file) {
	p := lastBlock(f)
	m.known.add(p) // the visitor has named it, and the node looks for a public copy
	if w := m.request(p, "", denialTime); bytes.Contains(w.Body.Bytes(), p.RawData()) {
		violate(gatewayWithholds, "the %s's gateway sent %s", m.name, p)
	}
}
