package holders

import (
	"fmt"
	"testing"

	"github.com/ipfs/go-cid"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
)

// BenchmarkProof must cost the same however many tickets the peer has proven.
func BenchmarkProof(b *testing.B) {
	for _, proven := range []int{1, 10_000} {
		net := must.Get(mocknet.FullMeshConnected(2))
		defer net.Close()
		h, p := receiving(b, cid.Undef), net.Hosts()[1].ID()
		defer h.Attach(Network{Host: net.Hosts()[0]})()
		for n := range proven {
			t := numbered(n)
			h.Issued(share.Share{Cid: t.Root, Tickets: []share.Ticket{{Secret: t.Secret}}})
			h.grant(b.Context(), p, h.withSecret(t.Secret))
		}

		for name, c := range map[string]cid.Cid{"shared": numbered(0).Root, "other": numbered(proven).Root} {
			b.Run(fmt.Sprintf("%s block, %d tickets", name, proven), func(b *testing.B) {
				for b.Loop() {
					if serves(h, p, c) != (name == "shared") {
						b.Fatal("wrong answer")
					}
				}
			})
		}
	}
}
