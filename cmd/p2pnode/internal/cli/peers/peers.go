// Package peers has the commands that find, reach and diagnose other peers.
package peers

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

// app is the environment of these commands.
type app struct{ *env.Env }

// Commands returns the commands of this package.
func Commands(e *env.Env) []*cobra.Command {
	a := &app{e}
	return []*cobra.Command{
		peersCommand(a), findCommand(a), provideCommand(a), offerCommand(a), offersCommand(a), pubsubCommand(a),
		doctorCommand(a),
	}
}

func peersCommand(a *app) *cobra.Command {
	return env.Group("peers", "List, connect to and ban peers",
		peersLsCommand(a), peersConnectCommand(a), peersScoreCommand(a), peersBanCommand(a), peersAllowCommand(a))
}

func peersLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "ls",
		Short:       "List connected peers: ID, address, direction, round-trip time, agent, path",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnDaemon(func(ctx context.Context, c *control.Client, _ []string) error {
			list, err := c.Peers(ctx)
			if err != nil {
				return err
			}
			return a.Result(list, func() error {
				for _, p := range list.Peers {
					fields := []string{p.ID, p.Addr, p.Direction, p.RTT.Round(10 * time.Microsecond).String(), p.Agent, p.Path}
					if a.Quiet {
						fields = fields[:1]
					}
					if err := a.Println(fields...); err != nil {
						return err
					}
				}
				return nil
			})
		}),
	}
}

func peersConnectCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "connect MULTIADDR…",
		Short: "Connect to peers by multiaddr, as printed by p2pnode id",
		Long: "Connect to peers, and trust them until the daemon stops. In the default network, that lets them learn the\n" +
			"CIDs that this node pins and fetches. A peer that is merely met there, as by mDNS, learns none.",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.order(cmd.Context(), args, "connected to %s", (*control.Client).Connect)
		},
	}
}

// order calls do with the daemon's client for each argument, and prints note after each success.
func (a *app) order(ctx context.Context, args []string, note string, do func(c *control.Client, ctx context.Context, arg string) error) error {
	c, err := a.Daemon(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return a.orderOf(ctx, c, args, note, do)
}

// orderOf is order with a given client.
func (a *app) orderOf(ctx context.Context, c *control.Client, args []string, note string, do func(c *control.Client, ctx context.Context, arg string) error) error {
	err := a.Each(ctx, args, func(arg string) error {
		err := do(c, ctx, arg)
		if err == nil {
			a.Note(note, env.Display(arg))
		}
		return err
	})
	if err != nil {
		return err
	}
	return a.End()
}
