package main

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/control"
)

// routeFlags are the flags that widen where a ticket works.
type routeFlags struct {
	internet bool
	control.RouteOptions
}

// register adds the flags of a command that issues tickets.
func (r *routeFlags) register(f *pflag.FlagSet) {
	f.BoolVar(&r.internet, "internet", false, "meet the receivers through the public IPFS network, which reaches most homes")
	f.StringArrayVar(&r.Via, "via", nil, "be reached through the relay at this `address`, as p2pnode id prints it there; may be repeated")
	r.registerPortMapping(f)
}

// registerPortMapping adds the one flag that helps a receiver too.
func (r *routeFlags) registerPortMapping(f *pflag.FlagSet) {
	f.BoolVar(&r.PortMapping, "port-mapping", false, "ask the router for a port, by UPnP or NAT-PMP")
}

// apply has the node use the relays and the port mapping of the flags. It comes before a ticket is issued or opened.
func (r *routeFlags) apply(ctx context.Context, b *backend) error {
	if len(r.Via) == 0 && !r.PortMapping {
		return nil
	}
	return b.AddRoutes(ctx, r.RouteOptions)
}

// noteRoute says where a ticket works, and which flag would widen that.
func (a *app) noteRoute(route control.Route, _ *routeFlags) {
	if route.Works != "" {
		a.note("the ticket works: %s", route.Works)
	}
}
