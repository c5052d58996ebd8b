package holders

import (
	"testing"

	"github.com/ipfs/go-cid"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestAudienceOfOlderVersions(t *testing.T) {
	net := must.Get(mocknet.FullMeshConnected(4))
	defer net.Close()
	h, peers := receiving(t, cid.Undef), net.Peers()
	defer h.Attach(Network{Host: net.Host(peers[0])})()
	issuer, follower, stranger := peers[1], peers[2], peers[3]

	// The stranger holds another ticket of the same issuer.
	series, other := numbered(0), numbered(1)
	series.Peer.ID, other.Peer.ID = issuer, issuer
	must.Succeed(t, h.Receive(t.Context(), series), h.Receive(t.Context(), other))
	h.grant(t.Context(), follower, h.withSecret(series.Secret))
	h.grant(t.Context(), stranger, h.withSecret(other.Secret))

	for name, c := range map[string]struct {
		audience Audience
		want     [3]bool
	}{
		"public":        {h.SentBy(""), [3]bool{true, true, true}},
		"one sender":    {h.SentBy(issuer), [3]bool{true, false, false}},
		"a live ticket": {h.SentUnder(series), [3]bool{true, true, false}},
	} {
		if got := [3]bool{c.audience.Includes(issuer), c.audience.Includes(follower), c.audience.Includes(stranger)}; got != c.want {
			t.Errorf("%s: it includes the issuer, a follower and a stranger: %v, want %v", name, got, c.want)
		}
	}
}
