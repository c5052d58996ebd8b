package portmap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/huin/goupnp/soap"
)

// UPnP's error codes.
const (
	invalidArgs        = 402 // from some routers in place of onlyPermanent
	conflictInMapping  = 718
	onlyPermanent      = 725
	conflictWithOthers = 729 // with a rule that was not made by UPnP
)

const (
	// sparePorts is how many other external ports are tried if the preferred one is refused.
	sparePorts = 3
	// dynamicPorts is the first port of the range that no service is assigned to.
	dynamicPorts = 49152
	// description marks this program's entries in the router's table.
	description = "p2pnode"
)

// fault is a refusal by a UPnP gateway.
type fault struct {
	code int
	text string
}

func (f fault) Error() string { return fmt.Sprintf("UPnP error %d %.60q", f.code, f.text) }

// codeOf returns the code of a fault, and 0 for any other error.
func codeOf(err error) int {
	f, _ := errors.AsType[fault](err)
	return f.code
}

func isConflict(err error) bool {
	return codeOf(err) == conflictInMapping || codeOf(err) == conflictWithOthers
}

// entryKey and entry are the arguments of UPnP's actions, in the order that routers expect.
type (
	entryKey struct{ NewRemoteHost, NewExternalPort, NewProtocol string }
	entry    struct {
		NewRemoteHost, NewExternalPort, NewProtocol    string
		NewInternalPort, NewInternalClient, NewEnabled string
		NewPortMappingDescription, NewLeaseDuration    string
	}
)

func keyOf(p Port, external uint16) entryKey {
	return entryKey{"", fmt.Sprint(external), strings.ToUpper(p.Protocol)}
}

// upnp is a WAN connection of a UPnP internet gateway device.
type upnp struct {
	client  *soap.SOAPClient
	service string // its URN
	ip      netip.Addr
}

func (g upnp) call(ctx context.Context, action string, in, out any) error {
	err := g.client.PerformActionCtx(ctx, g.service, action, in, out)
	if f, ok := errors.AsType[*soap.SOAPFaultError](err); ok {
		return fault{cmp.Or(f.Detail.UPnPError.Errorcode, -1), f.Detail.UPnPError.ErrorDescription}
	}
	return err
}

// External implements Gateway.
func (g upnp) External(ctx context.Context) (netip.Addr, error) {
	var out struct{ NewExternalIPAddress string }
	err := g.call(ctx, "GetExternalIPAddress", nil, &out)
	ip, _ := netip.ParseAddr(strings.TrimSpace(out.NewExternalIPAddress)) // an unused connection has none
	return ip, err
}

// Map implements Gateway. A live mapping moves only if its port has gone to another machine.
func (g upnp) Map(ctx context.Context, p Port, last Mapping) (m Mapping, err error) {
	// This sends nothing. The machine's address may have changed since the search.
	route, err := net.DialUDP("udp4", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(g.ip, 1)))
	if err != nil {
		return m, err
	}
	defer route.Close()
	local := route.LocalAddr().(*net.UDPAddr).IP.String()
	ports := []uint16{last.External}
	if last.External != p.Number { // some routers allow no other
		ports = append(ports, p.Number)
	}
	for i := range sparePorts { // not random, so that a restart gets the port that tickets name
		ports = append(ports, uint16(dynamicPorts+crc32.ChecksumIEEE(fmt.Append(nil, local, p, i))%(1<<16-dynamicPorts)))
	}
	var first error
	for _, port := range ports {
		m, err = g.claim(ctx, p, Mapping{External: port, local: local}, last)
		keepsPort := last.live() && !isConflict(err)
		if codeOf(err) == 0 || keepsPort {
			return m, err
		}
		first = cmp.Or(first, err)
	}
	return m, first
}

// claim asks for one external port. Some routers refuse to renew an entry, so after a refusal it checks which
// machine the entry leads to.
func (g upnp) claim(ctx context.Context, p Port, m, last Mapping) (Mapping, error) {
	m, refusal := g.add(ctx, p, m, last)
	if codeOf(refusal) == 0 {
		return m, refusal
	}

	// The router has answered with a fault. Read its entry for the port.
	var e entry
	_ = g.call(ctx, "GetSpecificPortMappingEntry", keyOf(p, m.External), &e) // e stays empty on routers that lack it
	held := last.live() && last.External == m.External && !last.borrowed
	leadsHere := e.NewInternalClient == m.local && e.NewInternalPort == fmt.Sprint(p.Number) && e.NewEnabled != "0"
	leftBehind := last.local != m.local && e.NewInternalClient == last.local && e.NewPortMappingDescription == description
	seconds, _ := strconv.Atoi(e.NewLeaseDuration)
	left := time.Duration(seconds) * time.Second // the whole lease on routers that do not count down
	kept := Mapping{External: m.External, local: m.local, permanent: e.NewLeaseDuration == "0"}
	stillPermanent := kept.permanent && last.permanent
	leaseLasts := left > 3*renewEvery && left < lease

	switch {
	case leadsHere && !held && e.NewPortMappingDescription != description:
		// The router's owner has forwarded the port to this machine.
		kept.borrowed, kept.permanent = true, false
		return kept, nil
	case leadsHere && (!isConflict(refusal) || stillPermanent || leaseLasts):
		// The entry works, and replacing it is either unnecessary or unlikely to succeed.
		return kept, nil
	case !isConflict(refusal):
	case leadsHere, leftBehind, held && e.NewInternalClient == "":
		// The entry is this node's, or probably so, and blocks its own renewal. Remove it and ask again.
		_ = g.Unmap(ctx, p, m.External) // the next request shows whether it has worked
		m, refusal = g.add(ctx, p, m, last)
		if leadsHere && isConflict(refusal) {
			return kept, nil
		}
	}
	return m, refusal
}

// add asks for a lease, twice since a busy router fails at random. It settles for a permanent mapping only if the
// router says both times that it grants no other.
func (g upnp) add(ctx context.Context, p Port, m, last Mapping) (Mapping, error) {
	k := keyOf(p, m.External)
	e := entry{"", k.NewExternalPort, k.NewProtocol, fmt.Sprint(p.Number), m.local, "1", description, fmt.Sprint(lease.Seconds())}
	m.permanent = false
	first := g.call(ctx, "AddPortMapping", e, nil)
	if codeOf(first) == 0 {
		return m, first
	}
	err := g.call(ctx, "AddPortMapping", e, nil)
	hasLeases := last.live() && !last.permanent
	code := codeOf(err)
	refusesLease := code == onlyPermanent || (code == invalidArgs && !hasLeases)
	if code == codeOf(first) && refusesLease {
		e.NewLeaseDuration, m.permanent = "0", true
		err = g.call(ctx, "AddPortMapping", e, nil)
	}
	return m, err
}

// Unmap implements Gateway.
func (g upnp) Unmap(ctx context.Context, p Port, external uint16) error {
	return g.call(ctx, "DeletePortMapping", keyOf(p, external), nil)
}
