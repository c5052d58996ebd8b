package daemon

import (
	"net"
	"net/http"

	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/base/openfiles"
)

// raiseLimit is the remedy for a setting that the limit of open files does not allow.
const raiseLimit = "raise it with ulimit -n, or LimitNOFILE in a systemd unit"

// addEndpoint has Run serve a listener within the budget of HTTP clients. Only the control socket stays outside it.
func (d *Daemon) addEndpoint(s *http.Server, l net.Listener) {
	d.endpoints = append(d.endpoints, Endpoint{s, d.clients.Limit(s, l)})
}

// gatewayConcurrency returns how many requests the gateway runs at once. They get at most three quarters of the
// connections, so that further clients are told to try again instead of hanging.
func (d *Daemon) gatewayConcurrency() int {
	wanted, most := d.config.GatewayRequests(), max(1, d.clients.Size()/4*3)
	if wanted == 0 {
		return min(gateway.ConcurrencyDefault, most)
	}
	if wanted > most {
		d.log.Warn("gateway_concurrency is lowered to fit the budget of HTTP connections, which follows the limit of open files; "+raiseLimit,
			"wanted", wanted, "has", most, "limit", openfiles.Limit())
	}
	return min(wanted, most)
}

// checkWatermarks warns if TCP connections would be refused before any is trimmed.
func (d *Daemon) checkWatermarks(high int) {
	if high > openfiles.Peers() {
		d.log.Warn("connections_high exceeds the TCP connections that the limit of open files allows; "+raiseLimit,
			"wanted", high, "has", openfiles.Peers(), "limit", openfiles.Limit())
	}
}
