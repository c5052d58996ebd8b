package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/retain"
	"github.com/p2pnode/p2pnode/internal/ticket"
	"github.com/p2pnode/p2pnode/unixfs"
)

// sharesMax is how many shares a node has at most.
const sharesMax = 4096

// Errors of shares.
var (
	// ErrNotShared means that there is no such share.
	ErrNotShared = errors.New("not shared")
	// ErrSharesMax means that there are too many.
	ErrSharesMax = fmt.Errorf("%d things are shared already, which is the limit", sharesMax)
	// ErrExpired means a ticket that is good no more.
	ErrExpired = errors.New("the ticket has expired")
	// ErrNetwork means a ticket of another network than the node is in.
	ErrNetwork = errors.New("the ticket is of another network")
)

// sharing is the part of a Node that makes and opens tickets.
type sharing struct {
	shares  *retain.Ledger[share]
	holders *holders // the exchange searches through it
}

// ShareOptions say how something is shared.
type ShareOptions struct {
	// Name is what it is called for who gets it; empty: it has none.
	Name string
	// Expires is when its ticket is good no more; zero: never.
	Expires time.Time
	// Public has it found by its CID too, as all that is added.
	Public bool
}

// Share is something that others get by a ticket. It is kept while it lasts, as if it was pinned.
type Share struct {
	Cid     cid.Cid   `json:"cid"`
	Name    string    `json:"name,omitempty"`
	Size    uint64    `json:"size"` // bytes
	Folder  bool      `json:"folder,omitempty"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"`
	Public  bool      `json:"public,omitempty"`
}

// share is one with what only its tickets tell.
type share struct {
	Share
	Secret ticket.Secret `json:"secret"`
}

// RootCid implements retain.Record.
func (s share) RootCid() cid.Cid { return s.Cid }

func (s share) expired(now time.Time) bool { return !s.Expires.IsZero() && !now.Before(s.Expires) }

// share shares what was added. What is shared already gets other options; its tickets stay good. When it returns
// nil, the share is on disk, and so is the order to have it found.
func (n *Node) share(ctx context.Context, root unixfs.Link, o ShareOptions) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return fmt.Errorf("share %s: %w", root.Cid, err)
	}
	defer call.End(&err)
	if len(o.Name) > ticket.NameSizeMax {
		return fmt.Errorf("share %s: name of %d bytes (limit %d)", root.Cid, len(o.Name), ticket.NameSizeMax)
	}
	s := share{Share: Share{Cid: root.Cid, Name: o.Name, Size: root.Size, Folder: root.Type == unixfs.TypeDir,
		Created: time.Now().UTC(), Expires: o.Expires.UTC().Truncate(time.Second), Public: o.Public}}
	if s.Folder {
		s.Size = root.Tsize
	}
	switch old, err := n.shares.Get(ctx, root.Cid); {
	case err == nil:
		s.Secret, s.Created = old.Secret, old.Created
	case !errors.Is(err, ErrNotPinned):
		return fmt.Errorf("share %s: %w", root.Cid, err)
	case n.shares.Count() >= sharesMax:
		return fmt.Errorf("share %s: %w", root.Cid, ErrSharesMax)
	default:
		rand.Read(s.Secret[:]) // it never fails
	}
	if err := n.shares.Update(ctx, s.Cid, func(share) share { return s }); err != nil {
		return fmt.Errorf("share %s: %w", root.Cid, err)
	}
	n.hold(s)
	return n.provide(ctx, s.names()...)
}

// names are those by which others find a share.
func (s share) names() []cid.Cid {
	if s.Public {
		return []cid.Cid{s.Secret.Key(), s.Cid}
	}
	return []cid.Cid{s.Secret.Key()}
}

// hold has the holders of a share found by its key.
func (n *Node) hold(s share) { n.holders.add(s.Cid, ticketed{key: s.Secret.Key(), public: s.Public}) }

// openShares reads what is shared.
func (n *Node) openShares(ctx context.Context) (err error) {
	n.holders = newHolders()
	if n.shares, err = retain.OpenLedger[share](ctx, n.state, n.readOnly, "/shares", "/sharesummary"); err != nil {
		return err
	}
	for _, s := range n.shares.Legible(ctx) {
		n.hold(s)
	}
	n.keeper.Add(shareSet{n.shares})
	n.background("tickets", n.meeting)
	n.background("shares", n.endShares)
	return nil
}

// shareSet is the shares as a retain.RootSet.
type shareSet struct{ *retain.Ledger[share] }

func (shareSet) Kind() string { return "share" }

func (x shareSet) Roots(ctx context.Context) (roots []retain.Root, err error) {
	list, err := x.List(ctx)
	for _, s := range list {
		r := retain.Root{Cid: s.Cid, Audience: retain.TicketHolders, Advertise: s.names()}
		if s.Public {
			r.Audience = retain.Everyone
		}
		roots = append(roots, r)
	}
	return roots, err
}

func (shareSet) Saved(context.Context, ds.Batching) ([]retain.Saved, error) { return nil, nil }

// Shares yields what is shared, in the order of CIDs.
func (n *Node) Shares(ctx context.Context) iter.Seq2[Share, error] {
	return admitted(ctx, n, func(ctx context.Context) iter.Seq2[Share, error] {
		return func(yield func(Share, error) bool) {
			for s, err := range n.shares.All(ctx) {
				if !s.expired(time.Now()) && !yield(s.Share, err) {
					return
				}
			}
		}
	})
}

// Unshare ends a share: nobody gets it from this node any more, as its blocks are removed, but for those that
// something else needs. The error is ErrNotShared when there is none.
func (n *Node) Unshare(ctx context.Context, root cid.Cid) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return fmt.Errorf("unshare %s: %w", root, err)
	}
	defer call.End(&err)
	s, err := n.shares.Get(ctx, root)
	if err == nil {
		err = n.shares.Remove(ctx, root)
	}
	if errors.Is(err, ErrNotPinned) {
		err = ErrNotShared
	}
	if err != nil {
		return fmt.Errorf("unshare %s: %w", root, err)
	}
	n.holders.remove(root)
	if err = n.promises.Unprovide(ctx, s.Secret.Key()); err == nil {
		err = n.keeper.Remove(ctx, root)
	}
	if err != nil {
		return fmt.Errorf("unshare %s: %w", root, err)
	}
	return nil
}

// expiryInterval is how often a node looks whether a share is over.
const expiryInterval = time.Minute

// endShares ends shares whose time is over, until ctx ends.
func (n *Node) endShares(ctx context.Context) error {
	if n.readOnly {
		return nil
	}
	tick := time.NewTicker(expiryInterval)
	defer tick.Stop()
	for {
		var list []share
		if n.shares.Count() > 0 {
			list = n.shares.Legible(ctx)
		}
		for _, s := range list {
			if !s.expired(time.Now()) {
				continue
			}
			if err := n.Unshare(ctx, s.Cid); err != nil && !errors.Is(err, ErrClosed) {
				n.log.Warn("end a share that has expired", "err", err)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// Receivers tells how far those are who fetch what is shared from this node.
func (n *Node) Receivers(root cid.Cid) []exchange.Receiver {
	if n.exchange == nil {
		return nil
	}
	return n.exchange.Receivers(root)
}

// IsOut tells whether those who fetch something from this node have all of it, together: then they can do without it.
func (n *Node) IsOut(root cid.Cid) bool {
	if n.exchange == nil {
		return false
	}
	have, of := n.exchange.Elsewhere(root)
	return of > 0 && have == of
}

// sharedAbove returns what a block belongs to that is found by ticket alone, as far as it is here.
func (n *Node) sharedAbove(ctx context.Context, c cid.Cid) (root cid.Cid, ok bool) {
	for _, root := range n.holders.unlisted() {
		below := make(retain.Marks)
		if err := below.Partial(ctx, n.store.Store, []cid.Cid{root}); err == nil && below.Has(c) {
			return root, true
		}
	}
	return cid.Undef, false
}

// hasByTicket tells whether c is the key of something that is here, and that is shared or came by a ticket.
func (n *Node) hasByTicket(ctx context.Context, c cid.Cid) (bool, error) {
	root, ok := n.holders.byKey(c)
	if !ok {
		return false, nil
	}
	_, err := n.store.Store.Size(ctx, root)
	if errors.Is(err, block.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}
