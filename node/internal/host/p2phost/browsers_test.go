package p2phost

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
	"github.com/quic-go/quic-go"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/addrfilter"
	"github.com/p2pnode/p2pnode/internal/net/connstats"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/host/multipath"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
	"github.com/p2pnode/p2pnode/node/internal/host/peerscore"
)

const anyQUIC, anyTCP = "/ip4/127.0.0.1/udp/0/quic-v1", "/ip4/127.0.0.1/tcp/0"

func newKey() crypto.PrivKey {
	key, _, err := crypto.GenerateEd25519Key(nil)
	return must.Get(key, err)
}

func open(t *testing.T, key crypto.PrivKey, o Options) (host.Host, error) {
	h, err := New(key, must.Get(peerscore.Open(t.Context(), datastore.NewMapDatastore())), nat.NewRelays(), o)
	if err == nil {
		t.Cleanup(func() { h.Close() })
	}
	return h, err
}

// freePort returns a port that is free for TCP and UDP at the moment.
func freePort() int {
	for {
		l := must.Get(net.Listen("tcp4", "127.0.0.1:0"))
		c, err := net.ListenPacket("udp4", l.Addr().String())
		l.Close()
		if err == nil {
			c.Close()
			return l.Addr().(*net.TCPAddr).Port
		}
	}
}

// onPort expands a list such as "tcp tcp/ws" to addresses of one port on loopback.
func onPort(port int, kinds string) (addrs []string) {
	for _, kind := range strings.Fields(kinds) {
		layer4, rest, _ := strings.Cut(kind, "/")
		addrs = append(addrs, strings.TrimSuffix(fmt.Sprintf("/ip4/127.0.0.1/%s/%d/%s", layer4, port, rest), "/"))
	}
	return addrs
}

func withoutCerts(addrs []ma.Multiaddr) (texts []string) {
	for _, a := range addrs {
		texts = append(texts, maddr.WithoutCerts(a).String())
	}
	slices.Sort(texts)
	return texts
}

func parse(texts ...string) (addrs []ma.Multiaddr) {
	for _, text := range texts {
		addrs = append(addrs, ma.StringCast(text))
	}
	return addrs
}

func TestListenersShareAPort(t *testing.T) {
	const all = "tcp tcp/ws udp/quic-v1 udp/quic-v1/webtransport udp/webrtc-direct"
	key, port := newKey(), freePort()
	var first []ma.Multiaddr
	for _, order := range []string{"udp/webrtc-direct udp/quic-v1/webtransport tcp/ws udp/quic-v1 tcp", "tcp udp/quic-v1 tcp/ws tcp/ws udp/quic-v1"} {
		h := must.Get(open(t, key, Options{Listen: onPort(port, order), Multipath: multipath.New(slog.New(slog.DiscardHandler), "/test")}))
		if got := withoutCerts(h.Addrs()); !slices.Equal(got, onPort(port, all)) {
			t.Fatalf("%s: advertises %v", order, got)
		}
		if first != nil && !slices.EqualFunc(first, h.Addrs(), ma.Multiaddr.Equal) {
			t.Errorf("a restart changed %v to %v", first, h.Addrs())
		}
		first = h.Addrs()

		for _, a := range h.Addrs() {
			visitor := must.Get(open(t, newKey(), Options{Listen: []string{}}))
			if err := visitor.Connect(t.Context(), peer.AddrInfo{ID: h.ID(), Addrs: []ma.Multiaddr{a}}); err != nil {
				t.Fatalf("%s: %v", order, err)
			}
			if maddr.IsPlainTCP(a) && connstats.SocketOf(h.Network().ConnsToPeer(visitor.ID())[0]) == nil {
				t.Errorf("%s: a TCP connection on a shared port hides its socket", order)
			}
		}
		if _, err := open(t, newKey(), Options{Listen: onPort(port, "tcp/ws tcp")}); !errors.Is(err, ErrPortTaken) {
			t.Errorf("a second host on the shared port: %v", err)
		}
		h.Close()
	}
}

func TestOwnClash(t *testing.T) {
	for _, o := range []Options{
		{Listen: onPort(1, "tcp tcp/ws"), PSK: make([]byte, 32)},
		{Listen: append(onPort(1, "tcp/ws"), "/ip4/0.0.0.0/tcp/1")},
		{Listen: append(onPort(1, "udp/webrtc-direct"), "/ip4/0.0.0.0/udp/1/quic-v1")},
	} {
		if _, err := open(t, newKey(), o); !errors.Is(err, ErrClash) || errors.Is(err, ErrPortTaken) {
			t.Errorf("%v: %v", o.Listen, err)
		}
	}
}

func TestImpossibleListeners(t *testing.T) {
	for want, o := range map[string]Options{
		"psk_file":      {Listen: []string{anyTCP, anyQUIC}, PSK: make([]byte, 32)},
		"reverse proxy": {Listen: []string{anyTCP + "/tls/ws"}},
	} {
		if _, err := open(t, newKey(), o); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", o.Listen, err)
		}
	}
}

func TestAnnouncedCertsAreCurrent(t *testing.T) {
	const stale = "/certhash/uEiAkH5a4DPGKUuOBjYw0CgwjvcJCJMD2K_1aluKR_tpevQ"
	announce := []string{"/ip4/8.8.8.8/udp/7/quic-v1/webtransport" + stale, "/ip4/8.8.8.8/udp/7/webrtc-direct" + stale}
	for noBrowsers, want := range map[bool]int{false: 2, true: 0} {
		h := must.Get(open(t, newKey(), Options{Listen: []string{anyQUIC}, Announce: announce, NoBrowsers: noBrowsers}))
		public := fmt.Sprint(ma.FilterAddrs(h.Addrs(), manet.IsPublicAddr))
		if strings.Count(public, "/ip4/") != want || strings.Count(public, "/certhash/") < want || strings.Contains(public, stale) {
			t.Errorf("with NoBrowsers %t: %s", noBrowsers, public)
		}
	}
}

func TestBrowserAddrs(t *testing.T) {
	const quic = "/ip4/8.8.8.8/udp/7/quic-v1"
	for name, c := range map[string]struct {
		Options
		want int // advertised browser addresses
	}{
		"free port":    {Options{Listen: []string{anyTCP, anyQUIC}}, 2},
		"QUIC alone":   {Options{Listen: []string{anyQUIC}}, 2},
		"turned off":   {Options{Listen: []string{anyTCP, anyQUIC}, NoBrowsers: true, Announce: []string{quic}}, 0},
		"key":          {Options{Listen: []string{anyTCP}, PSK: make([]byte, 32)}, 0},
		"announced":    {Options{Listen: []string{anyTCP, anyQUIC}, Announce: []string{quic}}, 4},
		"hidden":       {Options{Listen: []string{anyTCP, anyQUIC}, Hidden: addrfilter.List{Subnets: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}}, 0},
		"hidden in it": {Options{Listen: []string{anyTCP, anyQUIC}, Announce: []string{quic}, Hidden: must.Get(addrfilter.Parse([]string{quic + "/webtransport"}))}, 3},
	} {
		addrs := must.Get(open(t, newKey(), c.Options)).Addrs()
		browser := ma.FilterAddrs(addrs, maddr.IsBrowser)
		if len(browser) != c.want {
			t.Errorf("%s: %v", name, addrs)
		}
		for _, a := range browser {
			if !maddr.Has(a, ma.P_CERTHASH) || !ma.Contains(addrs, maddr.Twin(a)) {
				t.Errorf("%s: %s lacks its certificate, or QUIC on its port", name, a)
			}
		}
	}

	listen := onPort(freePort(), "tcp udp/quic-v1")
	h := must.Get(open(t, newKey(), Options{Listen: listen, Hidden: must.Get(addrfilter.Parse(listen[1:]))}))
	if got := withoutCerts(h.Addrs()); !slices.Equal(got, listen[:1]) {
		t.Errorf("with QUIC hidden: %v", got)
	}
}

func TestBrowserAddrsAreDialledLast(t *testing.T) {
	for _, ip := range []string{"/ip4/10.0.0.1", "/ip4/8.8.8.8"} {
		plain := parse(ip+"/tcp/1", ip+"/udp/1/quic-v1")
		want := fmt.Sprint(rankDials(plain))
		if got := fmt.Sprint(rankDials(append(plain, parse(ip+"/udp/1/webrtc-direct", ip+"/udp/1/quic-v1/webtransport")...))); got != want {
			t.Errorf("dials %s, want %s", got, want)
		}
		for _, d := range rankDials(parse(ip+"/udp/2/webrtc-direct", ip+"/udp/1/quic-v1")) {
			if maddr.IsBrowser(d.Addr) != (d.Delay > 0) {
				t.Errorf("dials %s after %s", d.Addr, d.Delay)
			}
		}
	}
}

// A machine sleeps past a rotation. The certificates and their dates must follow the wall clock.
func TestCertsRotate(t *testing.T) {
	key, clock := newKey(), NewCertClock()
	h := must.Get(open(t, key, Options{Listen: []string{anyQUIC}, CertClock: clock}))
	_, port, _ := manet.DialArgs(ma.FilterAddrs(h.Addrs(), maddr.IsPlainQUIC)[0])
	inUseUntil := func() time.Time {
		c := must.Get(quic.DialAddr(t.Context(), port, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h3"}}, nil))
		defer c.CloseWithError(0, "")
		return c.ConnectionState().TLS.PeerCertificates[0].NotAfter.Add(-certMargin)
	}

	expires := must.Get(CertsExpire(key.GetPublic(), clock.stepped.Now()))
	if next := inUseUntil().Add(certUse); !next.Equal(expires) {
		t.Fatalf("the address expires at %v, but its second certificate at %v", expires, next)
	}

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	clock.set(expires.Add(-time.Minute))
	for !inUseUntil().Equal(expires) {
		if !backoff.Sleep(ctx, 10*time.Millisecond) { // libp2p has no event for it
			t.Fatal("the certificate did not rotate")
		}
	}
}
