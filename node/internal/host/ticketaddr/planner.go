package ticketaddr

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

// Relays is the part of nat.Relays that routes come from.
type Relays interface {
	State() nat.State
	Local() []ma.Multiaddr
	Via(context.Context, peer.AddrInfo) error
	MapPorts(context.Context) ([]ma.Multiaddr, error)
	Mapped() (addrs []ma.Multiaddr, on bool)
}

// Options configure a Planner. Host, Relays, Addrs and DefaultIPs are required.
type Options struct {
	Host   host.Host
	Relays Relays
	// Addrs returns the addresses that an internet ticket, or an ordinary one, may name.
	Addrs func(internet bool) []ma.Multiaddr
	// DefaultIPs is ticket.DefaultIPs.
	DefaultIPs func() []net.IP
	// Announce are the addresses at which the operator says that the host is reached.
	Announce []string
	// Bootstrap are the peers that the host joins by.
	Bootstrap []peer.AddrInfo
	// Public means that the host is in the public IPFS network, whose bootstrappers are built in.
	Public bool
}

// Planner finds the addresses for a host's tickets. Its methods are safe for concurrent use.
type Planner struct {
	o     Options
	began time.Time

	mu       sync.Mutex
	unmapped error         // the result of the last port mapping
	asked    time.Time     // when that came
	spent    time.Duration // by Add since the last wait, which is that much shorter
	gaveUp   time.Time     // when a wait for the public network last ended without a relay
}

// NewPlanner returns a Planner for a host that starts now.
func NewPlanner(o Options) *Planner { return &Planner{o: o, began: time.Now()} }

// addTime is how long a named relay or the router gets to answer. A relay that has answered gets as long as its path needs.
const addTime = 10 * time.Second

// Add makes a reservation with each relay, and starts port mapping if asked. A router that maps no port is no error,
// since other routes may do: Judge reports it.
func (p *Planner) Add(ctx context.Context, relays []peer.AddrInfo, portMapping bool) error {
	start := time.Now()
	limited, cancel := context.WithTimeout(ctx, addTime)
	defer cancel()
	errs := make([]error, len(relays))
	var all sync.WaitGroup
	for i, relay := range relays {
		all.Go(func() { errs[i] = p.via(ctx, relay) })
	}
	if portMapping {
		p.mapPorts(limited)
	}
	all.Wait()
	p.mu.Lock()
	p.spent = time.Since(start)
	p.mu.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	return errors.Join(errs...)
}

func (p *Planner) via(ctx context.Context, relay peer.AddrInfo) error {
	began := time.Now()
	ctx, cancel := redial.Within(ctx, p.o.Host, relay.ID, addTime)
	defer cancel()

	err := p.o.Relays.Via(ctx, relay)
	isDialError := errors.As(err, new(*swarm.DialError))
	switch {
	case err == nil:
		return nil
	case errors.Is(err, nat.ErrRefused):
		return fmt.Errorf("%w: it is in another network, or its operator must run p2pnode relay allow %s", err, p.o.Host.ID())
	case errors.Is(err, nat.ErrNoRelay):
		return fmt.Errorf("%w: run p2pnode daemon --relay on that machine", err)
	case errors.Is(err, nat.ErrOff):
		return fmt.Errorf("%w: run p2pnode config set nat_traversal true and restart the node", err)
	case ctx.Err() != nil, !isDialError && errors.Is(err, context.DeadlineExceeded):
		waited := time.Since(began).Round(time.Second)
		return fmt.Errorf("reserve at relay %s: no response within %s; check that it is running, and its address with p2pnode id there", relay.ID, waited)
	case isDialError:
		return fmt.Errorf("reserve at relay %s: the relay %s; check its address with p2pnode id there", relay.ID, dialerr.Of(err).Words())
	}
	return err
}

func (p *Planner) mapPorts(ctx context.Context) {
	_, err := p.o.Relays.MapPorts(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.unmapped, p.asked = err, time.Now()
}

// Learn keeps all addresses of a ticket's relays, so that they are dialled together and not one after the other.
func (p *Planner) Learn(issuer peer.AddrInfo) {
	for _, relay := range ticket.RelaysOf(issuer.Addrs) {
		if relay.ID != p.o.Host.ID() {
			p.o.Host.Peerstore().AddAddrs(relay.ID, relay.Addrs, peerstore.AddressTTL)
		}
	}
}

// facts collects the addresses and relays through which outsiders can reach the host now. The planner uses them to
// choose a ticket's addresses, and to judge from where the ticket works.
func (p *Planner) facts() (f facts) {
	f.mapped, _ = p.o.Relays.Mapped()
	s := p.o.Relays.State()
	f.carriers = slices.DeleteFunc(slices.Clone(s.Relays), func(r peer.ID) bool { return slices.Contains(s.Limited, r) })
	var refuted []ma.Multiaddr
	if h, ok := p.o.Host.(interface {
		ConfirmedAddrs() (reachable, unreachable, unknown []ma.Multiaddr)
	}); ok {
		confirmed, unreachable, _ := h.ConfirmedAddrs()
		f.open, refuted = slices.Clone(confirmed), unreachable
	}
	own, _ := p.o.Host.Network().InterfaceListenAddresses() // none is open if they are unknown
	for _, a := range own {
		if manet.IsPublicAddr(a) && !isIP6(a) && !slices.ContainsFunc(refuted, a.Equal) {
			f.open = append(f.open, a)
		}
	}
	for _, text := range p.o.Announce {
		if a, err := ma.NewMultiaddr(text); err == nil { // the host has refused the others
			f.open = append(f.open, a)
		}
	}
	return f
}

// Addrs returns the addresses that a ticket would name now.
func (p *Planner) Addrs(internet bool) []ma.Multiaddr {
	f, addrs := p.facts(), p.o.Addrs(internet)
	if len(f.mapped) > 0 { // few routers let a neighbour in by the mapped port
		addrs = ma.Unique(slices.Concat(addrs, p.o.Relays.Local()))
	}
	return ticket.Choose(addrs, ticket.Preference{
		Open:    slices.Concat(f.mapped, f.open),
		Relays:  p.o.Relays.State().Relays,
		Default: p.o.DefaultIPs(),
		Local:   ticket.LocalIPs(),
	})
}

// Judge says from where the addresses of one of this host's tickets work. public says that the ticket was meant to
// name relays of the public network.
func (p *Planner) Judge(addrs []ma.Multiaddr, public bool) Route {
	f := p.facts()
	r := f.judge(addrs)
	var missing []string
	p.mu.Lock()
	if p.unmapped != nil && len(f.mapped) == 0 && r.By != ticket.ByPublicAddress {
		missing = append(missing, "port mapping failed: "+p.unmapped.Error())
	}
	p.mu.Unlock()
	if p.o.Relays.State().Permanent {
		missing = append(missing, nat.NoLease)
	}
	if public && r.Works != ticket.Anywhere && r.Works != ticket.MostHomes {
		why := "none granted a reservation in time"
		if !p.o.Relays.State().Used {
			why = nat.ErrOff.Error()
		} else if len(p.o.DefaultIPs()) == 0 {
			why = "this machine has no route to the internet"
		}
		missing = append(missing, "the ticket has no public relay: "+why)
	}
	r.Missing = strings.Join(missing, "; ")
	return r
}
