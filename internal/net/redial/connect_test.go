package redial_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// slowFailure is a host whose first dial fails after 4 s. Later ones succeed, or hang if the peer is gone.
type slowFailure struct {
	host.Host
	err       error
	met, gone bool
	dials     int
}

func (h *slowFailure) Network() network.Network       { return nil }
func (h *slowFailure) Peerstore() peerstore.Peerstore { return protocolBook{met: h.met} }

func (h *slowFailure) Connect(ctx context.Context, _ peer.AddrInfo) error {
	if h.dials++; h.dials == 1 {
		time.Sleep(4 * time.Second)
		return &swarm.DialError{DialErrors: []swarm.TransportError{{Address: ma.StringCast("/ip4/20.0.0.7/tcp/4001"), Cause: h.err}}}
	}
	if h.gone {
		<-ctx.Done()
	}
	return ctx.Err()
}

type protocolBook struct {
	peerstore.Peerstore
	met bool
}

func (protocolBook) Addrs(peer.ID) []ma.Multiaddr { return nil }

func (b protocolBook) GetProtocols(peer.ID) ([]protocol.ID, error) {
	if b.met {
		return []protocol.ID{"/ipfs/id/1.0.0"}, nil
	}
	return nil, nil
}

// After an outage, Connect may join a dial that was refused on the way and still waits for another address.
func TestConnectAfterAStaleRefusal(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	_, refused := net.Dial("tcp", l.Addr().String())
	for _, c := range []struct {
		name  string
		host  slowFailure
		dials int
		ok    bool
	}{
		{"the peer is back", slowFailure{err: refused, met: true}, 2, true},
		{"the peer is gone", slowFailure{err: refused, met: true, gone: true}, 2, false},
		{"a stranger refuses", slowFailure{err: refused}, 1, false},
		{"the peer is silent", slowFailure{err: context.DeadlineExceeded, met: true}, 1, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := redial.Connect(t.Context(), &c.host, peer.AddrInfo{ID: "peer"})
			if (err == nil) != c.ok || c.host.dials != c.dials || time.Since(began) > 8*time.Second {
				t.Errorf("%s: %v, after %d dials and %v", c.name, err, c.host.dials, time.Since(began))
			}
			if _, named := errors.AsType[*swarm.DialError](err); err != nil && !named {
				t.Errorf("%s: %v hides the cause", c.name, err)
			}
		})
	}
}
