package daemon

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/routingapi"
	"github.com/p2pnode/p2pnode/gateway"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/base/logs"
	"github.com/p2pnode/p2pnode/internal/base/tracing"
	"github.com/p2pnode/p2pnode/internal/net/connlimit"
	"github.com/p2pnode/p2pnode/internal/net/provideraddr"
	"github.com/p2pnode/p2pnode/node"
)

const (
	// gatewayPauseMax lets a paused video resume. Left unset, it would shrink to the retrieval timeout.
	gatewayPauseMax = 12 * time.Hour
	// searchTime is the default retrieval timeout, within which the node gives up a futile search by itself.
	searchTime = 30 * time.Second
	// searchPause separates the searches for one block, since each may cost a DHT lookup.
	searchPause = 5 * time.Second
)

// OpenGateway opens a gateway with the default settings.
func OpenGateway(n *node.Node, addr string, log *slog.Logger) (Endpoint, error) {
	l, err := gateway.Listen(addr)
	if err != nil {
		return Endpoint{}, err
	}
	f, err := newGateway(n, l, gateway.Options{Logger: log, LocalhostInPlace: true})
	if err == nil {
		f.Listener = connlimit.New(0).Limit(f.Server, f.Listener)
	}
	return f, err
}

// newGateway serves a node's public view. No sign of a request tells the owner from a web page in her browser, or from
// the client of her proxy.
func newGateway(n *node.Node, l net.Listener, o gateway.Options) (Endpoint, error) {
	public := n.Public()
	o.Names = public
	o.Denylist = public
	o.Lend = public.Lend
	o.LocalNetwork = !l.Addr().(*net.TCPAddr).IP.IsLoopback()

	source := func(ctx context.Context) block.Getter { return session{public.Session(ctx), o.RetrievalTimeout} }
	h, err := gateway.New(source, public.Local(), o)
	if err != nil {
		return Endpoint{}, errors.Join(err, l.Close())
	}
	return Endpoint{gateway.Server(h), gateway.WrapListener(l)}, nil
}

// privateHandler serves one root of a view of the node to the clients that know its address.
func (d *Daemon) privateHandler(n *node.Node, root gateway.Root) (http.Handler, error) {
	o := gateway.Options{
		Denylist: n, Lend: n.Lend, Logger: d.log,
		RetrievalTimeout: d.config.RetrievalTimeout(), PauseMax: gatewayPauseMax,
	}
	source := func(ctx context.Context) block.Getter { return session{n.Session(ctx), o.RetrievalTimeout} }
	return gateway.NewPrivate(root, source, n.Local(), o)
}

// openGateway opens the gateway that the configuration describes.
func (d *Daemon) openGateway() error {
	l, err := d.listenGateway()
	if err != nil {
		return err
	}

	domains := d.config.GatewaySubdomains
	f, err := newGateway(d.node, l, d.withPolicy(gateway.Options{
		Hosts:     domains,
		PathHosts: d.config.GatewayHosts,
		Sites:     d.config.GatewaySites,
		Logger:    d.log,
		// An operator who has set domains expects the redirects that the specification of subdomain gateways asks for,
		// on localhost as well.
		LocalhostInPlace: len(domains) == 0,
	}))
	if err != nil {
		return err
	}

	f.Server.Handler = tracing.Gateway(d.traces.Provider(), logs.Refusals(d.log, "gateway", f.Server.Handler))
	if d.metrics != nil {
		f.Server.Handler = d.metrics.Gateway(f.Server.Handler)
	}
	d.addEndpoint(f.Server, f.Listener)

	// Browsers get the name localhost where it reaches the gateway, because an IP address has no subdomains.
	d.gatewayURL = "http://" + l.Addr().String()
	d.browseURL = d.gatewayURL
	if other, ok := localhost(l.Addr().(*net.TCPAddr)); ok {
		_, port, _ := net.SplitHostPort(l.Addr().String()) // it has one
		d.browseURL = "http://localhost:" + port
		if other != nil {
			d.addEndpoint(f.Server, gateway.WrapListener(other))
		}
	}
	return nil
}

// withPolicy adds the settings that limit the gateway's content, its waits and its concurrency.
func (d *Daemon) withPolicy(o gateway.Options) gateway.Options {
	o.Trustless = d.config.GatewayTrustless
	o.TrustlessHosts = d.config.GatewayTrustlessHosts
	o.RetrievalTimeout = d.config.RetrievalTimeout()
	o.PauseMax = gatewayPauseMax
	o.ConcurrencyMax = d.gatewayConcurrency()
	switch d.config.GatewayMode {
	case config.GatewayNoFetch:
		o.NoFetch = true
	case config.GatewayPinned:
		o.Serves = d.node.IsPublished
	}
	if d.config.GatewayRouting {
		rules := provideraddr.Rules{Subnets: d.config.Subnets()}
		o.Routing = routingapi.New(d.node, rules.Permits)
	}
	return o
}

// listenGateway listens on the configured address. If the port is taken, it fails with gateway_fixed_port, and
// otherwise takes the next free one, with a warning if the user chose the port.
func (d *Daemon) listenGateway() (net.Listener, error) {
	addr := d.config.Gateway
	if d.config.GatewayFixedPort {
		l, err := gateway.ListenFixed(addr)
		if err != nil {
			return nil, settingError("stop the program that uses the port, or choose another with --gateway HOST:PORT", "open the gateway: %v", err)
		}
		return l, nil
	}

	l, err := gateway.Listen(addr)
	if err != nil {
		return nil, err
	}
	_, port, _ := net.SplitHostPort(addr) // it was checked
	if got := strconv.Itoa(l.Addr().(*net.TCPAddr).Port); d.config.IsSet("gateway") && port != "0" && got != port {
		d.log.Warn("gateway port is taken, using the next free one; set gateway_fixed_port to fail instead", "wanted", addr, "has", l.Addr())
	}
	return l, nil
}

// localhost reports whether browsers reach a gateway at addr under the name localhost. They try ::1 first, so for
// 127.0.0.1 it also returns a listener on the same port of ::1, if the machine has that address.
func localhost(addr *net.TCPAddr) (other net.Listener, ok bool) {
	if addr.IP.IsUnspecified() {
		return nil, true
	}
	if !addr.IP.Equal(net.IPv4(127, 0, 0, 1)) {
		return nil, false
	}
	here := net.JoinHostPort("::1", strconv.Itoa(addr.Port))
	other, err := net.Listen("tcp6", here)
	if err == nil {
		return other, true
	}
	return nil, !errno.Is(err, errno.AddrInUse) // or browsers would reach another program
}

// session is a fetch for the gateway that can report its phase.
type session struct {
	*node.Session
	timeout time.Duration // for a retrieval
}

// Get repeats a futile search if the timeout is above searchTime, which would otherwise not make a request wait longer.
func (s session) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	if s.timeout <= searchTime {
		return s.Session.Get(ctx, c)
	}

	// The gateway's own timer rests while a client pauses, so it would not end the searches for blocks that lie ahead.
	deadline := time.Now().Add(s.timeout)
	for {
		b, err := s.Session.Get(ctx, c)
		if !errors.Is(err, block.ErrNotFound) || time.Now().After(deadline) {
			return b, err
		}
		if !backoff.Sleep(ctx, searchPause) {
			return b, err
		}
	}
}

// Phase returns the fetch's phase, for the gateway's error pages.
func (s session) Phase() string {
	phase := s.Progress().Phase
	if phase == "idle" && s.timeout > searchTime { // between two searches
		return "searching"
	}
	return phase
}

// Received returns the bytes that have arrived, by which the gateway tells a slow line from a stall.
func (s session) Received() (finished, unfinished int64) {
	p := s.Progress()
	return p.Bytes, p.Arriving
}
