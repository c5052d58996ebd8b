package node

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/p2pnode/p2pnode/internal/ticket"
	"github.com/p2pnode/p2pnode/unixfs"
)

// doctorTicket tells whether a ticket is good here, and then of what it is for.
func (n *Node) doctorTicket(ctx context.Context, t ticket.Ticket) iter.Seq[Finding] {
	return func(yield func(Finding) bool) {
		f := n.checkTicket(ctx, t)
		if !yield(f) || f.State == FindingProblem {
			return
		}
		n.doctorContent(ctx, unixfs.Path{Root: t.Root})(yield)
	}
}

// checkTicket opens a ticket, so that what it is for is found.
func (n *Node) checkTicket(ctx context.Context, t ticket.Ticket) Finding {
	f := Finding{Name: "ticket", State: FindingOK}
	_, err := n.OpenTicket(ctx, t.String())
	switch {
	case errors.Is(err, ErrOffline): // what is here can be told all the same
	case errors.Is(err, ErrExpired):
		f.State, f.Found, f.Do = FindingProblem, err.Error(), "ask who made it for a new one"
		return f
	case errors.Is(err, ErrNetwork):
		f.State, f.Found, f.Do = FindingProblem, err.Error(), "p2pnode get with the ticket joins its network by itself while no daemon runs; a private one needs its psk_file"
		return f
	case err != nil:
		f.State, f.Found, f.Do = FindingProblem, err.Error(), "ask who made it for a new one"
		return f
	}
	what := "a file"
	if t.Folder {
		what = "a folder"
	}
	f.Found = fmt.Sprintf("it is for %s, %q, of %.1f MB, in network %s; peer %s made it", what, t.Name, float64(t.Size)/1e6, t.Network, t.Peer.ID)
	if !t.Expires.IsZero() {
		f.Found += ", and it is good until " + t.Expires.UTC().Format("2006-01-02 15:04 UTC")
		if left := time.Until(t.Expires); left < time.Hour {
			f.State, f.Do = FindingWarning, "fetch it soon, or ask for a new one"
		}
	}
	return f
}
