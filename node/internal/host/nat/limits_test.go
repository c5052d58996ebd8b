package nat

import (
	"fmt"
	"net"
	"testing"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	mocknet "github.com/libp2p/go-libp2p/p2p/net/mock"
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestAFullSetKeepsThePeersInUse(t *testing.T) {
	hosts := must.Get(mocknet.WithNPeers(1))
	defer hosts.Close()
	r := RelaysOn(func() ([]net.Addr, error) { return nil, nil })
	r.Attach(unidentified{Host: hosts.Hosts()[0]}, nil)
	street := []ma.Multiaddr{ma.StringCast("/ip4/8.8.4.4/tcp/1")}
	r.near.FilterLocal("anybody", street)
	failure := func(p peer.ID) { r.punch.Trace(&holepunch.Event{Remote: p, Evt: new(holepunch.EndHolePunchEvt)}) }

	for name, set := range map[string]struct {
		sizeMax int
		add     func(peer.ID)
		has     func(peer.ID) bool
	}{
		"named":          {namedMax, r.Name, r.trusts},
		"neighbours":     {neighboursMax, func(p peer.ID) { r.near.FilterRemote(p, street) }, r.near.has},
		"failed punches": {failedMax, failure, r.PunchFailed},
	} {
		used, unused := peer.ID(name+" used"), peer.ID(name+" unused")
		set.add(used)
		set.add(unused)
		for i := range 2 * set.sizeMax {
			set.add(peer.ID(fmt.Sprint(name, i)))
			if !set.has(used) {
				t.Errorf("%s: a peer in use is forgotten after %d others", name, i+1)
				break
			}
		}
		if set.has(unused) {
			t.Errorf("%s: the set has no limit", name)
		}
	}
}

type unidentified struct{ host.Host }

func (unidentified) IDService() identify.IDService { return nil }
