package doctor

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/ticket"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Tickets knows which content is private, and who may hear of it.
type Tickets interface {
	// Open makes the content of a ticket known to the other methods.
	Open(context.Context, ticket.Ticket) (otherNetwork bool, err error)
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
		f := d.checkTicket(ctx, t)
		if !yield(f) || f.State == Problem {
			return
		}
		d.Content(ctx, unixfs.Path{Root: t.Root})(yield)
	}
}

// checkTicket opens a ticket, so that what it is for is found.
func (d *Doctor) checkTicket(ctx context.Context, t ticket.Ticket) Finding {
	f := Finding{Name: "ticket", State: OK}
	if otherNetwork, err := d.Tickets.Open(ctx, t); err != nil {
		f.State, f.Found, f.Do = Problem, err.Error(), "ask who made it for a new one"
		if otherNetwork {
			f.Do = "p2pnode get with the ticket joins its network by itself while no daemon runs; a private one needs its psk_file"
		}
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
			f.State, f.Do = Warning, "fetch it soon, or ask for a new one"
		}
	}
	return f
}
