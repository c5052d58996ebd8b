package main

import (
	"fmt"
	"log/slog"

	golog "github.com/ipfs/go-log/v2"
	"github.com/libp2p/go-libp2p/gologshim"

	"github.com/p2pnode/p2pnode/internal/config"
	"github.com/p2pnode/p2pnode/internal/logs"
)

// logger returns the logger that c describes.
func (a *app) logger(c *config.Config) *slog.Logger {
	o := &slog.HandlerOptions{Level: c.Level()}
	if c.LogFormat == config.JSON {
		a.log = logs.NewHandler(slog.NewJSONHandler(a.stderr, o))
	} else {
		a.log = logs.NewHandler(slog.NewTextHandler(a.stderr, o))
	}
	return slog.New(a.log)
}

// useJSONStderr turns the rest of what a daemon writes to standard error into JSON too:
// its greeting, its last error, and the messages of libraries, whose loggers are global.
func (a *app) useJSONStderr() {
	a.notices = slog.New(slog.NewJSONHandler(a.stderr, nil))
	slog.SetDefault(a.notices)
	c := golog.GetConfig()
	c.Format = golog.JSONOutput
	golog.SetupLogging(c)
	gologshim.SetDefaultHandler(golog.SlogHandler())
}

// ready says where d can be reached, whatever the log level.
func (a *app) ready(d *daemon) {
	if a.notices != nil {
		a.notices.Info("ready", logs.EventKey, "ready", "peer", d.node.ID(), "addrs", d.node.Addrs(),
			"gateway", d.gatewayURL, "api", d.apiURL, "metrics", d.metricsURL)
		return
	}
	d.announce(a.stderr)
	fmt.Fprintln(a.stderr, "ready")
}
