package peers

import (
	"context"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
)

func offerCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "offer CID PEER…",
		Short: "Offer content to connected peers, by peer ID",
		Long: "Offer content to connected peers, which decide whether to fetch it. In the default network, first name\n" +
			"each peer with p2pnode peers connect, unless it is a bootstrap or peering peer.",
		Args:        cobra.MinimumNArgs(2),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.order(cmd.Context(), args[1:], "offered to %s", func(c *control.Client, ctx context.Context, peer string) error {
				return c.Offer(ctx, args[0], peer)
			})
		},
	}
}

func offersCommand(a *app) *cobra.Command {
	follow := false
	cmd := &cobra.Command{
		Use:         "offers",
		Short:       "List content offered by peers: CID, size, peer",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnDaemon(func(ctx context.Context, c *control.Client, _ []string) error {
			return env.PrintEach(a.Env, c.Offers(ctx, follow), func(o control.Offer) error {
				return a.Item(o, o.CID, strconv.FormatInt(o.Size, 10), o.Peer)
			})
		}),
	}
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "keep running and print new offers")
	return cmd
}
