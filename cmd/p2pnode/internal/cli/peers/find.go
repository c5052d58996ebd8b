package peers

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func findCommand(a *app) *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:         "find CID",
		Short:       "Find the providers of a CID: peer ID, addresses",
		Args:        cobra.ExactArgs(1),
		Annotations: env.Reads(),
		RunE: a.OnDaemon(func(ctx context.Context, c *control.Client, args []string) error {
			found := 0
			for p, err := range c.Find(ctx, control.Ref{Ref: args[0], Timeout: timeout}) {
				if err == nil {
					err = a.Item(p, p.ID, strings.Join(p.Addrs, " "))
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
			return a.End()
		}),
	}
	env.TimeoutFlag(cmd.Flags(), &timeout)
	return cmd
}

func provideCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "provide CID…",
		Short:       "Publish provider records for CIDs in the DHT",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Writes(),
		RunE: a.OnDaemon(func(ctx context.Context, c *control.Client, args []string) error {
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
