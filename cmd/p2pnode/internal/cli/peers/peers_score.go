package peers

import (
	"context"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func peersScoreCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "score [PEER]",
		Short: "List peer scores and bans: ID, score, status, ban expiry",
		Long: "List misbehaving, banned and allowed peers, lowest score first: ID, score, status, ban expiry.\n" +
			"Scores range from 0 (no known faults) to -100. A peer that reaches -50 is banned for an hour.\n\n" +
			"With a PEER (an ID or address), the output includes its last 20 faults: time, protocol,\n" +
			"description, penalty.",
		Args:        cobra.MaximumNArgs(1),
		Annotations: env.Reads(),
		RunE: func(cmd *cobra.Command, args []string) error {
			who := ""
			if len(args) > 0 {
				who = args[0]
				if who == "" {
					return env.Usage("invalid PEER \"\": use a peer ID or multiaddr")
				}
			}
			return a.With(cmd.Context(), func(b *env.Backend) error {
				scores, err := b.Scores(cmd.Context(), who)
				if err != nil {
					return err
				}
				return a.Result(scores, func() error { return a.printScores(scores.Peers, who != "") })
			})
		},
	}
}

func (a *app) printScores(list []node.PeerScore, faults bool) error {
	for _, p := range list {
		fields := []string{p.ID, strconv.FormatFloat(p.Score, 'f', 0, 64), string(p.Status)}
		if !p.Until.IsZero() {
			fields = append(fields, "until", p.Until.Local().Format(time.RFC3339))
		}
		if a.Quiet {
			fields = fields[:1]
		}
		if err := a.Println(fields...); err != nil {
			return err
		}
		if !faults || a.Quiet {
			continue
		}
		for _, f := range p.Faults {
			if err := a.Println(f.Time.Local().Format(time.RFC3339), f.Protocol+":", f.What, strconv.FormatFloat(-f.Weight, 'f', 0, 64)); err != nil {
				return err
			}
		}
	}
	return nil
}

func peersBanCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "ban PEER…",
		Short:       "Ban peers by ID or address, until they are allowed again",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.settle(cmd.Context(), args, "banned %s", (*control.Client).Ban)
		},
	}
}

func peersAllowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "allow PEER…",
		Short:       "Unban peers and exempt them from automatic bans",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.settle(cmd.Context(), args, "allowed %s", (*control.Client).Allow)
		},
	}
}

// settle is order, but on the repo itself when no daemon runs.
func (a *app) settle(ctx context.Context, args []string, note string, do func(c *control.Client, ctx context.Context, arg string) error) error {
	return a.With(ctx, func(b *env.Backend) error { return a.orderOf(ctx, b.Client, args, note, do) })
}
