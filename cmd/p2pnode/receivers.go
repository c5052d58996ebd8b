package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/terminal"
)

// receiversInterval is how often it is looked who fetches.
const receiversInterval = 500 * time.Millisecond

// received is how far a peer is with something that is shared.
type received struct {
	Cid string `json:"cid"`
	control.Receiver
}

// serveShares tells who fetches what is shared, until ctx ends or no shares are left.
func (a *app) serveShares(ctx context.Context, b *backend) error {
	tick := time.NewTicker(receiversInterval)
	defer tick.Stop()
	live := !a.quiet && !a.json && a.progress == "auto" && isTerminal(a.stderr)
	known := make(map[received]control.Receiver) // of each its state that was told last
	out := make(map[string]bool)                 // CIDs that others could go on with alone
	line := ""                                   // that is shown
	for {
		shares, now := 0, []string(nil)
		for s, err := range b.Shares(ctx) {
			if ctx.Err() != nil {
				return nil
			}
			if err != nil {
				return err
			}
			shares++
			busy := slices.ContainsFunc(s.Receivers, func(r control.Receiver) bool { return !r.Done() })
			if s.Out && busy && !out[s.Cid] && !a.json {
				a.clear(live)
				a.note("the downloaders together have all of %s and can finish without this node", nameOf(s))
			}
			out[s.Cid] = s.Out
			for _, r := range s.Receivers {
				key := received{s.Cid, control.Receiver{Peer: r.Peer}}
				if err := a.tellReceiver(s, r, known[key], live); err != nil {
					return err
				}
				if known[key] = r; !r.Done() {
					now = append(now, fmt.Sprintf("%s %d %%", shortPeer(r.Peer), r.Percent()))
				}
			}
		}
		if next := strings.Join(now[:min(len(now), sourcesShown)], ", "); live && next != line {
			line = next
			a.clear(live)
			fmt.Fprint(a.stderr, line)
		}
		if shares == 0 {
			a.note("no shares are left")
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// tellReceiver tells what is new of a receiver.
func (a *app) tellReceiver(s control.Share, r, before control.Receiver, live bool) error {
	if r == before {
		return nil
	}
	if a.json {
		return a.emit("progress", received{s.Cid, r})
	}
	switch {
	case r.Done() && !before.Done():
		a.clear(live)
		a.note("%s has downloaded %s", shortPeer(r.Peer), nameOf(s))
	case before.Peer == "":
		a.clear(live)
		a.note("%s fetches %s", shortPeer(r.Peer), nameOf(s))
	}
	return nil
}

// clear makes room for a note where a line is live.
func (a *app) clear(live bool) {
	if live {
		fmt.Fprint(terminal.Raw(a.stderr), "\r\x1b[K")
	}
}

// nameOf is what something shared is called.
func nameOf(s control.Share) string {
	if s.Name == "" {
		return s.Cid
	}
	return display(s.Name)
}

// shortPeer is enough of an ID to tell one from another.
func shortPeer(id string) string { return "…" + display(id[max(0, len(id)-6):]) }
