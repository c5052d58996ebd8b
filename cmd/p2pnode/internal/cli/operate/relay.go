package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func relayCommand(a *app) *cobra.Command {
	return env.Group("relay", "Manage this relay's allow-list and bandwidth limits",
		relayAllowCommand(a), relayDenyCommand(a), relayLimitCommand(a))
}

func relayAllowCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "allow PEER...",
		Short: "Add peers to the relay's allow-list",
		Long: "Add peer IDs to relay_allow, in config.toml and in the running daemon. Only listed peers may\n" +
			"hold a reservation; any peer may dial them. Without a list, a relay serves its whole network.",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.editAllowed(cmd.Context(), args, func(list []peer.ID, id peer.ID) []peer.ID {
				if slices.Contains(list, id) {
					return list
				}
				return append(list, id)
			}, nil)
		},
	}
}

func relayDenyCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "deny PEER...",
		Short: "Remove peers from the relay's allow-list",
		Long: "Remove peer IDs from relay_allow, in config.toml and in the running daemon, which ends their\n" +
			"reservations and circuits. After the last one is removed, the relay admits no peer.",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, args []string) error {
			open := env.Invalid("to start a list: p2pnode relay allow PEER; to block a single peer: p2pnode peers ban PEER",
				"the relay has no allow-list: it serves its whole network")
			return a.editAllowed(cmd.Context(), args, func(list []peer.ID, id peer.ID) []peer.ID {
				return slices.DeleteFunc(list, func(listed peer.ID) bool { return listed == id })
			}, open)
		},
	}
}

// editAllowed applies edit, for each peer in args, to the allow-lists of the configuration and the daemon.
// It returns ifOpen, unless that is nil, if the relay has no list.
func (a *app) editAllowed(ctx context.Context, args []string, edit func([]peer.ID, peer.ID) []peer.ID, ifOpen error) error {
	ids := make([]peer.ID, len(args))
	for i, arg := range args {
		var err error
		if ids[i], err = config.ParsePeer(arg); err != nil {
			return env.Usage("%v", err)
		}
	}
	editAll := func(list []peer.ID) []peer.ID {
		for _, id := range ids {
			list = edit(list, id)
		}
		return list
	}

	// The two lists are edited separately, since a flag or variable may have given the daemon another than the file's.
	cfg, err := a.Config()
	if err != nil {
		return err
	}
	saved := cfg.RelayPolicy()
	current, running, err := a.changeRelay(ctx, func(p *node.RelayPolicy) { p.Allow = editAll(p.Allow) })
	if err != nil {
		return err
	}
	saved.Allow = editAll(saved.Allow)
	if !running {
		current = saved
	}

	// A nil list admits every peer, whereas an empty one admits none.
	if current.Allow == nil {
		return ifOpen
	}

	if err := a.saveSettings(map[string]string{"relay_allow": config.FormatAllowed(saved.Allow)}); err != nil {
		return fmt.Errorf("save relay_allow: %w", err)
	}
	switch {
	case !running:
		a.Note("saved; the change takes effect at the next start of p2pnode daemon --relay")
	case config.FormatAllowed(current.Allow) != config.FormatAllowed(saved.Allow):
		a.Note("the daemon's list differs from config.toml's: --relay-allow or $P2PNODE_RELAY_ALLOW overrides the file at the next start")
	}
	return a.printRelayPolicy(current)
}

// changeRelay changes the policy of the daemon and returns the result, if a daemon runs and is a relay.
func (a *app) changeRelay(ctx context.Context, change func(*node.RelayPolicy)) (p node.RelayPolicy, running bool, err error) {
	dir, err := a.DialableRepo()
	if err != nil {
		return p, false, err
	}
	c, err := control.Dial(ctx, dir)
	if errors.Is(err, control.ErrNoDaemon) {
		return p, false, nil
	}
	if err != nil {
		return p, false, err
	}
	defer c.Close()

	st, err := c.Relay(ctx)
	if e := control.Explain(err); e != nil && e.Code == control.CodeConfig {
		return p, false, nil
	}
	if err == nil {
		change(&st.RelayPolicy)
		st, err = c.SetRelayPolicy(ctx, st.RelayPolicy)
	}
	return st.RelayPolicy, true, err
}

func relayLimitCommand(a *app) *cobra.Command {
	var all, each string
	cmd := &cobra.Command{
		Use:   "limit",
		Short: "Change the relay's bandwidth limits",
		Long: "Set relay_rate or relay_peer_rate, in config.toml and in the running daemon. Rates use the\n" +
			"syntax of \"p2pnode limit\", whose limits also apply to relayed traffic.",
		Args:        cobra.NoArgs,
		Annotations: env.Writes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			set := make(map[string]string) // keys of the configuration
			for _, f := range []struct{ name, key, text string }{{"all", "relay_rate", all}, {"peer", "relay_peer_rate", each}} {
				if !cmd.Flags().Changed(f.name) {
					continue
				}
				if _, err := config.ParseRelayRate(f.text); err != nil {
					return env.Usage("invalid --%s: %v", f.name, err)
				}
				set[f.key] = f.text
			}
			if len(set) == 0 {
				return env.Usage("relay limit needs --all or --peer; to show the saved rates: p2pnode config list")
			}
			return a.limitRelay(cmd.Context(), set)
		},
	}
	cmd.Flags().StringVar(&all, "all", "", "limit for all peers together, such as 50mbit; 0 is unlimited")
	cmd.Flags().StringVar(&each, "peer", "", "limit from and to each peer, such as 10mbit; 0 is unlimited")
	return cmd
}

// limitRelay applies and saves the rates in set, which are valid.
func (a *app) limitRelay(ctx context.Context, set map[string]string) error {
	current, running, err := a.changeRelay(ctx, func(p *node.RelayPolicy) {
		for key, rate := range map[string]*int64{"relay_rate": &p.BytesPerSec, "relay_peer_rate": &p.PeerBytesPerSec} {
			if text, ok := set[key]; ok {
				*rate, _ = config.ParseRelayRate(text)
			}
		}
	})
	if err != nil {
		return err
	}
	if err := a.saveSettings(set); err != nil {
		return fmt.Errorf("save the relay's rates: %w", err)
	}
	if !running {
		cfg, err := a.Config()
		if err != nil {
			return err
		}
		current = cfg.RelayPolicy()
		a.Note("saved; the change takes effect at the next start of p2pnode daemon --relay")
	}
	return a.printRelayPolicy(current)
}

func (a *app) printRelayPolicy(p node.RelayPolicy) error {
	return a.Result(p, func() error {
		return a.PrintLines(slices.Concat(statusLines("allows", allowedText(p.Allow)...), statusLines("rates", ratesText(p))))
	})
}

// relayLines are the lines of status about the relay service; none for nil.
func relayLines(r *control.RelayStatus) []string {
	if r == nil {
		return nil
	}
	return slices.Concat(
		statusLines("relaying",
			fmt.Sprintf("reservations %d, circuits %d (%d since the start), forwarded %s", r.Reservations, r.Circuits, r.CircuitsOpened, env.Size(r.Bytes)),
			fmt.Sprintf("refused: reservations %d, circuits %d", r.ReservationsDenied+r.ReservationsFull, r.CircuitsDenied+r.CircuitsFull+r.CircuitsNoTarget)),
		statusLines("allows", allowedText(r.Allow)...),
		statusLines("rates", ratesText(r.RelayPolicy)))
}

func allowedText(list []peer.ID) (lines []string) {
	switch {
	case list == nil:
		return []string{"every peer of the network"}
	case len(list) == 0:
		return []string{"no peer"}
	}
	for _, id := range list {
		lines = append(lines, id.String())
	}
	return lines
}

func ratesText(p node.RelayPolicy) string {
	return limitText(max(p.BytesPerSec, 0)) + " total, " + limitText(max(p.PeerBytesPerSec, 0)) + " per peer"
}
