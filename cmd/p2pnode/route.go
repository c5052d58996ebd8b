package main

import (
	"context"
	"strings"

	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// routeFlags are the flags that widen where a ticket works.
type routeFlags struct {
	internet bool
	control.RouteOptions
}

// register adds the flags of a command that issues tickets.
func (r *routeFlags) register(f *pflag.FlagSet) {
	f.BoolVar(&r.internet, "internet", false, "connect to receivers through the public IPFS network, which traverses most home NATs")
	f.StringArrayVar(&r.Via, "via", nil, "accept connections through the relay at this `address` (from p2pnode id on the relay); repeatable")
	r.registerPortMapping(f)
}

// registerPortMapping adds the one flag that helps a receiver too.
func (r *routeFlags) registerPortMapping(f *pflag.FlagSet) {
	f.BoolVar(&r.PortMapping, "port-mapping", false, "request a port mapping from the router, by UPnP or NAT-PMP")
}

// apply has the node use the relays and the port mapping of the flags. It comes before a ticket is issued.
func (r *routeFlags) apply(ctx context.Context, b *backend) error {
	if len(r.Via) == 0 && !r.PortMapping {
		return nil
	}
	_, err := b.AddRoutes(ctx, r.RouteOptions)
	return err
}

// mapPort applies the flag of a receiver, which goes on without a port if the router maps none.
func (a *app) mapPort(ctx context.Context, b *backend, flags routeFlags) error {
	if !flags.PortMapping {
		return nil
	}
	r, err := b.AddRoutes(ctx, flags.RouteOptions)
	if r.Missing != "" {
		a.note("%s", r.Missing)
	}
	return err
}

// noteRoute says where a ticket works, and which flag would widen that.
func (a *app) noteRoute(r control.Route, flags *routeFlags) {
	if r.Missing != "" {
		a.note("%s", r.Missing)
	}
	if text := describeRoute(r, flags); text != "" {
		a.note("%s", text)
	}
}

// describeRoute is empty for the route of an older daemon.
func describeRoute(r control.Route, flags *routeFlags) string {
	var wider []string
	if !flags.internet && r.Works != ticket.MostHomes {
		wider = append(wider, "--internet (works behind most home NATs)")
	}
	if !flags.PortMapping {
		wider = append(wider, "--port-mapping (if the router supports it)")
	}
	advice := "to reach more receivers, use " + strings.Join(append(wider, "--via RELAY (a machine that runs p2pnode daemon --relay)"), " or ")
	switch r.By {
	case ticket.ByPublicAddress:
		return "the ticket works anywhere: this machine has a public address"
	case ticket.ByMappedPort:
		return "the ticket works anywhere: the router has mapped a port"
	case ticket.ByRelay:
		return "the ticket works anywhere, through a relay"
	case ticket.ByLimitedRelay:
		return "the ticket works from most home networks by hole punching, but not behind symmetric NAT (many mobile networks); " + advice
	case ticket.ByOpenIPv6:
		return "the ticket works on the local network, and elsewhere only for receivers that have IPv6; " + advice
	case ticket.ByIPv6:
		return "the ticket works on the local network only, unless the router allows inbound IPv6; " + advice
	case ticket.ByPrivateAddress:
		return "the ticket works on the local network only; " + advice
	case ticket.ByLoopback:
		return "the ticket works on this machine only: no network is up, or the listen setting has only loopback addresses"
	}
	return ""
}
