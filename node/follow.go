package node

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/access/followers"
	"github.com/p2pnode/p2pnode/node/internal/access/holders"
	"github.com/p2pnode/p2pnode/node/internal/routing/namesys"
	"github.com/p2pnode/p2pnode/unixfs"
)

// The pause between two lookups of a followed name doubles between these bounds while the name does not change.
const namePauseMin, namePauseMax = 2 * time.Second, 30 * time.Second

// A new node gets joinTimeMax to meet its first DHT server, and repeats a name's lookup after each joinPause.
const joinTimeMax, joinPause = 10 * time.Second, 250 * time.Millisecond

// Errors of Newest and Follow.
var (
	// ErrNoVersion means that no holder of a live ticket can be reached.
	ErrNoVersion = holders.ErrNoVersion
	// ErrNotLive means a reference that never changes, such as a CID or an ordinary ticket.
	ErrNotLive = errors.New("only a live ticket or an /ipns/ name has versions")
)

// The values of Version.Source.
const (
	SourcePublisher = holders.SourcePublisher // the publisher answers, or is this node
	SourceFollowers = holders.SourceFollowers // only other holders of the ticket are connected
	SourceName      = "name"                  // the name resolves
	SourceNone      = holders.SourceNone      // a new version would go unnoticed
)

// Version is the content that a live ticket or a name stands for at one time. Read it by its CID.
type Version struct {
	Cid cid.Cid `json:"cid"`
	// Sequence rises with each version of a ticket or an IPNS name. It is 0 for a domain.
	Sequence uint64 `json:"sequence"`
	// Source says from where the next version can come.
	Source string `json:"source"`
}

// liveRef is a live ticket, or else a name.
type liveRef struct {
	ticket ticket.Ticket
	name   namesys.Path
}

func parseLive(ref string) (r liveRef, err error) {
	if IsName(ref) {
		r.name, err = namesys.ParsePath(ref)
		return r, err
	}
	r.ticket, err = ticket.Parse(ref)
	ordinaryTicket := err == nil && !r.ticket.Live
	if ordinaryTicket || errors.Is(err, ticket.ErrTicket) {
		err = ErrNotLive
	}
	return r, err
}

// Newest returns the newest version of a live ticket, which it opens, or of /ipns/NAME with an optional path. It
// asks a ticket's publisher, or failing that its other holders; the error is ErrNoVersion if none answers.
func (n *Node) Newest(ctx context.Context, ref string) (Version, error) {
	return admitCall(ctx, n, "find the newest version", func(ctx context.Context) (Version, error) {
		r, err := parseLive(ref)
		if err != nil {
			return Version{}, err
		}
		if !r.ticket.Live {
			return n.newestOfName(ctx, r.name)
		}
		if err := n.openTicket(ctx, r.ticket); err != nil {
			return Version{}, err
		}
		v, err := n.holders.Newest(ctx, r.ticket)
		return Version(v), err
	})
}

func (n *Node) newestOfName(ctx context.Context, name namesys.Path) (Version, error) {
	value, sequence, err := n.names.Newest(ctx, name)
	for errors.Is(err, dht.ErrNoPeers) && time.Since(n.began) < joinTimeMax && backoff.Sleep(ctx, joinPause) {
		value, sequence, err = n.names.Newest(ctx, name)
	}
	if err != nil {
		return Version{}, err
	}
	path, err := unixfs.ParsePath(value)
	if err != nil {
		return Version{}, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	root, err := n.Public().Session(ctx).find(ctx, path) // a stranger has chosen the path
	return Version{root, sequence, SourceName}, err
}

// Follow yields the Newest version, and again whenever one of its fields changes. It skips the versions that the loop
// is too slow for, never goes back, and waits out any outage. It ends with an error, such as ErrWithdrawn, ErrExpired or
// that of ctx.
//
// It fetches no content, but keeps the fetched blocks of the last two versions from collection. The followers of a
// ticket find each other, and pass on versions and blocks also without the publisher.
func (n *Node) Follow(ctx context.Context, ref string) iter.Seq2[Version, error] {
	return admitSeq(ctx, n, func(ctx context.Context, yield func(Version, error) bool) {
		var held cid.Cid
		releaseOlder, release := func() {}, func() {}
		defer func() { releaseOlder(); release() }()
		err := n.follow(ctx, ref, func(v Version) bool {
			if v.Cid != held {
				releaseOlder()
				held, releaseOlder, release = v.Cid, release, n.store.Hold(v.Cid)
			}
			return yield(v, nil)
		})
		if err != nil {
			yield(Version{}, opError("follow", err))
		}
	})
}

func (n *Node) follow(ctx context.Context, ref string, yield func(Version) bool) error {
	r, err := parseLive(ref)
	switch {
	case err != nil:
		return err
	case n.host == nil:
		return ErrOffline
	case !r.ticket.Live:
		return n.followName(ctx, r.name, yield)
	}
	if err := n.openTicket(ctx, r.ticket); err != nil {
		return err
	}
	return n.holders.Follow(ctx, r.ticket, func(v holders.Version) bool { return yield(Version(v)) })
}

func (n *Node) followName(ctx context.Context, name namesys.Path, yield func(Version) bool) error {
	var last Version
	for unchanged := 0; ; unchanged++ {
		v, err := n.newestOfName(ctx, name)
		if ctx.Err() != nil || errors.Is(err, ErrDenied) {
			return cmp.Or(ctx.Err(), err)
		}
		if err != nil || v.Sequence < last.Sequence {
			n.log.Debug("cannot resolve a followed name", "name", name.Name, "err", err)
			v = Version{last.Cid, last.Sequence, SourceNone}
		}
		if v != last && v.Cid.Defined() {
			last, unchanged = v, 0
			if !yield(v) {
				return nil
			}
		}
		backoff.Sleep(ctx, backoff.Delay(namePauseMin, namePauseMax, unchanged))
	}
}

// Applied lets the publisher of a followed ticket know that the caller has all of a version. A name has no receipts.
func (n adapterAPI) Applied(ref string, v Version) {
	n.applied(ref, followers.Receipt{Cid: v.Cid, Sequence: v.Sequence})
}

// AppliedInPart is Applied for a caller that takes only some files of each version.
func (n adapterAPI) AppliedInPart(ref string, v Version) {
	n.applied(ref, followers.Receipt{Cid: v.Cid, Sequence: v.Sequence, Partial: true})
}

func (n *Node) applied(ref string, r followers.Receipt) {
	if t, err := ticket.Parse(ref); err == nil {
		n.holders.Applied(t, r)
	}
}

// TakeLeave delivers the news of Applied for a caller that runs no Follow. It gives up after a few seconds.
func (n adapterAPI) TakeLeave(ctx context.Context, ref string) {
	if t, err := ticket.Parse(ref); err == nil && n.host != nil {
		ctx, unbind := n.life.Bind(ctx)
		defer unbind()
		n.holders.TakeLeave(ctx, t)
	}
}

// Contact returns when the publisher of a followed ticket last named its newest version. It is zero if the publisher has
// not done so since Open, and for a name.
func (n adapterAPI) Contact(ref string) time.Time {
	t, err := ticket.Parse(ref)
	if err != nil {
		return time.Time{}
	}
	return n.holders.Contact(t)
}
