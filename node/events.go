package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/base/beat"
	"github.com/p2pnode/p2pnode/internal/base/logs"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

const (
	// eventPeriod is how often the node's state is compared with the last logged one.
	eventPeriod = time.Second
	// eventPause is the least time between two events of one kind, so that a state that
	// flaps does not fill the log.
	eventPause = time.Minute
	// joinGrace is how long a node may take to join before it is logged as alone.
	joinGrace = 30 * time.Second
)

// A condition is a state whose beginning is logged as an event; docs/operate/monitoring.md lists them.
type condition struct {
	name    string // "" while the state is not known
	level   slog.Level
	message string
	attrs   []any
}

// A watch follows one aspect of the node's state.
type watch struct {
	state      func() condition
	lastLogged string // name of the last event
	next       time.Time
}

// check logs the state if it has changed.
func (w *watch) check(ctx context.Context, log *slog.Logger, now time.Time) {
	if now.Before(w.next) {
		return
	}
	if e := w.state(); e.name != "" && e.name != w.lastLogged {
		w.lastLogged, w.next = e.name, now.Add(eventPause)
		log.Log(ctx, e.level, e.message, append([]any{logs.EventKey, e.name}, e.attrs...)...)
	}
}

// logEvents logs changes of state until ctx ends.
func (n *Node) logEvents(ctx context.Context) error {
	if !n.log.Enabled(ctx, slog.LevelWarn) {
		return nil // a simulation of thousands of nodes needs no timer for each
	}
	watches := []*watch{{state: n.membership}, {state: n.reachability}, {state: n.mappingLease}, {state: n.writability, lastLogged: "writable"}}
	for beat.Wait(ctx, eventPeriod) {
		for _, w := range watches {
			w.check(ctx, n.log, time.Now())
		}
	}
	return nil
}

func (n *Node) membership() condition {
	if peers := n.dht.Stats().TableSize; peers > 0 {
		return condition{"joined", slog.LevelInfo, "joined the network", []any{"network", n.network, "peers", peers}}
	}
	if time.Since(n.began) < joinGrace {
		return condition{}
	}
	return condition{"alone", slog.LevelInfo, "the routing table is empty; run p2pnode doctor", []any{"network", n.network}}
}

func (n *Node) reachability() condition {
	switch s := n.relays.State(); {
	case s.Verdict == network.ReachabilityPublic:
		return condition{"reachable", slog.LevelInfo, "reachable at a public address", []any{"addrs", n.Addrs()}}
	case len(s.Relays) > 0:
		return condition{"relayed", slog.LevelInfo, "reachable through relays", []any{"relays", s.Relays}}
	case !s.Used || time.Since(n.began) < joinGrace:
		return condition{}
	}
	return condition{"local", slog.LevelInfo, "no public address or relay reservation; probably reachable only from the local network", nil}
}

func (n *Node) mappingLease() condition {
	if n.relays.State().Permanent {
		return condition{"permanent-mapping", slog.LevelWarn, nat.NoLease, nil}
	}
	return condition{}
}

func (n *Node) writability() condition {
	switch err := n.writable(); {
	case errors.Is(err, disk.ErrFull):
		return condition{"full", slog.LevelWarn, "storage is full; free disk space, raise storage_max, or run p2pnode pin rm CID", []any{"err", err}}
	case err != nil:
		return condition{"read-only", slog.LevelWarn, "the repo is not writable; run p2pnode doctor", []any{"err", err}}
	}
	return condition{"writable", slog.LevelInfo, "the repo is writable again", nil}
}
