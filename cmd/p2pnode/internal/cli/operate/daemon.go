package operate

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
)

func daemonCommand(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "daemon",
		Short: "Run the node in the foreground",
		Long: "Run the node in the foreground, creating the repo if needed. The daemon prints \"ready\" on\n" +
			"standard error once it is serving. The first SIGINT, SIGTERM or SIGHUP starts a graceful\n" +
			"shutdown; a second SIGINT or SIGTERM exits immediately.\n\n" +
			"Each daemon flag is also a setting (see \"p2pnode config\") and an environment variable.",
		Args:        cobra.NoArgs,
		Annotations: env.Serves(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := a.Repo()
			if err != nil {
				return err
			}
			c, err := config.Load(dir)
			if err != nil {
				return err
			}
			if err := c.ApplyFlags(cmd.Flags()); err != nil {
				return env.Usage("%v", err)
			}
			if c.LogFormat == config.JSON {
				a.UseJSONStderr()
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
	d, err := daemon.Open(ctx, stop, dir, c, a.Logger(c))
	if err != nil && errors.Is(context.Cause(ctx), env.ErrSignal) {
		return nil // it was told to end before it was ready
	}
	if err != nil {
		return err
	}
	err = d.Run(ctx, func() { d.Announce(a.Stderr, a.Notices) })
	return errors.Join(err, d.Close())
}
