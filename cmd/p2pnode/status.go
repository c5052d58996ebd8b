package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func statusCommand(a *app) *cobra.Command {
	var peersMin uint
	status := &cobra.Command{
		Use:   "status",
		Short: "Show the daemon's status",
		Args:  cobra.NoArgs,
		RunE: a.onDaemon(func(ctx context.Context, c *control.Client, _ []string) error {
			st, err := c.Status(ctx)
			if err != nil {
				return err
			}
			if uint(st.Peers) < peersMin {
				return fmt.Errorf("check --min-peers %d: connected peers: %d; run p2pnode doctor for the cause", peersMin, st.Peers)
			}
			return a.result(st, func() error { return a.printStatus(st) })
		}),
	}
	status.Flags().UintVar(&peersMin, "min-peers", 0, "fail if fewer peers are connected; for a readiness probe")
	return status
}

func (a *app) printStatus(st control.Status) error {
	var lines []string
	add := func(name string, values ...string) { lines = append(lines, statusLines(name, values...)...) }
	add("peer", st.ID)
	add("network", st.Network)
	add("peers", strconv.Itoa(st.Peers))
	add("paths", pathsText(st.Paths))
	add("relays", st.Relays...)
	add("refused", refusalLines(st)...)
	lines = append(lines, relayLines(st.Relay)...)
	add("gateway", cmp.Or(st.Gateway, "off"))
	add("repo", st.Repo)
	add("pid", strconv.Itoa(st.PID))
	add("up", time.Duration(st.UpNS).Round(time.Second).String())
	add("version", st.Version)
	add("limits", limitsText(st.Limits))
	add("addrs", st.Addrs...)
	return a.lines(lines)
}

// statusLines returns a line for each value that is not empty, with the name before the first.
func statusLines(name string, values ...string) (lines []string) {
	for _, value := range values {
		if value != "" {
			lines = append(lines, fmt.Sprintf("%-8s %s", name, value))
			name = ""
		}
	}
	return lines
}

// refusalLines name the relays that refused a reservation, and the remedy.
func refusalLines(st control.Status) (lines []string) {
	for _, r := range st.Reservations {
		switch r.State {
		case node.ReservationDenied:
			lines = append(lines, r.Relay+" does not admit this node; its operator can run:", "p2pnode relay allow "+st.ID)
		case node.ReservationFull:
			lines = append(lines, r.Relay+" has no free reservation")
		}
	}
	return lines
}

// pathsText says how peers are reached; nothing if there are none.
func pathsText(p node.Paths) string {
	var list []string
	for _, path := range []struct {
		count int
		name  string
	}{{p.Direct, "direct"}, {p.Punched, "punched"}, {p.Relayed, "relayed"}} {
		if path.count > 0 {
			list = append(list, fmt.Sprintf("%d %s", path.count, path.name))
		}
	}
	return strings.Join(list, ", ")
}

func idCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "id",
		Short: "Print the peer ID and the daemon's addresses",
		Args:  cobra.NoArgs,
		RunE: a.onNode(func(ctx context.Context, b *backend, _ []string) error {
			id, err := b.ID(ctx)
			if err != nil {
				return err
			}
			return a.result(id, func() error {
				return a.lines(append([]string{id.ID}, id.Addrs...))
			})
		}),
	}
}

func (a *app) lines(lines []string) error {
	for _, l := range lines {
		if err := a.println(l); err != nil {
			return err
		}
	}
	return nil
}

// stopPoll is how often stop looks whether the daemon has gone.
const stopPoll = 50 * time.Millisecond

func stopCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "stop",
		Short: "Stop the daemon and wait for it to exit",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			c, err := a.daemon(ctx)
			if err != nil {
				return err
			}
			defer c.Close()
			st, err := c.Status(ctx)
			if err != nil {
				return err
			}
			if err := c.Stop(ctx); err != nil {
				return err
			}
			if err := a.awaitUnlock(ctx); err != nil {
				return err
			}
			awaitExit(ctx, st.PID)
			return a.result(nil, func() error { return nil })
		},
	}
}

// exitMax is how long a process may take from giving up the repo to its end. It is short,
// because in a container another process may have that number.
const exitMax = 2 * time.Second

// awaitExit returns when there is no process pid any more, or after exitMax.
func awaitExit(ctx context.Context, pid int) {
	ctx, cancel := context.WithTimeout(ctx, exitMax)
	defer cancel()
	for {
		p, err := os.FindProcess(pid)
		if err != nil {
			return
		}
		err = p.Signal(syscall.Signal(0))
		_ = p.Release()
		if err != nil && !errors.Is(err, os.ErrPermission) {
			return
		}
		select {
		case <-time.After(stopPoll):
		case <-ctx.Done():
			return
		}
	}
}

// awaitUnlock returns when nobody owns the repo any more.
func (a *app) awaitUnlock(ctx context.Context) error {
	dir, err := a.repo()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, drainMax+5*time.Second)
	defer cancel()
	for {
		locked, err := node.Locked(dir)
		if err != nil || !locked {
			return err
		}
		select {
		case <-time.After(stopPoll):
		case <-ctx.Done():
			return fmt.Errorf("wait for the daemon to exit: %w", context.Cause(ctx))
		}
	}
}

func statCommand(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "stat",
		Short: "Print the node's counters",
		Args:  cobra.NoArgs,
		RunE: a.onNode(func(ctx context.Context, b *backend, _ []string) error {
			st, err := b.Counters(ctx)
			if err != nil {
				return err
			}
			return a.result(st, func() error { return a.printStat(st) })
		}),
	}
	c.AddCommand(statExchangeCommand(a))
	return c
}

func (a *app) printStat(st control.Stat) error {
	lines, err := flatten(st)
	if err != nil {
		return err
	}
	return a.lines(lines)
}
