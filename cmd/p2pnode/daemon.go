package main

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/otlp"
)

// drainMax is how long requests that run may go on when the daemon ends.
const drainMax = 30 * time.Second

func daemonCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "daemon",
		Short: "Run the node in the foreground",
		Long: "Run the node in the foreground, creating the repo if needed. The daemon prints \"ready\" on\n" +
			"standard error once it is serving. The first SIGINT, SIGTERM or SIGHUP starts a graceful\n" +
			"shutdown; a second SIGINT or SIGTERM exits immediately.\n\n" +
			"Each daemon flag is also a setting (see \"p2pnode config\") and an environment variable.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := a.repo()
			if err != nil {
				return err
			}
			c, err := config.Load(dir)
			if err != nil {
				return err
			}
			if err := c.ApplyFlags(cmd.Flags()); err != nil {
				return usage("%v", err)
			}
			if c.LogFormat == config.JSON {
				a.useJSONStderr()
			}
			return a.daemonRun(cmd.Context(), dir, c)
		},
	}
	config.DefineFlags(cmd.Flags())
	return cmd
}

func (a *app) daemonRun(ctx context.Context, dir string, c *config.Config) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	d, err := daemonOpen(ctx, stop, dir, c, a.logger(c))
	if err != nil && errors.Is(context.Cause(ctx), errSignal) {
		return nil // it was told to end before it was ready
	}
	if err != nil {
		return err
	}
	err = d.run(ctx, func() { d.announce(a.stderr, a.notices) })
	return errors.Join(err, d.close())
}

// daemonOpen opens the node that the configuration describes, and its endpoints. stop ends it.
func daemonOpen(ctx context.Context, stop func(), dir string, c *config.Config, log *slog.Logger) (*daemon, error) {
	o, err := c.NodeOptions(dir, log)
	if err != nil {
		return nil, err
	}
	m := newMetrics(c)
	if m != nil {
		o.Libp2p = append(o.Libp2p, m.Host)
	}
	var traces *otlp.Exporter
	if c.Traces != config.Off {
		if traces, err = otlp.New(ctx, c.Traces, thisBuild().Version, log); err != nil {
			return nil, err
		}
	}
	o.TracerProvider = traces.Provider()
	n, err := openTold(ctx, o)
	if err != nil {
		traces.Close()
		return nil, err
	}
	if traces != nil {
		traces.SetInstance(n.ID().String())
	}
	d := &daemon{node: n, dir: dir, config: c, log: log, stop: stop, metrics: m, traces: traces}
	if err := d.open(); err != nil {
		traces.Close()
		return nil, errors.Join(err, d.drop(), n.Close())
	}
	return d, nil
}
