package node_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
	libp2pquic "github.com/libp2p/go-libp2p/p2p/transport/quic"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node"
)

// What libp2p's QUIC refuses by the clock cannot be mended here, so the error says whose it is:
// a peer of other software that has just started, and whose clock is ahead.
func TestClockIsNamed(t *testing.T) {
	ahead := func(c *libp2ptls.IdentityConfig) {
		c.CertTemplate = &x509.Certificate{
			SerialNumber: big.NewInt(1), Subject: pkix.Name{SerialNumber: "1"},
			NotBefore: time.Now().Add(time.Hour), NotAfter: time.Now().Add(1000 * time.Hour),
		}
	}
	const listen = "/ip4/127.0.0.1/udp/0/quic-v1"
	other, err := libp2p.New(libp2p.ListenAddrStrings(listen), libp2p.DisableMetrics(), libp2p.DisableRelay(),
		libp2p.Transport(libp2pquic.NewTransport, libp2pquic.WithTLSIdentityOption(ahead)))
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	n := online(t, node.Options{Listen: []string{listen}})
	err = n.Connect(t.Context(), other.Addrs()[0].String()+"/p2p/"+other.ID().String())
	if err == nil || !strings.Contains(err.Error(), "the clock of this machine is behind the peer's") {
		t.Errorf("got %v", err)
	}
}

// Peers of other software that is built on libp2p, as Kubo is, connect over every transport,
// whoever dials, and multiplex at once.
func TestOtherSoftware(t *testing.T) {
	for _, listen := range []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"} {
		n := online(t, node.Options{Listen: []string{listen}})
		for _, dials := range []string{"node", "other"} {
			other, err := libp2p.New(libp2p.ListenAddrStrings(listen), libp2p.DisableMetrics(), libp2p.DisableRelay())
			if err != nil {
				t.Fatal(err)
			}
			defer other.Close()
			if dials == "node" {
				err = n.Connect(t.Context(), other.Addrs()[0].String()+"/p2p/"+other.ID().String())
			} else {
				err = other.Connect(t.Context(), addrInfo(t, n.Addrs()[0]))
			}
			if err != nil {
				t.Fatalf("%s: %s dials: %v", listen, dials, err)
			}
			testbed.Await(t, time.Minute, "connection", func() bool { return len(other.Network().Conns()) == 1 })
			s := other.Network().Conns()[0].ConnState()
			if s.Transport == "tcp" && (s.Security != libp2ptls.ID || !s.UsedEarlyMuxerNegotiation) {
				t.Errorf("%s: %s dials: %+v", listen, dials, s)
			}
		}
	}
}

func addrInfo(t *testing.T, addr string) peer.AddrInfo {
	t.Helper()
	info, err := peer.AddrInfoFromString(addr)
	if err != nil {
		t.Fatal(err)
	}
	return *info
}
