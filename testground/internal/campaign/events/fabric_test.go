//go:build campaign

package events

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// inWorld runs f on a simulated network, in virtual time.
func inWorld(t *testing.T, f func(*testing.T, *world)) {
	synctest.Test(t, func(t *testing.T) {
		net := &simNet{Fabric: fabric.New(fabric.Options{Latency: func(a, b netip.Addr) time.Duration { return latency }})}
		t.Cleanup(func() { time.Sleep(time.Minute); net.Close() }) // the libraries' last timeouts run out
		net.SetCut(int(working), int(stalled), fabric.Hold)
		f(t, &world{ctx: t.Context(), settle: synctest.Wait, newPlug: func(nat bool) plug {
			return &simPlug{net: net, addr: net.newAddr(), nat: nat}
		}})
	})
}

type simNet struct {
	*fabric.Fabric
	addrs int // handed out
}

func (n *simNet) newAddr() netip.Addr {
	n.addrs++
	return netip.AddrFrom4([4]byte{byte(20 + n.addrs>>8), byte(n.addrs), 0, 1})
}

type simPlug struct {
	net  *simNet
	addr netip.Addr
	nat  bool
	nic  *fabric.NIC
}

func (p *simPlug) listen() string    { return p.net.Listen(netip.AddrPortFrom(p.addr, port)) }
func (p *simPlug) readdress()        { p.addr = p.net.newAddr(); p.nic.Move(p.addr) }
func (p *simPlug) punch(to *machine) { must.Do(p.nic.Punch(to.plug.(*simPlug).nic, port)) }

func (p *simPlug) transport() libp2p.Option {
	p.nic = p.net.NIC(p.addr, fabric.Line{Up: rate, Down: rate, NoInbound: p.nat})
	return p.nic.Transport()
}

func (p *simPlug) become(c condition) {
	if c == crashed {
		p.nic.Crash()
	} else {
		p.nic.SetGroup(int(c))
	}
}
