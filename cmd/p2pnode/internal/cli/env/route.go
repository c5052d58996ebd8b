package env

import (
	"context"
	"strings"

	"github.com/spf13/pflag"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// RouteFlags are the flags that widen where a ticket works.
type RouteFlags struct {
	Internet bool
	control.RouteOptions
}

// Register adds the flags of a command that issues tickets.
func (r *RouteFlags) Register(f *pflag.FlagSet) {
	f.BoolVar(&r.Internet, "internet", false, "connect to receivers through the public IPFS network, which traverses most home NATs")
	f.StringArrayVar(&r.Via, "via", nil, "accept connections through the relay at this `address` (from p2pnode id on the relay); repeatable")
	r.RegisterPortMapping(f)
}

// RegisterPortMapping adds the one flag that helps a receiver too.
func (r *RouteFlags) RegisterPortMapping(f *pflag.FlagSet) {
	f.BoolVar(&r.PortMapping, "port-mapping", false, "request a port mapping from the router, by UPnP or NAT-PMP")
}

// Apply has the node use the relays and the port mapping of the flags. It comes before a ticket is issued.
func (r *RouteFlags) Apply(ctx context.Context, b *Backend) error {
	if len(r.Via) == 0 && !r.PortMapping {
		return nil
	}
	_, err := b.AddRoutes(ctx, r.RouteOptions)
	return err
}

// MapPort applies the flag of a receiver, which goes on without a port if the router maps none.
func (a *Env) MapPort(ctx context.Context, b *Backend, flags RouteFlags) error {
	if !flags.PortMapping {
		return nil
	}
	r, err := b.AddRoutes(ctx, flags.RouteOptions)
	if r.Missing != "" {
		a.Note("%s", r.Missing)
	}
	return err
}

// NoteRoute says where a ticket works, and which flag would widen that.
func (a *Env) NoteRoute(r control.Route, flags *RouteFlags) {
	if r.Missing != "" {
		a.Note("%s", r.Missing)
	}
	if text := describeRoute(r, flags); text != "" {
		a.Note("%s", text)
	}
}

// describeRoute says where a ticket works. It is empty for an unknown route.
func describeRoute(r control.Route, flags *RouteFlags) string {
	var wider []string
	if !flags.Internet && r.Works != ticket.MostHomes {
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
