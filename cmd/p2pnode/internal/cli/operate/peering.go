package operate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/daemon/config"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func peeringCommand(a *app) *cobra.Command {
	return env.Group("peering", "Stay connected to chosen peers", peeringAddCommand(a), peeringLsCommand(a), peeringRmCommand(a))
}

func peeringAddCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "add PEER...",
		Short: "Keep peers connected, and ask them for blocks first",
		Long: "Add peers to the setting peering, in config.toml and in the running daemon. A PEER is a multiaddr\n" +
			"with /p2p/ID, or an ID to look up. The addresses given for a peer replace its earlier ones.",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Writes(),
		RunE:        func(cmd *cobra.Command, args []string) error { return a.addPeering(cmd.Context(), args) },
	}
}

// addPeering adds the addresses in args to the peers that the node keeps connected, in a running daemon and in the
// settings. They replace the saved addresses of the same peers.
func (a *app) addPeering(ctx context.Context, args []string) error {
	var addrs []string
	for _, arg := range args {
		addr, err := config.CheckPeering(arg)
		if err != nil {
			return env.Usage("%v", err)
		}
		addrs = append(addrs, addr)
	}

	dir, err := a.Made()
	if err != nil {
		return err
	}
	saved, err := config.SavedPeering(dir)
	if err != nil {
		return err
	}
	for _, addr := range addrs {
		saved = withoutPeer(saved, peerOf(addr))
	}

	return a.changePeering(ctx, append(saved, addrs...), func(c *control.Client) error {
		_, err := c.AddPeering(ctx, addrs)
		return err
	})
}

func peeringRmCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "rm PEER...",
		Short:       "Stop keeping peers connected",
		Long:        "Remove peers, by ID or address, from the setting peering, in config.toml and in the running daemon.",
		Args:        cobra.MinimumNArgs(1),
		Annotations: env.Writes(),
		RunE:        func(cmd *cobra.Command, args []string) error { return a.removePeering(cmd.Context(), args) },
	}
}

// removePeering takes the peers in args off the list that the node keeps connected, in a running daemon and in the
// settings.
func (a *app) removePeering(ctx context.Context, args []string) error {
	var ids []peer.ID
	for _, arg := range args {
		id, err := config.ParsePeer(arg)
		if err != nil {
			return env.Usage("%v", err)
		}
		ids = append(ids, id)
	}

	dir, err := a.ExistingRepo()
	if err != nil {
		return err
	}
	saved, err := config.SavedPeering(dir)
	if err != nil {
		return err
	}
	for _, id := range ids {
		saved = withoutPeer(saved, id)
	}

	return a.changePeering(ctx, saved, func(c *control.Client) error {
		for _, id := range ids {
			if _, err := c.RemovePeering(ctx, id.String()); err != nil {
				return err
			}
		}
		return nil
	})
}

// peerOf returns the peer of an address that has passed config.CheckPeering.
func peerOf(addr string) peer.ID {
	info, _ := peer.AddrInfoFromString(addr)
	return info.ID
}

func withoutPeer(addrs []string, id peer.ID) []string {
	return slices.DeleteFunc(addrs, func(addr string) bool { return peerOf(addr) == id })
}

// changePeering applies a change to the daemon, if one runs, and then saves the setting. The daemon goes first, so that
// the file gets no list that it would refuse at its next start.
func (a *app) changePeering(ctx context.Context, setting []string, change func(*control.Client) error) error {
	dir, err := a.DialableRepo()
	if err != nil {
		return err
	}
	c, err := control.Dial(ctx, dir)
	running := !errors.Is(err, control.ErrNoDaemon)
	if err == nil {
		err = errors.Join(change(c), c.Close())
	}
	if running && err != nil {
		return err
	}

	if err := a.saveSettings(map[string]string{"peering": config.Format(setting)}); err != nil {
		return fmt.Errorf("save peering: %w", err)
	}
	if !running {
		a.Note("saved; the change takes effect at the next start of p2pnode daemon")
	}
	if cfg, err := a.Config(); err == nil && strings.HasPrefix(cfg.Origin("peering"), "$") {
		a.Warn("%s overrides config.toml at the next start", cfg.Origin("peering"))
	}
	return a.End()
}

func peeringLsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "ls",
		Short:       "List the peers that the daemon keeps connected: ID, state, addresses",
		Long:        "List the peers that the daemon keeps connected: ID, connected or missing, addresses.\nWithout a daemon, use p2pnode config get peering.",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnDaemon(func(ctx context.Context, c *control.Client, _ []string) error {
			list, err := c.Peering(ctx)
			if err != nil {
				return err
			}
			return a.Result(list, func() error { return a.printPeering(list.Peers) })
		}),
	}
}

func (a *app) printPeering(peers []node.PeeringInfo) error {
	for _, p := range peers {
		state := "missing"
		if p.Connected {
			state = "connected"
		}
		fields := append([]string{p.ID, state}, p.Addrs...)
		if a.Quiet {
			fields = fields[:1]
		}
		if err := a.Println(fields...); err != nil {
			return err
		}
	}
	return nil
}

// peeringLines are the lines of status: a count, and each missing peer.
func peeringLines(peers []node.PeeringInfo) []string {
	if len(peers) == 0 {
		return nil
	}
	var missing []string
	for _, p := range peers {
		if p.Connected {
			continue
		}
		line := fmt.Sprintf("%s missing for %s", p.ID, time.Since(p.MissingSince).Round(time.Second))
		if p.Reason != "" {
			line += ": it " + p.Reason
		}
		missing = append(missing, line)
	}
	return append([]string{fmt.Sprintf("%d of %d connected", len(peers)-len(missing), len(peers))}, missing...)
}
