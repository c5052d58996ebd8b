package kubo

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/kubo/internal/fsrepo"
)

// transport is a way to listen, by its name below Kubo's Swarm.Transports.Network.
type transport string

const (
	overTCP          transport = "TCP"
	overWebSocket    transport = "Websocket"
	overQUIC         transport = "QUIC"
	overWebTransport transport = "WebTransport"
	overWebRTC       transport = "WebRTCDirect"
)

// portPattern matches the port in a multiaddr.
const portPattern = `/(tcp|udp)/\d+`

// transportOf returns the transport of a multiaddr, or "" if this node cannot listen on it.
func transportOf(addr string) transport {
	switch regexp.MustCompile(`^.*?`+portPattern).ReplaceAllString(addr, "$1") {
	case "tcp":
		return overTCP
	case "tcp/ws":
		return overWebSocket
	case "udp/quic-v1":
		return overQUIC
	case "udp/quic-v1/webtransport":
		return overWebTransport
	case "udp/webrtc-direct":
		return overWebRTC
	}
	return ""
}

// isProxied reports whether an address is that of a WebSocket behind a proxy for TLS. Those of AutoTLS are not: only
// Kubo has their certificate.
func isProxied(addr string) bool {
	return regexp.MustCompile(`/(wss|tls(/sni/[^/]+)?/ws)$`).MatchString(addr) && !strings.Contains(addr, ".libp2p.direct/")
}

// addresses keeps the node to the interfaces and transports that Kubo had. With identity it takes Kubo's ports and
// announced addresses too.
func (t *Translation) addresses(c fsrepo.Config, private, identity bool) {
	isOff := func(addr string) bool { // Kubo did not listen there either
		return c.Text("Swarm.Transports.Network."+string(transportOf(addr))) == "false" || (private && strings.Contains(addr, "/udp/"))
	}

	// Sort Kubo's addresses into those to listen on, those to announce, and those that are left to a note.
	swarm, found := c.Lookup("Addresses.Swarm")
	var listen, announce, left []string
	for _, addr := range slices.DeleteFunc(strings.Fields(swarm), isOff) {
		if transportOf(addr) == "" {
			left = append(left, addr)
		} else {
			listen = append(listen, addr)
		}
	}
	for addr := range strings.FieldsSeq(c.Text("Addresses.Announce") + " " + c.Text("Addresses.AppendAnnounce")) {
		usable := transportOf(addr) != "" || isProxied(addr)
		if identity && usable && !isOff(addr) {
			announce = append(announce, addr)
		} else {
			left = append(left, addr)
		}
	}

	if found {
		t.listeners(listen, private, identity)
	}
	t.set("announce", announce...)

	if c.Text("Addresses.Announce") != "" {
		t.note("Kubo announced only Addresses.Announce, but this node also announces the addresses that it detects")
	}
	if len(left) > 0 {
		t.note("not imported from Addresses.Swarm, Addresses.Announce and Addresses.AppendAnnounce: %s", strings.Join(left, " "))
	}
	if found && !identity {
		t.note("not imported without --identity: Identity and the ports of Addresses.Swarm, so peers and browsers need new addresses")
	}
}

// listeners sets listen, unless Kubo's listeners are this node's default ones on other ports.
func (t *Translation) listeners(listen []string, private, identity bool) {
	// The setting browsers stands for both browser transports on each QUIC port. Any other choice is spelled out.
	var implied []string
	for _, addr := range listen {
		if transportOf(addr) == overQUIC {
			implied = append(implied, addr+"/webtransport", strings.TrimSuffix(addr, "/quic-v1")+"/webrtc-direct")
		}
	}
	browsers := !slices.ContainsFunc(implied, func(addr string) bool { return !slices.Contains(listen, addr) })
	if browsers {
		listen = slices.DeleteFunc(listen, func(addr string) bool { return slices.Contains(implied, addr) })
	} else {
		t.set("browsers", "false")
	}

	text := strings.Join(listen, ",")
	if !identity { // free ports, since Kubo may run again
		text = regexp.MustCompile(portPattern).ReplaceAllString(text, "/$1/0")
	}
	usual := []string{"/ip4/0.0.0.0/tcp/0", "/ip6/::/tcp/0"}
	if !private {
		usual = append(usual, "/ip4/0.0.0.0/udp/0/quic-v1", "/ip6/::/udp/0/quic-v1")
	}
	if identity || !slices.Equal(slices.Sorted(strings.SplitSeq(text, ",")), slices.Sorted(slices.Values(usual))) {
		t.set("listen", cmp.Or(text, loopback))
	}
}
