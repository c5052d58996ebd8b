// Package daemon runs a node with the servers that its settings ask for: the control API, the gateway, Kubo's RPC API,
// metrics, web links and the web UI.
package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/gofrs/flock"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/metrics"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/otlp"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/privateurl"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/version"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/logs"
	"github.com/p2pnode/p2pnode/internal/net/connlimit"
	"github.com/p2pnode/p2pnode/node"
)

// DrainMax is how long running requests may continue after a shutdown has begun.
const DrainMax = 30 * time.Second

// Open opens the node that the configuration describes, and its endpoints. stop ends it.
func Open(ctx context.Context, stop func(), dir string, c *config.Config, log *slog.Logger) (*Daemon, error) {
	d := &Daemon{dir: dir, config: c, log: log, stop: stop}
	if err := d.start(ctx, openTold); err != nil {
		return nil, err
	}
	return d, nil
}

// start opens the node and then the endpoints. If it fails, it closes all that it has opened.
func (d *Daemon) start(ctx context.Context, openNode func(context.Context, node.Options) (*node.Node, error)) error {
	o, err := d.config.NodeOptions(d.dir, d.log)
	if err != nil {
		return err
	}
	d.clients = connlimit.New(0)
	d.checkWatermarks(o.ConnectionsHigh)

	// Metrics and traces come before the node, because its options refer to them.
	d.metrics = newMetrics(d.config, d.dir)
	if d.metrics != nil {
		o.Libp2p = append(o.Libp2p, d.metrics.Host)
	}
	if d.config.Traces != config.Off {
		if d.traces, err = otlp.New(ctx, d.config.Traces, version.Current().Version, d.log); err != nil {
			return err
		}
	}
	o.TracerProvider = d.traces.Provider()

	if d.node, err = openNode(ctx, o); err != nil {
		d.traces.Close()
		return err
	}
	if d.traces != nil {
		d.traces.SetInstance(d.node.ID().String())
	}

	if err := d.open(); err != nil {
		d.traces.Close()
		return errors.Join(cmp.Or(d.ownClash(), err), d.drop(), d.node.Close())
	}
	d.links.resume()
	return nil
}

// Daemon is a node with its endpoints.
type Daemon struct {
	node   *node.Node
	dir    string
	config *config.Config
	log    *slog.Logger
	stop   func() // asks it to end

	standIn *flock.Flock // the stand-in's lock; nil in a regular daemon

	gatewayURL string // for programs
	browseURL  string // the same for browsers
	apiURL     string
	kuboURL    string
	metricsURL string
	webURL     string
	metrics    *metrics.Metrics // nil when off
	traces     *otlp.Exporter   // nil when off
	endpoints  []Endpoint
	clients    *connlimit.Budget // of all HTTP servers
	page       *page
	links      *localLinks
	urls       *privateurl.Server
}

// Endpoint is a server and its listener.
type Endpoint struct {
	Server   *http.Server
	Listener net.Listener
}

// open creates the endpoints that the configuration asks for. They listen before Run serves them, so that no client is
// refused between the "ready" message and the first accept.
func (d *Daemon) open() error {
	// The gateway must be first: openKuboAPI takes its address from endpoints[0].
	if d.config.Gateway != config.Off {
		if err := d.openGateway(); err != nil {
			return err
		}
	}
	if err := d.openKuboAPI(); err != nil {
		return err
	}
	if err := d.openMetrics(); err != nil {
		return err
	}
	if err := d.openWebHost(); err != nil {
		return err
	}

	// The control API has up to three handlers, which share these options: on the socket, on a TCP port, and behind the
	// web UI. The servers of the web UI, of local links and of private addresses start on demand.
	d.links = &localLinks{node: d.node, listen: d.config.Listen, clients: d.clients, log: d.log}
	d.urls = privateurl.New(d.node, privateurl.Options{Handler: d.privateHandler, Clients: d.clients})
	o := control.Options{
		URLs:           d.urls,
		LocalLink:      d.links.add,
		LinkOrigins:    d.links.origins,
		Profile:        d.config.AddProfile(),
		Stop:           d.stop,
		Logger:         d.log,
		TracerProvider: d.traces.Provider(),
		Status: control.Status{
			Version: version.Current().Version,
			Repo:    d.dir,
			Network: d.config.Network,
			Gateway: d.gatewayURL,
			StandIn: d.standIn != nil,
		},
	}
	d.page = &page{node: d.node, options: o, listen: d.config.Listen, clients: d.clients}
	o.Page = d.page.open

	l, err := control.Listen(d.dir)
	if err != nil {
		return err
	}
	d.endpoints = append(d.endpoints, Endpoint{control.Server(control.New(d.node, o)), l})
	if addr := d.config.API; addr != config.Off {
		return d.openAPI(addr, o)
	}
	return nil
}

// openAPI serves the control API on a TCP port, for clients that have the repo's token.
func (d *Daemon) openAPI(addr string, o control.Options) error {
	var err error
	if o.Token, err = control.Token(d.dir); err != nil {
		return err
	}
	l, err := control.ListenTCP(addr)
	if err != nil {
		return err
	}
	d.addEndpoint(control.Server(logs.Refusals(d.log, "control API", control.New(d.node, o))), l)
	d.apiURL = "http://" + l.Addr().String()
	return nil
}

// Announce prints the daemon's addresses, whatever the log level: as one record if records is not nil, else as lines.
func (d *Daemon) Announce(w io.Writer, records *slog.Logger) {
	if records != nil {
		records.Info("ready", logs.EventKey, "ready", "peer", d.node.ID(), "addrs", d.node.Addrs(),
			"gateway", d.gatewayURL, "api", d.apiURL, "metrics", d.metricsURL)
		return
	}

	fmt.Fprintf(w, "peer %s\n", d.node.ID())
	for _, addr := range d.node.Addrs() {
		fmt.Fprintf(w, "listening on %s\n", addr)
	}
	if d.gatewayURL != "" {
		fmt.Fprintf(w, "gateway %s\n", d.browseURL)
	}
	if d.gatewayURL != d.browseURL { // not every program can resolve CID.ipfs.localhost
		fmt.Fprintf(w, "gateway-address %s\n", d.gatewayURL)
	}
	if d.apiURL != "" {
		fmt.Fprintf(w, "api %s\n", d.apiURL)
	}
	if d.kuboURL != "" {
		fmt.Fprintf(w, "kubo-api %s\n", d.kuboURL)
	}
	if d.metricsURL != "" {
		fmt.Fprintf(w, "metrics %s\n", d.metricsURL)
	}
	if d.webURL != "" {
		fmt.Fprintf(w, "web %s\n", d.webURL)
	}
	fmt.Fprintln(w, "ready")
}

// Client returns a client that calls the node within this process.
func (d *Daemon) Client() *control.Client {
	return control.Local(control.New(d.node, control.Options{Profile: d.config.AddProfile(), LocalLink: d.links.add, LinkOrigins: d.links.origins}))
}

// Run serves the endpoints until ctx ends, and then gives running requests DrainMax to finish.
func (d *Daemon) Run(ctx context.Context, ready func()) error {
	var serving errgroup.Group
	for _, f := range d.endpoints {
		serving.Go(func() error {
			err := f.Server.Serve(f.Listener)
			if errors.Is(err, http.ErrServerClosed) {
				return nil
			}
			d.stop() // a failed endpoint ends the whole daemon
			return err
		})
	}

	ready()
	notify("READY=1")
	<-ctx.Done()
	notify("STOPPING=1")

	// The endpoints drain in parallel under one deadline, which must not inherit the cancellation of ctx.
	bound, cancel := context.WithTimeout(context.WithoutCancel(ctx), DrainMax)
	defer cancel()
	var draining errgroup.Group
	for _, f := range d.endpoints {
		draining.Go(func() error {
			if err := f.Server.Shutdown(bound); err != nil {
				d.log.Warn("shutdown aborted running requests", "after", DrainMax)
				return f.Server.Close()
			}
			return nil
		})
	}
	return errors.Join(draining.Wait(), serving.Wait())
}

// drop closes endpoints that were never served.
func (d *Daemon) drop() (err error) {
	for _, f := range d.endpoints {
		err = errors.Join(err, f.Listener.Close())
	}
	return err
}

// Close closes the node. It gives up with an error if that takes longer than DrainMax.
func (d *Daemon) Close() error {
	if d.standIn != nil {
		defer d.standIn.Close()
	}
	defer d.traces.Close()
	d.links.closeIf(func() bool { return true })
	_ = d.urls.Close() // its clients see their connections end
	if err := d.page.close(); err != nil {
		d.log.Warn("close the web UI", "err", err)
	}

	closed := make(chan error, 1)
	go func() { closed <- d.node.Close() }() // abandoned after the timeout, since the process exits anyway
	select {
	case err := <-closed:
		return err
	case <-time.After(DrainMax):
		return fmt.Errorf("close node: still busy after %s", DrainMax)
	}
}

// settingError reports a setting that the daemon cannot apply.
func settingError(hint, format string, args ...any) error {
	return &control.Error{Code: control.CodeConfig, Message: fmt.Sprintf(format, args...), Hint: hint}
}
