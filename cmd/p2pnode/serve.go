package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/metrics"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/otlp"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/logs"
	"github.com/p2pnode/p2pnode/node"
)

// daemon is a node with its endpoints.
type daemon struct {
	node   *node.Node
	dir    string
	config *config.Config
	log    *slog.Logger
	stop   func() // asks it to end

	gatewayURL string // for programs
	browseURL  string // the same for browsers
	apiURL     string
	kuboURL    string
	metricsURL string
	metrics    *metrics.Metrics // nil: nobody wants them
	traces     *otlp.Exporter   // nil when off
	endpoints  []endpoint
	page       *page
}

// endpoint is a server and what it listens on.
type endpoint struct {
	server   *http.Server
	listener net.Listener
}

// open makes the endpoints that the configuration asks for. They listen already,
// so that nobody is turned away between ready and the first accept.
func (d *daemon) open() error {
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
	o := control.Options{
		Profile:        d.config.AddProfile(),
		Stop:           d.stop,
		Logger:         d.log,
		TracerProvider: d.traces.Provider(),
		Status: control.Status{
			Version: thisBuild().Version,
			Repo:    d.dir,
			Network: d.config.Network,
			Gateway: d.gatewayURL,
		},
	}
	d.page = &page{node: d.node, options: o}
	o.Page = d.page.open
	l, err := control.Listen(d.dir)
	if err != nil {
		return err
	}
	d.endpoints = append(d.endpoints, endpoint{control.Server(control.New(d.node, o)), l})
	if addr := d.config.API; addr != config.Off {
		return d.openAPI(addr, o)
	}
	return nil
}

// openAPI serves control on a TCP port, to those who know the token.
func (d *daemon) openAPI(addr string, o control.Options) error {
	var err error
	if o.Token, err = control.Token(d.dir); err != nil {
		return err
	}
	l, err := control.ListenTCP(addr)
	if err != nil {
		return err
	}
	d.endpoints = append(d.endpoints, endpoint{control.Server(logs.Refusals(d.log, "control API", control.New(d.node, o))), l})
	d.apiURL = "http://" + l.Addr().String()
	return nil
}

// announce prints the daemon's addresses, whatever the log level: as one record if records is not nil, else as lines.
func (d *daemon) announce(w io.Writer, records *slog.Logger) {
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
	if d.gatewayURL != d.browseURL { // not every program finds CID.ipfs.localhost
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
	fmt.Fprintln(w, "ready")
}

// Client returns a client that calls the node within this process.
func (d *daemon) Client() *control.Client {
	return control.Local(control.New(d.node, control.Options{Profile: d.config.AddProfile()}))
}

// run serves until ctx ends, then lets what runs come to its end.
func (d *daemon) run(ctx context.Context, ready func()) error {
	var serving errgroup.Group
	for _, f := range d.endpoints {
		serving.Go(func() error {
			err := f.server.Serve(f.listener)
			if errors.Is(err, http.ErrServerClosed) {
				return nil
			}
			d.stop() // one endpoint is not enough
			return err
		})
	}
	ready()
	notify("READY=1")
	<-ctx.Done()
	notify("STOPPING=1")
	bound, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainMax)
	defer cancel()
	var draining errgroup.Group
	for _, f := range d.endpoints {
		draining.Go(func() error {
			if err := f.server.Shutdown(bound); err != nil {
				d.log.Warn("shutdown aborted running requests", "after", drainMax)
				return f.server.Close()
			}
			return nil
		})
	}
	return errors.Join(draining.Wait(), serving.Wait())
}

// drop closes endpoints that were never served.
func (d *daemon) drop() (err error) {
	for _, f := range d.endpoints {
		err = errors.Join(err, f.listener.Close())
	}
	return err
}

// close closes the node, and says so when it does not come to an end.
func (d *daemon) close() error {
	defer d.traces.Close()
	if err := d.page.close(); err != nil {
		d.log.Warn("close the web UI", "err", err)
	}
	closed := make(chan error, 1)
	go func() { closed <- d.node.Close() }() // the process ends with it or without it
	select {
	case err := <-closed:
		return err
	case <-time.After(drainMax):
		return fmt.Errorf("close node: still busy after %s", drainMax)
	}
}

// settingError reports a setting that the daemon cannot apply.
func settingError(hint, format string, args ...any) error {
	return &control.Error{Code: control.CodeConfig, Message: fmt.Sprintf(format, args...), Hint: hint}
}
