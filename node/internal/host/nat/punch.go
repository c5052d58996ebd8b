package nat

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/holepunch"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/net/addrfilter"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// punchTime is how long two peers try to get through their NATs, once. They try three times.
	punchTime = 5 * time.Second
	// reversalTime is how long a plain dial to the other peer may hold up the punch. The dial goes on meanwhile.
	reversalTime = 500 * time.Millisecond
	// failedMax is how many peers are remembered for a failed punch.
	failedMax = 256
)

var errPunchFirst = errors.New("no direct connection yet")

// puncher runs libp2p's hole punching with current addresses, and notes its failures.
// It implements holepunch.AddrFilter and holepunch.EventTracer.
type puncher struct {
	*neighbours
	host      Host
	public    func() []ma.Multiaddr
	hidden    addrfilter.List
	observers []*observer
	watch     *network.NotifyBundle
	service   *holepunch.Service

	mu     sync.Mutex
	failed recent
}

func newPuncher(h Host, public func() []ma.Multiaddr, near *neighbours, hidden addrfilter.List) *puncher {
	p := &puncher{neighbours: near, host: h, public: public, hidden: hidden}
	p.observers = []*observer{{isOwn: maddr.IsPlainQUIC}, {isOwn: maddr.IsPlainTCP}}
	p.watch = &network.NotifyBundle{ConnectedF: p.connected}
	return p
}

func (p *puncher) open() (err error) {
	// The service polls for a first address, every 5 s in the end, and ignores connections until it has one.
	// This placeholder has it ready from the start; FilterLocal supplies the real addresses.
	placeholder := func() []ma.Multiaddr { return []ma.Multiaddr{ma.StringCast("/p2p-circuit")} }
	p.service, err = holepunch.NewService(quickDialHost{p.host}, p.host.IDService(), placeholder,
		holepunch.WithAddrFilter(p), holepunch.WithTracer(p), holepunch.DirectDialTimeout(redial.DialTimeMax))
	if err == nil {
		p.host.Network().Notify(p.watch)
	}
	return err
}

func (p *puncher) close() {
	p.host.Network().StopNotify(p.watch)
	_ = p.service.Close() // it has nothing to report
	for _, o := range p.observers {
		o.close()
	}
}

func (p *puncher) connected(n network.Network, c network.Conn) {
	if isRelayed(c) {
		for _, o := range p.observers {
			o.refresh(n, relayOf(c)) // so that the address is there when the punch begins
		}
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failed.remove(c.RemotePeer())
}

// FilterLocal implements holepunch.AddrFilter.
func (p *puncher) FilterLocal(to peer.ID, _ []ma.Multiaddr) []ma.Multiaddr {
	var seen []ma.Multiaddr
	if conns := slices.DeleteFunc(p.host.Network().ConnsToPeer(to), func(c network.Conn) bool { return !isRelayed(c) }); len(conns) > 0 {
		c, wait := conns[len(conns)-1], observeWait
		if c.Stat().Direction == network.DirOutbound {
			wait = 0 // the other peer is timing this answer
		}
		overQUIC := func(c network.Conn) bool { return maddr.IsPlainQUIC(c.RemoteMultiaddr()) }
		overTCP := func(c network.Conn) bool { return maddr.IsPlainTCP(c.RemoteMultiaddr()) }
		toRelay := directConns(p.host.Network(), relayOf(c))
		if slices.ContainsFunc(toRelay, overTCP) && !slices.ContainsFunc(toRelay, overQUIC) {
			wait = 0 // UDP is probably blocked, and a late punch would queue behind relayed blocks
		}
		deadline := time.Now().Add(wait)
		for _, o := range p.observers {
			seen = append(seen, o.await(p.host.Network(), relayOf(c), time.Until(deadline))...)
		}
	}
	direct := slices.DeleteFunc(slices.Concat(p.public(), seen), maddr.IsRelayed)
	return maddr.WithoutTwins(p.hidden.Omit(p.neighbours.FilterLocal(to, ma.Unique(direct))))
}

// FilterRemote implements holepunch.AddrFilter. A punch dials all addresses at once, whatever their rank.
func (p *puncher) FilterRemote(from peer.ID, theirs []ma.Multiaddr) []ma.Multiaddr {
	return maddr.WithoutTwins(p.neighbours.FilterRemote(from, theirs))
}

// Trace implements holepunch.EventTracer.
func (p *puncher) Trace(e *holepunch.Event) {
	end, ended := e.Evt.(*holepunch.EndHolePunchEvt)
	if e.Type != holepunch.ProtocolErrorEvtT && (!ended || end.Success) {
		return
	}
	// Without a relayed connection the punch was cut short, or another dial has succeeded.
	cutShort := !ended && len(p.host.Network().ConnsToPeer(e.Remote)) == 0
	if cutShort || len(directConns(p.host.Network(), e.Remote)) > 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failed.add(e.Remote, failedMax)
}

// PunchFailed reports whether a hole punch with a peer has failed, and no direct connection has followed.
// Both peers learn of a failure, as a rule after punchTime; two further attempts follow.
func (r *Relays) PunchFailed(p peer.ID) bool {
	if r.punch == nil {
		return false
	}
	r.punch.mu.Lock()
	defer r.punch.mu.Unlock()
	return r.punch.failed.use(p)
}

// quickDialHost is the host of the hole punching service. Before a punch the service dials the peer's advertised
// addresses, which behind NAT are mere observations, and would wait punchTime for that to fail.
type quickDialHost struct{ Host }

// Connect implements host.Host. A punch that has got through may finish its handshake after punchTime.
func (h quickDialHost) Connect(ctx context.Context, p peer.AddrInfo) error {
	if punching, _, _ := network.GetSimultaneousConnect(ctx); punching {
		ctx, cancel := redial.Overtime(ctx, punchTime, func() bool { return redial.Promising(h, p.ID) })
		defer cancel()
		return netpath.Err(ctx, h.Host.Connect(ctx, p))
	}
	result := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), punchTime)
		defer cancel()
		result <- h.Host.Connect(ctx, p)
	}()
	select {
	case err := <-result:
		return err
	case <-time.After(reversalTime):
		return errPunchFirst
	}
}
