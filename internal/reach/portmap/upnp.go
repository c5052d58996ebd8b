package portmap

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/huin/goupnp"
	igd "github.com/huin/goupnp/dcps/internetgateway2"
	"github.com/huin/goupnp/soap"
)

const (
	// conflictInMapping is UPnP's error code for a port that another machine has.
	conflictInMapping = 718
	// upnpTries is how many requests one mapping may take.
	upnpTries = 4
	// dynamicPorts is the first port of the range that no service is assigned to.
	dynamicPorts = 49152
)

// connection is the part that UPnP's three WAN connection services share.
type connection interface {
	GetExternalIPAddressCtx(ctx context.Context) (string, error)
	AddPortMappingCtx(ctx context.Context, remote string, external uint16, protocol string,
		internal uint16, client string, enabled bool, description string, seconds uint32) error
	DeletePortMappingCtx(ctx context.Context, remote string, external uint16, protocol string) error
}

// upnp is a UPnP internet gateway device.
type upnp struct {
	service connection
	local   net.IP // this machine, as the gateway sees it
}

// findUPnP returns a UPnP gateway, the router of the default route if that is one, or nil. The searches
// run in turn, because some routers fail on parallel ones. Each takes two seconds.
func findUPnP(ctx context.Context, router net.IP) Gateway {
	for _, target := range []string{igd.URN_WANConnectionDevice_1, igd.URN_WANConnectionDevice_2, "urn:schemas-upnp-org:device:InternetGatewayDevice:1"} {
		devices, err := goupnp.DiscoverDevicesCtx(ctx, target)
		if err != nil || ctx.Err() != nil {
			return nil
		}
		devices = slices.DeleteFunc(devices, func(d goupnp.MaybeRootDevice) bool { return d.Err != nil })
		if i := slices.IndexFunc(devices, func(d goupnp.MaybeRootDevice) bool { return d.Location.Hostname() == router.String() }); i > 0 {
			devices[0], devices[i] = devices[i], devices[0]
		}
		for _, d := range devices {
			if g := upnpOf(ctx, d.Root, d.LocalAddr); g != nil {
				return g
			}
		}
	}
	return nil
}

// upnpOf returns the WAN connection of a device, or nil. Of several, one that has an address wins.
func upnpOf(ctx context.Context, root *goupnp.RootDevice, local net.IP) (found Gateway) {
	online := false
	root.Device.VisitServices(func(s *goupnp.Service) {
		client, g := goupnp.ServiceClient{SOAPClient: s.NewSOAPClient(), RootDevice: root, Service: s}, upnp{local: local}
		switch s.ServiceType {
		case igd.URN_WANIPConnection_1:
			g.service = &igd.WANIPConnection1{ServiceClient: client}
		case igd.URN_WANIPConnection_2:
			g.service = &igd.WANIPConnection2{ServiceClient: client}
		case igd.URN_WANPPPConnection_1:
			g.service = &igd.WANPPPConnection1{ServiceClient: client}
		}
		if g.service != nil && !online {
			ip, err := g.External(ctx)
			found, online = g, err == nil && !ip.IsUnspecified()
		}
	})
	return found
}

// External implements Gateway.
func (g upnp) External(ctx context.Context) (netip.Addr, error) {
	text, err := g.service.GetExternalIPAddressCtx(ctx)
	if err != nil || text == "" {
		return netip.IPv4Unspecified(), err
	}
	return netip.ParseAddr(text)
}

// Map implements Gateway.
func (g upnp) Map(ctx context.Context, p Port, wish uint16) (_ uint16, err error) {
	seconds := uint32(lease / time.Second)
	for range upnpTries {
		err = g.service.AddPortMappingCtx(ctx, "", wish, strings.ToUpper(p.Protocol), p.Number, g.local.String(), true, "p2pnode", seconds)
		fault, refused := errors.AsType[*soap.SOAPFaultError](err)
		switch {
		case !refused:
			return wish, err
		case fault.Detail.UPnPError.Errorcode == conflictInMapping, seconds == 0:
			wish = uint16(dynamicPorts + rand.N(1<<16-dynamicPorts))
		default: // some gateways grant only permanent mappings, and not all of them say so
			seconds = 0
		}
	}
	return 0, err
}

// Unmap implements Gateway.
func (g upnp) Unmap(ctx context.Context, p Port, external uint16) error {
	return g.service.DeletePortMappingCtx(ctx, "", external, strings.ToUpper(p.Protocol))
}
