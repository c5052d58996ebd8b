package portmap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"time"

	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"
)

// missesMax is how many renewals in a row may fail before a mapping counts as lost. A single failure must not
// withdraw the address, or move it to another protocol and port.
const missesMax = 1

// Mapping is a gateway's grant for one port.
type Mapping struct {
	External  uint16
	permanent bool   // it has no lease
	borrowed  bool   // the router's owner has made it, so it is never removed
	local     string // the address that it leads to, for UPnP

	// Set by the session.
	gateway Gateway
	ip      netip.Addr // on the outside
	granted time.Time
	misses  int
}

// live reports whether the mapping was granted less than a lease ago.
func (m Mapping) live() bool { return time.Since(m.granted) < lease }

func (m Mapping) works() bool { return m.gateway != nil && m.misses <= missesMax }

// session holds the last mapping of each port. A lost one stays, since tickets name its external port.
type session map[Port]Mapping

func (s session) lacking(ports []Port) []Port {
	return slices.DeleteFunc(slices.Clone(ports), func(p Port) bool { return s[p].works() })
}

// renew asks the gateway of each working mapping again.
func (s session) renew(ctx context.Context, ports []Port) {
	ctx, cancel := context.WithTimeout(ctx, roundTime)
	defer cancel()
	at := make(map[Gateway][]Port)
	for _, p := range ports {
		if m := s[p]; m.works() {
			m.misses++ // until it is granted
			s[p], at[m.gateway] = m, append(at[m.gateway], p)
		}
	}
	for g, ports := range at {
		_ = s.ask(ctx, g, ports) // the search for a lost mapping gives the reason
	}
}

// search tries one gateway after the other until all ports are mapped. The error is that of the first one that is online.
func (s session) search(ctx context.Context, discover func(context.Context) iter.Seq[Gateway], ports []Port) (err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTime)
	defer cancel()
	for g := range discover(ctx) {
		refusal := s.ask(ctx, g, s.lacking(ports))
		if refusal == nil {
			return nil
		}
		if err == nil || errors.Is(err, errOffline) {
			err = refusal
		}
	}
	return cmp.Or(err, ErrNoGateway)
}

// ask maps ports at one gateway. The address comes first, so that no mapping is made that cannot be used.
func (s session) ask(ctx context.Context, g Gateway, ports []Port) error {
	ip, err := g.External(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("%w: %w", errOffline, err)
	case !ip.Is4() || ip.IsUnspecified():
		return errOffline
	case !manet.IsPublicAddr(ma.StringCast("/ip4/" + ip.String())):
		return fmt.Errorf("%w: its external address is %s", ErrDoubleNAT, ip)
	}
	for _, p := range ports {
		last := s[p]
		last.External = cmp.Or(last.External, p.Number)
		m, refusal := g.Map(ctx, p, last)
		if refusal != nil {
			err = fmt.Errorf("map %s port %d on the router: %w", p.Protocol, p.Number, refusal)
			continue
		}
		m.gateway, m.ip, m.granted = g, ip, time.Now().Round(0) // by the wall clock: a lease runs on while this machine sleeps
		s[p] = m
	}
	return err
}

// remove deletes the mappings that may still exist, also after failed renewals.
func (s session) remove(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, removeTime)
	defer cancel()
	for p, m := range s {
		if (m.live() || m.permanent) && !m.borrowed && ctx.Err() == nil {
			_ = m.gateway.Unmap(ctx, p, m.External) // else the lease ends it
		}
	}
}
