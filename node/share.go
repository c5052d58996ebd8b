package node

import (
	"context"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/access/followers"
	"github.com/p2pnode/p2pnode/node/internal/access/holders"
	"github.com/p2pnode/p2pnode/node/internal/access/receivers"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Errors of shares.
var (
	// ErrNotShared means that there is no such share or ticket.
	ErrNotShared = share.ErrNotShared
	// ErrSharesMax means that there are too many shares.
	ErrSharesMax = share.ErrSharesMax
	// ErrPrivate means that a call would reveal a private block to peers without a ticket.
	ErrPrivate = access.ErrPrivate
)

// sharing is the part of a Node that issues and opens tickets, and controls access to blocks.
type sharing struct {
	access     *access.Blocks
	peerBlocks *access.Served // nil when offline
	shares     *share.Set
	holders    *holders.Holders
	followers  *followers.Book
	receivers  *receivers.Book
	outdating  *outdating // shared with the views of Public
	routing
}

// ShareOptions are the terms of a ticket. Each add with ShareOptions issues a new ticket; earlier tickets for the
// same content keep their own terms.
type ShareOptions struct {
	// Name is the content's name for the receiver; it may be empty.
	Name string
	// Expires is the ticket's expiry; zero means never.
	Expires time.Time
	// Public advertises the CID and serves it to everyone, as an add does.
	Public bool
	// Internet makes the ticket's holders meet through the public IPFS network, which is used only for relays and the
	// ticket's rendezvous key. Peers there need the ticket, even with Public. It cannot be combined with Options.PSK.
	// Options.Internet makes it the default.
	Internet bool
	// Live makes the content the newest version of a live share, whose ticket stays the same; see Node.Follow. It
	// identifies the share in this repo, as a folder's path can, and is sent to no peer. The first add sets the terms,
	// and others are ErrLiveTerms. Public then also publishes /ipns/ and the share's CID as a name.
	Live string
	// Series labels a live share, so that a publisher can find it among the Shares from another folder. The first label stays.
	Series string
	// Update continues a live share under its terms, and fails with ErrNotShared if that has ended.
	Update bool
}

func (o *ShareOptions) private() bool { return o != nil && !o.Public }

// Share is content that peers fetch by ticket. It is kept like a pin while one of its tickets is valid.
type Share struct {
	Cid     cid.Cid   `json:"cid"`
	Name    string    `json:"name,omitempty"` // in the newest ticket
	Size    uint64    `json:"size"`           // bytes
	Folder  bool      `json:"folder,omitempty"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"`   // of the last ticket
	Public  bool      `json:"public,omitempty"`   // has a public ticket
	Legacy  bool      `json:"legacy,omitempty"`   // has a ticket of release 0.6.0 or earlier that needs no proof
	InPlace bool      `json:"in_place,omitempty"` // was shared with AddOptions.InPlace alone
	Paused  bool      `json:"paused,omitempty"`   // has a paused ticket: see Node.ResumeShare

	// A live share is listed by the CID of its key.
	Live    string  `json:"live,omitempty"`   // see ShareOptions
	Series  string  `json:"series,omitempty"` // see ShareOptions
	Version cid.Cid `json:"version,omitzero"` // its newest root
	// Restored means that it was resumed after a restore, and its publisher has not recorded its exclusions since.
	Restored bool `json:"restored,omitempty"`
}

// openShares opens the private blocks' labels and the tickets.
func (n *Node) openShares(ctx context.Context, o Options) (err error) {
	n.access, err = access.Open(ctx, access.Options{State: n.state, Collector: n.collector, Known: n.files.Known(), Copy: n.files.Copy,
		IsLeaf: n.files.IsLeaf, Indexes: n.indexes, Changed: n.accessChanged})
	if err != nil {
		return err
	}

	// The holders, the receivers and the shares need each other. The shares open last, and are reached through functions.
	fate := func(ctx context.Context, root cid.Cid, id string) (bool, time.Time, error) {
		return n.shares.Fate(ctx, root, id)
	}
	n.receivers = receivers.New(receivers.Options{State: n.state, Fate: fate, Logger: n.log})
	n.followers = followers.New(followers.Options{State: n.state, Share: n.describeLive, Logger: n.log})
	n.holders, err = holders.Open(ctx, holders.Options{State: n.state, Store: n.files.Known(), Blocks: n.access, Life: n.life, Logger: n.log,
		IsLeaf: n.files.IsLeaf, Denies: n.denylists.Denies, Keeps: n.keeps, Admitted: n.receivers.Note, Refused: n.receivers.Refused,
		Followers: n.followers, Shares: func(ctx context.Context) []share.Share { return n.shares.Legible(ctx) }})
	if err != nil {
		return err
	}

	var lastWithdrawal string
	if o.Withdrawals != "" {
		lastWithdrawal = filepath.Join(o.Withdrawals, n.id.String())
	}
	n.shares, err = share.Open(ctx, share.Options{
		State:          n.state,
		Indexes:        n.indexes,
		ReadOnly:       n.readOnly,
		LastWithdrawal: lastWithdrawal,
		Protect:        n.access.Protect,
		Changed:        n.shareChanged,
		Ended:          n.receivers.Review,
		Unprovide:      func(ctx context.Context, keys ...cid.Cid) error { return n.provider.Unprovide(ctx, keys...) },
		Remove:         n.removeShared,
		Logger:         n.log,

		AcceptVersion: n.acceptVersion,
	})
	if err != nil {
		return err
	}

	n.collector.Add(n.shares)
	n.collector.Add(share.Previous{Shares: n.shares})
	n.collector.Watch(n.access.RootChanged)

	n.background("keyring", func(context.Context) error { n.holders.Load(); return nil })
	n.background("shares", n.shares.Run)
	n.background("receivers", func(ctx context.Context) error { return n.receivers.Run(ctx, n.lineToReceivers()) })
	n.background("followers", n.followers.Run)
	n.background("access", n.access.Run)
	n.outdating = &outdating{published: make(chan struct{}, 1)}
	n.background("old versions", n.runOutdating)
	return nil
}

// keeps reports whether a root is pinned, or an unfinished download.
func (n *Node) keeps(ctx context.Context, root cid.Cid) bool {
	return n.pins.Has(ctx, root) || n.downloads.Has(ctx, root)
}

// accessChanged applies a change of the private blocks to running transfers and provider records.
func (n *Node) accessChanged(ctx context.Context, hidden []cid.Cid) {
	n.holders.Reconsider()
	if len(hidden) == 0 {
		return
	}
	if err := n.provider.Unprovide(ctx, hidden...); err != nil && ctx.Err() == nil {
		n.log.Warn("cannot withdraw the provider records of private blocks", "err", err) // the next start or collection does
	}
}

// share issues a ticket for an added DAG. When it returns nil, the ticket is on disk, and so is the request to
// advertise its key.
func (n *Node) share(ctx context.Context, root unixfs.Link, o ShareOptions, inPlace bool, issued func(string)) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return fmt.Errorf("share %s: %w", root.Cid, err)
	}
	defer call.End(&err)

	if o.Internet, err = n.wantsInternet(o.Internet); err != nil {
		return fmt.Errorf("share %s: %w", root.Cid, err)
	}

	s := share.Share{Cid: root.Cid, Size: root.Size, Folder: root.Type == unixfs.TypeDir, InPlace: inPlace}
	if s.Folder {
		s.Size = root.Tsize
	}
	terms := share.Ticket{Name: o.Name, Expires: o.Expires, Public: o.Public, Internet: o.Internet}
	if o.Live != "" || o.Update {
		s, err = n.publish(ctx, s, terms, o)
	} else {
		s, err = n.shares.Issue(ctx, s, terms)
	}
	if err != nil || (o.Update && !s.Public()) { // whose only key is advertised already
		return opError("share "+root.Cid.String(), err)
	}

	// Advertise the ticket's key. Its text goes to the caller only if the node is online and this is no update.
	if err := n.provide(ctx, s.Root().Advertise...); err != nil || issued == nil || n.host == nil || o.Update {
		return err
	}
	text := n.ticketText(ctx, s)
	call.Aside(func() { issued(text) })
	return nil
}

// Shares yields the shares, ordered by CID.
func (n *Node) Shares(ctx context.Context) iter.Seq2[Share, error] {
	return admitList(ctx, n, n.shares.List, func(_ context.Context, s share.Share) (Share, error) { return shareOf(s), nil })
}

func shareOf(s share.Share) Share {
	return Share{Cid: s.Cid, Name: s.Newest().Name, Size: s.Size, Folder: s.Folder, Created: s.Created,
		Expires: s.Expires(), Public: s.Public(), Legacy: s.Legacy(), InPlace: s.InPlace, Paused: s.Paused(),
		Live: string(s.Live.ID), Series: s.Live.Series, Version: s.Live.Head.Root, Restored: s.Live.Restored}
}

// FindShare returns the share of a root, or ErrNotShared.
func (n adapterAPI) FindShare(ctx context.Context, root cid.Cid) (Share, error) {
	return admitCall(ctx, n.Node, "find share "+root.String(), func(ctx context.Context) (Share, error) {
		s, err := n.shares.Get(ctx, root)
		return shareOf(s), err
	})
}

// FirstShares returns the start of Shares, and how many follow it.
func (n adapterAPI) FirstShares(ctx context.Context, limit int) (list []Share, more int, err error) {
	err = n.admit(ctx, "list shares", func(ctx context.Context) error {
		first, rest, err := n.shares.First(ctx, limit)
		for _, s := range first {
			list = append(list, shareOf(s))
		}
		more = rest
		return err
	})
	return list, more, err
}

// Unshare permanently withdraws all tickets of a share, and removes its blocks unless they are needed otherwise. The
// receivers are told in the background: see [Node.TellReceivers]. The error is ErrNotShared if there is no such share.
func (n *Node) Unshare(ctx context.Context, root cid.Cid) error {
	return n.do(ctx, "unshare "+root.String(), func(ctx context.Context) error { return n.shares.Unshare(ctx, root) })
}

// ResumeShare makes all paused tickets of a share work again. The error is ErrNotShared if there is no such share.
//
// Restore pauses each ticket that it adds, since a backup cannot know of later withdrawals. A paused ticket lets nobody
// read, even if it is public, and a paused live share refuses new versions with ErrPaused. Followers wait meanwhile.
func (n *Node) ResumeShare(ctx context.Context, root cid.Cid) error {
	return n.do(ctx, "resume share "+root.String(), func(ctx context.Context) error {
		s, err := n.shares.Resume(ctx, root)
		if err != nil {
			return err
		}
		return n.provide(ctx, s.Root().Advertise...)
	})
}

// ResumeTicket is ResumeShare for one ticket, given its text or ID. It returns its share's root.
func (n *Node) ResumeTicket(ctx context.Context, textOrID string) (cid.Cid, error) {
	return admitCall(ctx, n, "resume ticket", func(ctx context.Context) (cid.Cid, error) {
		id, err := ticketID(textOrID)
		if err != nil {
			return cid.Undef, err
		}
		s, err := n.shares.ResumeTicket(ctx, id)
		if err != nil {
			return cid.Undef, err
		}
		return s.Cid, n.provide(ctx, s.Root().Advertise...)
	})
}

// pausedContent returns the content of each share that has a paused ticket.
func (n *Node) pausedContent(ctx context.Context) (roots []cid.Cid) {
	for _, s := range n.shares.Legible(ctx) {
		if s.Paused() {
			roots = append(roots, s.Content())
		}
	}
	return roots
}

// Receivers reports the progress of the peers that fetch a share from this node.
func (n *Node) Receivers(root cid.Cid) []exchange.Receiver {
	if n.exchange == nil {
		return nil
	}
	return n.exchange.Receivers(root)
}

// Served returns the roots that have Receivers, or new Downloaders.
func (n adapterAPI) Served() []cid.Cid {
	if n.exchange == nil {
		return nil
	}
	roots := n.exchange.Served()
	for _, root := range n.holders.Downloaded() {
		if !slices.Contains(roots, root) {
			roots = append(roots, root)
		}
	}
	return roots
}

// IsOut reports whether a share's receivers together hold all of it, and so no longer need this node.
func (n *Node) IsOut(root cid.Cid) bool {
	if n.exchange == nil {
		return false
	}
	have, of := n.exchange.Elsewhere(root)
	return of > 0 && have == of
}
