package netns_test

import (
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/netns/nat"
)

// What somebody at home asks for comes, and nothing else.
func TestHome(t *testing.T) {
	lab := openHomes(t, nil, []nat.Options{{}})
	if lab == nil {
		return
	}
	street, home := lab.Hosts()[0], lab.Hosts()[1]
	near, far := dialTCP(t, home, street)
	inside := near.LocalAddr().(*net.TCPAddr)
	if seen := far.RemoteAddr().(*net.TCPAddr).AddrPort().Addr(); seen != home.Addr() || !inside.IP.IsPrivate() {
		t.Errorf("%s is seen as %s, want %s", inside, seen, home.Addr())
	}
	const size = 1 << 20
	sent := make(chan error, 1)
	go func() {
		_, err := far.Write(make([]byte, size))
		sent <- errors.Join(err, far.Close())
	}()
	n, err := io.Copy(io.Discard, near)
	if err := errors.Join(err, <-sent); err != nil || n != size {
		t.Errorf("%d bytes come home: %v", n, err)
	}
	for _, at := range []string{inside.String(), far.RemoteAddr().String()} {
		err := street.Do(func() error {
			c, err := net.DialTimeout("tcp4", at, 10*latency)
			if err == nil {
				c.Close()
			}
			return err
		})
		if err == nil {
			t.Errorf("somebody came in uninvited, by %s", at)
		}
	}
	if got := home.Count(); got.Most != 1 || got.All != 1 {
		t.Errorf("the router has seen %+v, want one connection", got)
	}
}

// Two homes that send to each other at once, each to where somebody outside has seen the other, hear
// each other if neither router is symmetric.
func TestPunch(t *testing.T) {
	lab := openHomes(t, nil, []nat.Options{{}}, []nat.Options{{}, {Renumbers: true}}, []nat.Options{{Symmetric: true}})
	if lab == nil {
		return
	}
	street := listenUDP(t, lab.Hosts()[0])
	var homes []*net.UDPConn
	var seen []net.Addr
	for _, h := range lab.Hosts()[1:] {
		var c *net.UDPConn
		err := h.Do(func() (err error) { c, err = net.ListenUDP("udp4", &net.UDPAddr{Port: port}); return err })
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		homes = append(homes, c)
		if _, err := c.WriteTo([]byte("hello"), udpAddr(lab.Hosts()[0])); err != nil {
			t.Fatal(err)
		}
		street.SetDeadline(time.Now().Add(patience))
		_, at, err := street.ReadFrom(make([]byte, 100))
		if err != nil {
			t.Fatal(err)
		}
		seen = append(seen, at)
	}
	if !punch(t, homes[0], homes[1], seen[0], seen[1]) {
		t.Error("a home and one behind a carrier do not hear each other")
	}
	if punch(t, homes[0], homes[2], seen[0], seen[2]) {
		t.Error("a home hears one behind a symmetric router")
	}
}

// punch tells whether a hears b.
func punch(t *testing.T, a, b *net.UDPConn, seenA, seenB net.Addr) bool {
	t.Helper()
	for range 3 {
		if _, err := a.WriteTo([]byte("punch"), seenB); err != nil {
			t.Fatal(err)
		}
		if _, err := b.WriteTo([]byte("punch"), seenA); err != nil {
			t.Fatal(err)
		}
		a.SetReadDeadline(time.Now().Add(5 * latency))
		if _, _, err := a.ReadFrom(make([]byte, 100)); err == nil {
			return true
		}
	}
	return false
}
