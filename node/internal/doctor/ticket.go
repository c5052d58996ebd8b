package doctor

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access/holders"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Tickets knows which content is private, and which peers may learn its CIDs.
type Tickets interface {
	// Open makes the content of a ticket known to the other methods.
	Open(context.Context, ticket.Ticket) (root cid.Cid, otherNetwork bool, err error)
	// Paused returns the content of each share that has a paused ticket.
	Paused(context.Context) []cid.Cid
	// Unlisted reports whether c is found by ticket alone, and returns the key of its provider records.
	Unlisted(c cid.Cid) (key cid.Cid, ok bool)
	// Providers yields the peers that may have c, without naming a private CID.
	Providers(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error]
	// Introduce has this node and p prove the ticket of a private root to each other.
	// After an error no CID below root may be named to p; ticket.ErrWithdrawn is the answer of the issuer.
	Introduce(ctx context.Context, p peer.ID, root cid.Cid) error
}

// Ticket checks whether a ticket is valid here, and then its content.
func (d *Doctor) Ticket(ctx context.Context, t ticket.Ticket) iter.Seq[Finding] {
	return func(yield func(Finding) bool) {
		root, otherNetwork, err := d.Tickets.Open(ctx, t)
		f := checkTicket(t, otherNetwork, err).named("ticket")
		if !yield(f) || f.State == Problem {
			return
		}
		d.Content(ctx, unixfs.Path{Root: root})(yield)
	}
}

// checkTicket describes a ticket, and the outcome of opening it.
func checkTicket(t ticket.Ticket, otherNetwork bool, err error) Finding {
	switch {
	case otherNetwork:
		return problem(err.Error(), "p2pnode get TICKET joins the ticket's network by itself; a private network also needs its key: p2pnode config set psk_file FILE")
	case errors.Is(err, ticket.ErrPaused):
		return problem(err.Error(), askToResume)
	case errors.Is(err, holders.ErrNoVersion):
		return problem(err.Error(), "try again when the publisher or another follower is online")
	case err != nil:
		return problem(err.Error(), newTicket)
	}
	what := "file"
	if t.Folder {
		what = "folder"
	}
	extent := size(int64(t.Size))
	if t.Live {
		extent = "live"
	}
	found := fmt.Sprintf("%s %q, %s, in network %s, issued by %s", what, t.Name, extent, t.Network, t.Peer.ID)
	switch {
	case t.Expires.IsZero():
		return ok(found)
	case time.Until(t.Expires) < time.Hour:
		return warning(found+"; expires within an hour, at "+utc(t.Expires), "run p2pnode get TICKET now, or "+newTicket)
	}
	return ok(found + "; expires at " + utc(t.Expires))
}
