package portmap

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"sync"
	"time"
)

const (
	ssdpGroup = "239.255.255.250:1900"
	// ssdpWait is how long a device may delay its answer. A later one still counts during the next query.
	ssdpWait = time.Second
	// devicesMax is how many answers may wait, and how many devices one search tries.
	devicesMax   = 32
	devicePrefix = "urn:schemas-upnp-org:device:"
	anyDevice    = "upnp:rootdevice"
)

// search finds UPnP gateways by SSDP. goupnp's own search fetches descriptions through the environment's proxy.
type search struct {
	from          []net.IP
	router, group netip.AddrPort // some routers hear only the group, and some networks drop multicast
	wait          time.Duration  // for each query
}

// run yields gateways until yield returns false.
func (s search) run(ctx context.Context, yield func(Gateway) bool) {
	var readers sync.WaitGroup
	defer readers.Wait()

	// Each local address gets a socket. The sockets are closed before the wait for their readers, which ends those.
	var sockets []*net.UDPConn
	answers := make(chan device, devicesMax)
	for _, ip := range s.from {
		if c, err := net.ListenUDP("udp4", &net.UDPAddr{IP: ip}); err == nil {
			defer c.Close()
			sockets = append(sockets, c)
			readers.Go(func() { readAnswers(c, answers) })
		}
	}

	// A device may answer many queries, but is read only once.
	tried := make(map[device]bool)
	try := func(d device) (more bool) {
		if tried[d] || len(tried) == devicesMax {
			return true
		}
		tried[d] = true
		for _, g := range d.gateways(ctx) {
			if !yield(g) {
				return false
			}
		}
		return true
	}

	// Routers differ in the targets that they answer, and some fail on parallel queries.
	for _, target := range []string{devicePrefix + "InternetGatewayDevice:1", devicePrefix + "WANConnectionDevice:1",
		devicePrefix + "InternetGatewayDevice:2", devicePrefix + "WANConnectionDevice:2", anyDevice} {
		query := fmt.Appendf(nil, "M-SEARCH * HTTP/1.1\r\nHOST: %s\r\nMAN: \"ssdp:discover\"\r\nMX: 1\r\nST: %s\r\n\r\n", ssdpGroup, target)
		for _, c := range sockets {
			for _, to := range []netip.AddrPort{s.router, s.group, s.group} { // Wi-Fi loses multicast packets
				_, _ = c.WriteToUDPAddrPort(query, to) // another way may work
			}
		}
		if !s.collect(ctx, answers, target != anyDevice, try) {
			return
		}
	}
}

// collect tries the router's answers at once. Those of others follow after the wait, if wanted: a failover pair
// answers from another address than that of the route. It reports whether the search goes on.
func (s search) collect(ctx context.Context, answers <-chan device, others bool, try func(device) bool) bool {
	var later []device
	for end := time.After(s.wait); ; {
		select {
		case <-ctx.Done():
			return false
		case d := <-answers:
			if d.ip != s.router.Addr() {
				if others && len(later) < devicesMax {
					later = append(later, d)
				}
			} else if !try(d) {
				return false
			}
		case <-end:
			for _, d := range later {
				if !try(d) {
					return false
				}
			}
			return true
		}
	}
}

// readAnswers reads until the socket is closed.
func readAnswers(c *net.UDPConn, answers chan<- device) {
	for packet := make([]byte, 1<<16); ; {
		n, from, err := c.ReadFromUDPAddrPort(packet)
		if err != nil {
			return
		}
		for _, d := range devicesIn(string(packet[:n]), from.Addr().Unmap()) {
			select {
			case answers <- d:
			default:
			}
		}
	}
}

// devicesIn reads only the location of an answer, as routers get the rest wrong. Its host may be stale too, so the
// sender is asked first, and that host only if it is private.
func devicesIn(answer string, sender netip.Addr) []device {
	for line := range strings.Lines(answer) {
		name, value, _ := strings.Cut(line, ":")
		at, err := url.Parse(strings.TrimSpace(value))
		if err != nil || !strings.EqualFold(name, "location") {
			continue
		}
		list := []device{{sender, at.String()}}
		if ip, err := netip.ParseAddr(at.Hostname()); err == nil && ip != sender && ip.Is4() && ip.IsPrivate() {
			list = append(list, device{ip, at.String()})
		}
		return list
	}
	return nil
}
