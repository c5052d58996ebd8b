package control

import (
	"context"
	"net/url"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
)

// Withdrawal is the result of ending a share or a ticket.
type Withdrawal struct {
	Cid string `json:"cid"` // of the share
	// Public has the CID of its content, or else those of its first files and folders, that any peer can still fetch.
	Public []string `json:"public,omitempty"`
}

// UntoldReceiver is a peer that has not heard of the withdrawal of a ticket, and may still serve it.
type UntoldReceiver struct {
	Peer   string    `json:"peer"`
	Cid    string    `json:"cid"`    // of the share
	Ticket string    `json:"ticket"` // its ID
	Seen   time.Time `json:"seen"`
}

// Untold is the result of telling receivers.
type Untold struct {
	Receivers []UntoldReceiver `json:"untold,omitempty"`
}

// Unshare withdraws all tickets of a share.
func (c *Client) Unshare(ctx context.Context, ref string) (Pin, error) {
	w, err := post[Withdrawal](ctx, c, "shares/rm", url.Values{"ref": {ref}})
	return Pin{Cid: w.Cid}, err
}

// Withdraw withdraws one ticket, given by its text or ID, and returns the root of its share.
func (c *Client) Withdraw(ctx context.Context, ticket string) (Pin, error) {
	w, err := post[Withdrawal](ctx, c, "tickets/withdraw", url.Values{"ticket": {ticket}})
	return Pin{Cid: w.Cid}, err
}

// EndShare is Withdraw for a ticket or its ID, and Unshare for a CID. It also reports what stays public.
func (c *Client) EndShare(ctx context.Context, ref string) (Withdrawal, error) {
	if namesTicket(ref) {
		return post[Withdrawal](ctx, c, "tickets/withdraw", url.Values{"ticket": {ref}})
	}
	return post[Withdrawal](ctx, c, "shares/rm", url.Values{"ref": {ref}})
}

// ResumeShare ends the pause that a restore has put on a ticket, given by its text or ID, or on all tickets of a CID. It
// returns the root of the share.
func (c *Client) ResumeShare(ctx context.Context, ref string) (Pin, error) {
	if namesTicket(ref) {
		return post[Pin](ctx, c, "tickets/resume", url.Values{"ticket": {ref}})
	}
	return post[Pin](ctx, c, "shares/resume", url.Values{"ref": {ref}})
}

func namesTicket(ref string) bool { return ticket.IsID(ref) || ticket.Is(ref) }

// TellReceivers has the node try at once to reach the receivers of withdrawn tickets of some shares, or of all if no CID
// is given. It returns those that are left, which a daemon goes on seeking.
func (c *Client) TellReceivers(ctx context.Context, shares []string) (Untold, error) {
	return post[Untold](ctx, c, "shares/tell", url.Values{"share": shares})
}

func withdrawalOf(root cid.Cid, public []cid.Cid) Withdrawal {
	w := Withdrawal{Cid: root.String()}
	for _, c := range public {
		w.Public = append(w.Public, c.String())
	}
	return w
}

func (s *server) unshare(ctx context.Context, _ *request, root cid.Cid) (any, error) {
	public, err := adapter.Of(s.node).EndShare(ctx, root)
	return withdrawalOf(root, public), err
}

func (s *server) withdraw(ctx context.Context, r *request) (any, error) {
	root, public, err := adapter.Of(s.node).EndTicket(ctx, r.text("ticket"))
	return withdrawalOf(root, public), err
}

func (s *server) resumeShare(ctx context.Context, _ *request, root cid.Cid) (any, error) {
	return Pin{Cid: root.String()}, s.node.ResumeShare(ctx, root)
}

func (s *server) resumeTicket(ctx context.Context, r *request) (any, error) {
	root, err := s.node.ResumeTicket(ctx, r.text("ticket"))
	return Pin{Cid: root.String()}, err
}

func (s *server) tellReceivers(ctx context.Context, r *request) (any, error) {
	var shares []cid.Cid
	for _, text := range r.query["share"] {
		root, err := cid.Decode(text)
		if err != nil {
			r.refuse("share", err)
			return nil, r.err
		}
		shares = append(shares, root)
	}

	list, err := s.node.TellReceivers(ctx, shares)
	var untold Untold
	for _, x := range list {
		untold.Receivers = append(untold.Receivers, UntoldReceiver{x.Peer.String(), x.Share.String(), x.Ticket, x.Seen})
	}
	return untold, err
}
