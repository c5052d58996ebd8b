package portmap

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	natpmp "github.com/jackpal/go-nat-pmp"
)

// pmpTime bounds one NAT-PMP request, which the library cannot cancel. It allows for three tries.
const pmpTime = time.Second

// pmp is a gateway that speaks NAT-PMP (RFC 6886).
type pmp struct{ client *natpmp.Client }

// findPMP returns the router if it speaks NAT-PMP, else nil.
func findPMP(ctx context.Context, router net.IP) Gateway {
	if router == nil { // a point-to-point link
		return nil
	}
	g := pmp{natpmp.NewClientWithTimeout(router, pmpTime)}
	if _, err := g.External(ctx); err != nil {
		return nil
	}
	return g
}

// External implements Gateway.
func (g pmp) External(context.Context) (netip.Addr, error) {
	answer, err := g.client.GetExternalAddress()
	if err != nil {
		return netip.Addr{}, err
	}
	return netip.AddrFrom4(answer.ExternalIPAddress), nil
}

// Map implements Gateway.
func (g pmp) Map(ctx context.Context, p Port, last Mapping) (Mapping, error) {
	if err := ctx.Err(); err != nil {
		return Mapping{}, err
	}
	answer, err := g.client.AddPortMappingWithDuration(p.Protocol, int(p.Number), int(last.External), lease)
	if err != nil {
		return Mapping{}, err
	}
	if answer.MappedExternalPort == 0 || answer.PortMappingLifetimeInSeconds == 0 {
		return Mapping{}, errors.New("the NAT-PMP response has no external port or no lifetime")
	}
	return Mapping{External: answer.MappedExternalPort}, nil
}

// Unmap implements Gateway.
func (g pmp) Unmap(_ context.Context, p Port, _ uint16) error {
	_, err := g.client.AddPortMapping(p.Protocol, int(p.Number), 0, 0)
	return err
}
