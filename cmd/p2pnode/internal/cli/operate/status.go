package operate

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

func statusCommand(a *app) *cobra.Command {
	var peersMin uint
	status := &cobra.Command{
		Use:         "status",
		Short:       "Show the daemon's status",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnDaemon(func(ctx context.Context, c *control.Client, _ []string) error {
			st, err := c.Status(ctx)
			if err != nil {
				return err
			}
			if uint(st.Peers) < peersMin {
				return fmt.Errorf("check --min-peers %d: connected peers: %d; run p2pnode doctor for the cause", peersMin, st.Peers)
			}
			if st.Revision < control.Revision {
				a.Note("the daemon is older than this command, so only status, stop and backup work until you restart it")
			}
			return a.Result(st, func() error { return a.printStatus(st) })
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
	add("peering", peeringLines(st.Peering)...)
	add("relays", st.Relays...)
	add("refused", refusalLines(st)...)
	lines = append(lines, relayLines(st.Relay)...)
	add("gateway", cmp.Or(st.Gateway, "off"))
	add("repo", st.Repo)
	add("pid", strconv.Itoa(st.PID))
	if st.StandIn {
		add("daemon", "none; that process publishes live folders, and serves the repo until a daemon starts")
	}
	if st.App {
		add("daemon", "none; that process is an app, and answers only the commands that read")
	}
	add("up", time.Duration(st.UpNS).Round(time.Second).String())
	add("version", st.Version)
	add("limits", limitsText(st.Limits))
	add("addrs", st.Addrs...)
	return a.PrintLines(lines)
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

// pathsText counts the peers by how they are reached. It returns "" if there are none.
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
		Use:         "id",
		Short:       "Print the peer ID and the daemon's addresses",
		Args:        cobra.NoArgs,
		Annotations: env.Reads(),
		RunE: a.OnNode(func(ctx context.Context, b *env.Backend, _ []string) error {
			id, err := b.ID(ctx)
			if err != nil {
				return err
			}
			return a.Result(id, func() error {
				return a.PrintLines(append([]string{id.ID}, id.Addrs...))
			})
		}),
	}
}

// stopPoll is how often stop checks whether the daemon has gone.
const stopPoll = 50 * time.Millisecond

// exitMax is how long a process may take from releasing the repo to its exit. It is short,
// because the PID of a daemon in a container may belong to another process here.
const exitMax = 2 * time.Second
