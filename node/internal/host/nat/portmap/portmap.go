// Package portmap requests port mappings from a NAT router, by UPnP IGD or NAT-PMP, and renews their leases.
//
// It replaces libp2p's NAT manager, which cannot be started later, gives no reason for a failure,
// and never finds a NAT-PMP gateway on Linux. It does not support PCP or IPv6.
//
// Invariant: nothing is sent before Start, and only public addresses are reported.
package portmap

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Reasons for the lack of a mapping.
var (
	ErrNoGateway = errors.New("the router answers neither UPnP nor NAT-PMP")
	ErrDoubleNAT = errors.New("the router is itself behind NAT (double NAT or CGNAT)")
	errNoPort    = errors.New("the node listens on no IPv4 port that the router can reach")
	errOffline   = errors.New("the router reports no public IPv4 address")
	errClosed    = errors.New("the node is closed")
)

const (
	// lease is how long a mapping outlives a process that was killed.
	lease = 2 * time.Minute
	// renewEvery is short, because a gateway that reboots forgets its mappings without notice.
	renewEvery = 10 * time.Second
	// After a failure the gateway is searched again after a tenth of the time since the last success, within these bounds.
	retryShare = 10
	retryMin   = 5 * time.Second
	retryMax   = 5 * time.Minute
	// roundTime bounds one search with its mappings, or one renewal of all.
	roundTime = 10 * time.Second
	// removeTime is how long the removal of mappings may delay an exit.
	removeTime = 2 * time.Second
)

// Port is a port of this machine.
type Port struct {
	Protocol string // "tcp" or "udp"
	Number   uint16
}

// Gateway is a router that maps ports, by one protocol. Its values are comparable.
type Gateway interface {
	// External returns its address on the outside.
	External(ctx context.Context) (netip.Addr, error)
	// Map makes or renews a mapping, at the external port of the last one if possible.
	Map(ctx context.Context, p Port, last Mapping) (Mapping, error)
	// Unmap removes a mapping.
	Unmap(ctx context.Context, p Port, external uint16) error
}

// Mapper keeps the mappings of one host. It implements libp2p's basichost.NATManager.
type Mapper struct {
	listening func() []ma.Multiaddr
	discover  func(context.Context) iter.Seq[Gateway]
	changed   func()
	again     chan struct{} // asks for a round now
	paused    atomic.Bool
	running   sync.WaitGroup

	mu      sync.Mutex
	stop    context.CancelFunc // nil before Start
	closed  bool
	mapped  map[Port]Mapping
	waiting []chan error // for the result of a round
}

// New returns an idle Mapper for the addresses that listening returns. It calls changed after each round of requests.
func New(listening func() []ma.Multiaddr, discover func(context.Context) iter.Seq[Gateway], changed func()) *Mapper {
	return &Mapper{listening: listening, discover: discover, changed: changed, again: make(chan struct{}, 1)}
}

// Start maps the ports now, and keeps them mapped until Close.
func (m *Mapper) Start() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.stop == nil && !m.closed {
		ctx, stop := context.WithCancel(context.Background())
		m.stop = stop
		m.running.Go(func() { m.run(ctx) })
		return
	}
	notify.Send(m.again)
}

// SetPaused stops or resumes the rounds of requests. The leases may expire meanwhile.
func (m *Mapper) SetPaused(paused bool) {
	m.paused.Store(paused)
	if !paused {
		notify.Send(m.again)
	}
}

// Started reports whether Start has been called.
func (m *Mapper) Started() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.stop != nil
}

// Await returns the mapped addresses. If there are none it calls Start, and waits for them or for the reason.
func (m *Mapper) Await(ctx context.Context) ([]ma.Multiaddr, error) {
	result := make(chan error, 1)
	m.mu.Lock()
	switch {
	case m.closed:
		result <- errClosed
	case len(m.mapped) > 0:
		result <- nil
	default:
		m.waiting = append(m.waiting, result)
	}
	m.mu.Unlock()
	if len(result) == 0 {
		m.Start()
	}
	select {
	case err := <-result:
		return m.Addrs(), err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Close removes the mappings.
func (m *Mapper) Close() error {
	m.mu.Lock()
	m.closed = true
	if m.stop != nil {
		m.stop()
	}
	m.mu.Unlock()
	m.running.Wait()
	m.report(nil, errClosed)
	return nil
}

// Addrs returns the mapped addresses.
func (m *Mapper) Addrs() (addrs []ma.Multiaddr) {
	if !m.HasDiscoveredNAT() {
		return nil
	}
	for _, a := range m.listening() {
		if mapped := m.GetMapping(a); mapped != nil {
			addrs = append(addrs, mapped)
		}
	}
	return ma.Unique(addrs)
}

// HasDiscoveredNAT reports whether a port is mapped.
func (m *Mapper) HasDiscoveredNAT() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.mapped) > 0
}

// Permanent reports whether the router has granted a mapping only without a lease, so that it outlives a killed process.
func (m *Mapper) Permanent() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(m.mapped)), func(at Mapping) bool { return at.permanent })
}

// GetMapping returns the mapped address of a listen address, or nil.
func (m *Mapper) GetMapping(a ma.Multiaddr) ma.Multiaddr {
	p, ok := portOf(a)
	m.mu.Lock()
	at, mapped := m.mapped[p]
	m.mu.Unlock()
	if !ok || !mapped {
		return nil
	}
	return ma.StringCast(fmt.Sprintf("/ip4/%s/%s/%d", at.ip, p.Protocol, at.External)).Encapsulate(a[2:])
}

// portOf returns the port of a listen address, if a gateway can forward to it.
func portOf(a ma.Multiaddr) (Port, bool) {
	if len(a) < 2 || a[0].Code() != ma.P_IP4 || manet.IsIPLoopback(a) {
		return Port{}, false
	}
	if a[1].Code() != ma.P_TCP && a[1].Code() != ma.P_UDP {
		return Port{}, false
	}
	number, err := strconv.ParseUint(a[1].Value(), 10, 16)
	return Port{a[1].Protocol().Name, uint16(number)}, err == nil
}

func (m *Mapper) report(mapped map[Port]Mapping, err error) {
	m.mu.Lock()
	waiting := m.waiting
	m.mapped, m.waiting = mapped, nil
	m.mu.Unlock()
	m.changed()
	for _, result := range waiting {
		result <- err
	}
}

// run keeps the ports mapped until ctx ends, and then removes the mappings. Each round renews them, searches for a
// gateway if some are lacking, and reports the result.
func (m *Mapper) run(ctx context.Context) {
	s := make(session)
	defer s.remove(context.WithoutCancel(ctx))

	// complete is when all ports were last mapped. The longer ago that is, the rarer the searches become.
	var searchAt time.Time // for the ports that lack a mapping
	for complete := time.Now(); ; {
		for m.paused.Load() {
			if !notify.Wait(ctx, m.again) {
				return
			}
		}

		ports, err, pause := m.ports(), errNoPort, renewEvery
		s.renew(ctx, ports)
		lacking := len(s.lacking(ports))
		if lacking > 0 && ctx.Err() == nil && (lacking == len(ports) || !time.Now().Before(searchAt)) {
			err = s.search(ctx, m.discover, ports)
			searchAt = time.Now().Add(min(max(time.Since(complete)/retryShare, retryMin), retryMax))
		}
		if ctx.Err() != nil {
			return
		}

		// One working mapping counts as success. Without any, the next round waits for the next search.
		mapped := maps.Clone(s)
		maps.DeleteFunc(mapped, func(p Port, at Mapping) bool { return !at.works() || !slices.Contains(ports, p) })
		if len(mapped) == len(ports) {
			complete = time.Now()
		}
		if len(mapped) > 0 {
			err = nil
		} else {
			pause = max(time.Until(searchAt), retryMin)
		}
		m.report(mapped, err)

		select {
		case <-ctx.Done():
			return
		case <-m.again:
			searchAt = time.Time{}
		case <-time.After(pause):
		}
	}
}

func (m *Mapper) ports() []Port {
	set := make(map[Port]bool)
	for _, a := range m.listening() {
		if p, ok := portOf(a); ok {
			set[p] = true
		}
	}
	return slices.Collect(maps.Keys(set))
}
