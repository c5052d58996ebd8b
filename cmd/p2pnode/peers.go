package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
)

func peersCommand(a *app) *cobra.Command {
	return group("peers", "List, connect to and ban peers",
		peersLsCommand(a), peersConnectCommand(a), peersScoreCommand(a), peersBanCommand(a), peersAllowCommand(a))
}

func peersLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List connected peers: ID, address, direction, round-trip time, agent, path",
		Args:  cobra.NoArgs,
		RunE: a.onDaemon(func(ctx context.Context, c *control.Client, _ []string) error {
			list, err := c.Peers(ctx)
			if err != nil {
				return err
			}
			return a.result(list, func() error {
				for _, p := range list.Peers {
					fields := []string{p.ID, p.Addr, p.Direction, p.RTT.Round(10 * time.Microsecond).String(), p.Agent, p.Path}
					if a.quiet {
						fields = fields[:1]
					}
					if err := a.println(fields...); err != nil {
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
		Args:  cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.order(cmd.Context(), args, "connected to %s", (*control.Client).Connect)
		},
	}
}

// order has the daemon do something with each argument, and notes which are done.
func (a *app) order(ctx context.Context, args []string, note string, do func(c *control.Client, ctx context.Context, arg string) error) error {
	c, err := a.daemon(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return a.orderOf(ctx, c, args, note, do)
}

// orderOf has whoever answers c do it.
func (a *app) orderOf(ctx context.Context, c *control.Client, args []string, note string, do func(c *control.Client, ctx context.Context, arg string) error) error {
	err := a.each(ctx, args, func(arg string) error {
		err := do(c, ctx, arg)
		if err == nil {
			a.note(note, display(arg))
		}
		return err
	})
	if err != nil {
		return err
	}
	return a.end()
}

func findCommand(a *app) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "find CID",
		Short: "Find the providers of a CID: peer ID, addresses",
		Args:  cobra.ExactArgs(1),
		RunE: a.onDaemon(func(ctx context.Context, c *control.Client, args []string) error {
			found := 0
			for p, err := range c.Find(ctx, control.Ref{Ref: args[0], Timeout: timeout}) {
				if err == nil {
					err = a.item(p, p.ID, strings.Join(p.Addrs, " "))
				}
				if err != nil {
					return err
				}
				found++
			}
			if found == 0 {
				return &control.Error{Code: control.CodeNotFound, Message: "no provider found for " + args[0], Retryable: true,
					Hint: "to diagnose the search: p2pnode doctor CID"}
			}
			return a.end()
		}),
	}
	timeoutFlag(cmd.Flags(), &timeout)
	return cmd
}

func provideCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "provide CID…",
		Short: "Publish provider records for CIDs in the DHT",
		Args:  cobra.MinimumNArgs(1),
		RunE: a.onDaemon(func(ctx context.Context, c *control.Client, args []string) error {
			// A batch that fails is tried CID by CID, so that each error names its argument.
			done := make(map[string]bool)
			for batch := range slices.Chunk(args, control.ProvideAllMax) {
				err := c.ProvideAll(ctx, batch)
				for _, arg := range batch {
					done[arg] = err == nil
				}
			}
			return a.orderOf(ctx, c, args, "publishing a provider record for %s", func(c *control.Client, ctx context.Context, arg string) error {
				if done[arg] {
					return nil
				}
				return c.Provide(ctx, arg)
			})
		}),
	}
}
