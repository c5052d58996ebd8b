package dht_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multibase"
)

// certHost seems to listen for browsers too.
type certHost struct {
	host.Host
	hash *atomic.Value
}

type certNetwork struct {
	network.Network
	hash *atomic.Value
}

func (h certHost) Network() network.Network { return certNetwork{h.Host.Network(), h.hash} }

func (n certNetwork) ListenAddresses() []ma.Multiaddr {
	return append(n.Network.ListenAddresses(), ma.StringCast("/ip4/20.0.0.1/udp/1/quic-v1/webtransport/certhash/"+n.hash.Load().(string)))
}

func TestSweepFollowsCertificates(t *testing.T) {
	inSweepLab(t, 4, 3, func(t *testing.T, s *sweepLab) {
		var hash atomic.Value
		use := func(cert string) {
			hash.Store(multibase.MustNewEncoder(multibase.Base64url).Encode(cidOf(t, cert).Hash()))
		}
		start := func() { s.labNode = s.run(certHost{s.lab.host(s.key), &hash}, s.options) }
		use("first")
		start()
		s.provide()

		use("second")
		time.Sleep(3 * time.Minute)
		s.wantFresh(s.cids, 3*time.Minute)

		s.stop()
		use("third")
		start()
		time.Sleep(3 * time.Minute)
		s.wantFresh(s.cids, 3*time.Minute)

		s.stop()
		start()
		time.Sleep(3 * time.Minute)
		s.mu.Lock()
		defer s.mu.Unlock()
		if times := s.arrivals[string(s.cids[0].Hash())]; time.Since(times[len(times)-1]) < 3*time.Minute {
			t.Errorf("a restart with the same certificates sent a record again: %v", times)
		}
	})
}
