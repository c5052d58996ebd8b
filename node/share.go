package node

import (
	"context"
	"fmt"
	"iter"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/access"
	"github.com/p2pnode/p2pnode/internal/holders"
	"github.com/p2pnode/p2pnode/internal/share"
	"github.com/p2pnode/p2pnode/internal/ticket"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Errors of shares.
var (
	// ErrNotShared means that there is no such share or ticket.
	ErrNotShared = share.ErrNotShared
	// ErrSharesMax means that there are too many shares.
	ErrSharesMax = share.ErrSharesMax
	// ErrPrivate means a block that only tickets hold, in a call that would name it to peers without one.
	ErrPrivate = access.ErrPrivate
)

// sharing is the part of a Node that issues and opens tickets, and decides who may read.
type sharing struct {
	access  *access.Labels
	shares  *share.Set
	holders *holders.Holders
	routing
}

// ShareOptions are the terms of a ticket. Each add with ShareOptions issues a new ticket; earlier tickets for the
// same content keep their own terms.
type ShareOptions struct {
	// Name is what the receiver calls the content; empty: it has no name.
	Name string
	// Expires is when the ticket ends; zero: never.
	Expires time.Time
	// Public advertises the CID and serves it to everyone, as an add does.
	Public bool
	// Legacy issues a ticket for programs that cannot prove one. While it lives, the content goes to every peer that
	// knows its CID.
	Legacy bool
	// Internet has the ticket's holders meet through the public IPFS network, which is used for relays and the
	// ticket's rendezvous key alone. There the content goes only to peers with the ticket, Public or not. It cannot
	// be combined with Legacy or Options.PSK. Options.Internet makes it the default for all but legacy tickets.
	Internet bool
}

func (o *ShareOptions) private() bool { return o != nil && !o.Public && !o.Legacy }

// Share is content that others get by a ticket. It is kept while one of its tickets lives, as if it was pinned.
type Share struct {
	Cid     cid.Cid   `json:"cid"`
	Name    string    `json:"name,omitempty"` // in the newest ticket
	Size    uint64    `json:"size"`           // bytes
	Folder  bool      `json:"folder,omitempty"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"` // of the last ticket
	Public  bool      `json:"public,omitempty"` // one of its tickets is
	Legacy  bool      `json:"legacy,omitempty"` // one of its tickets is
}

// PublicOnly returns a context for reading on behalf of strangers, as a public gateway does. A Session made with it,
// and a Get of Local with it, treat the blocks that only tickets hold as if no peer had them.
func PublicOnly(ctx context.Context) context.Context { return holders.PublicOnly(ctx) }

// openShares reads the private blocks' labels and all tickets.
func (n *Node) openShares(ctx context.Context) (err error) {
	n.access, err = access.Open(ctx, access.Options{State: n.state, Store: n.store.Store, Roots: n.keeper.Roots, Changed: n.accessChanged})
	if err != nil {
		return err
	}
	n.holders, err = holders.Open(ctx, holders.Options{State: n.format2State(), Store: n.store.Store, Labels: n.access, Life: n.life, Logger: n.log})
	if err != nil {
		return err
	}
	n.shares, err = share.Open(ctx, share.Options{
		State:     n.state,
		ReadOnly:  n.readOnly,
		Upgrade:   n.upgrade,
		Protect:   n.access.Protect,
		Changed:   n.holders.Issued,
		Unprovide: func(ctx context.Context, keys ...cid.Cid) error { return n.promises.Unprovide(ctx, keys...) },
		Remove:    n.keeper.Remove,
		Logger:    n.log,
	})
	if err != nil {
		return err
	}
	n.keeper.Add(n.shares)
	n.keeper.Watch(n.access.RootChanged)
	n.background("shares", n.shares.Run)
	n.background("access", func(ctx context.Context) error { n.access.Settle(ctx); return nil })
	return nil
}

// accessChanged applies a change of the private blocks to running transfers and provider records.
func (n *Node) accessChanged(ctx context.Context, hidden bool) {
	n.holders.Reconsider()
	if hidden {
		n.keepPromises(ctx)
	}
}

// share issues a ticket for what was added. When it returns nil, the ticket is on disk, and so is the order to
// advertise its key.
func (n *Node) share(ctx context.Context, root unixfs.Link, o ShareOptions, issued func(string)) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return fmt.Errorf("share %s: %w", root.Cid, err)
	}
	defer call.End(&err)
	if o.Legacy && o.Internet {
		return fmt.Errorf("share %s: %w", root.Cid, ticket.ErrLegacyInternet)
	}
	if !o.Legacy {
		if o.Internet, err = n.wantsInternet(o.Internet); err == nil {
			err = n.upgrade() // the first release would collect it
		}
		if err != nil {
			return fmt.Errorf("share %s: %w", root.Cid, err)
		}
	}
	s := share.Share{Cid: root.Cid, Size: root.Size, Folder: root.Type == unixfs.TypeDir}
	if s.Folder {
		s.Size = root.Tsize
	}
	if s, err = n.shares.Issue(ctx, s, share.Ticket{Name: o.Name, Expires: o.Expires, Public: o.Public, Legacy: o.Legacy, Internet: o.Internet}); err != nil {
		return fmt.Errorf("share %s: %w", root.Cid, err)
	}
	if err := n.provide(ctx, s.Root().Advertise...); err != nil || issued == nil || n.host == nil {
		return err
	}
	text := n.ticketText(ctx, s)
	call.Aside(func() { issued(text) })
	return nil
}

// Shares yields what is shared, in the order of CIDs.
func (n *Node) Shares(ctx context.Context) iter.Seq2[Share, error] {
	return admitted(ctx, n, func(ctx context.Context) iter.Seq2[Share, error] {
		return func(yield func(Share, error) bool) {
			list, err := n.shares.List(ctx)
			if err != nil {
				yield(Share{}, err)
			}
			for _, s := range list {
				if !yield(Share{Cid: s.Cid, Name: s.Newest().Name, Size: s.Size, Folder: s.Folder, Created: s.Created,
					Expires: s.Expires(), Public: s.Public(), Legacy: s.Legacy()}, nil) {
					return
				}
			}
		}
	})
}

// Unshare withdraws all tickets of a share for good, and removes its blocks unless something else needs them. The
// error is ErrNotShared when there is no such share.
func (n *Node) Unshare(ctx context.Context, root cid.Cid) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err == nil {
		defer call.End(&err)
		err = n.shares.Unshare(ctx, root)
	}
	if err != nil {
		return fmt.Errorf("unshare %s: %w", root, err)
	}
	return nil
}

// Receivers reports how far the peers are that fetch a share from this node.
func (n *Node) Receivers(root cid.Cid) []exchange.Receiver {
	if n.exchange == nil {
		return nil
	}
	return n.exchange.Receivers(root)
}

// IsOut reports whether the receivers of a share have all of it between them, and so can do without this node.
func (n *Node) IsOut(root cid.Cid) bool {
	if n.exchange == nil {
		return false
	}
	have, of := n.exchange.Elsewhere(root)
	return of > 0 && have == of
}
