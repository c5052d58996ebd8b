package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/node/internal/access/followers"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
)

// CopiesMax is how many followers of a live share are remembered, and so how many copies can be wanted.
const CopiesMax = followers.PerShareMax

// Errors of a live share's copies.
var (
	// ErrNotFollower means that a live share has no such follower.
	ErrNotFollower = followers.ErrUnknown
	// ErrFollowing means that a follower cannot be forgotten, since it is connected.
	ErrFollowing = followers.ErrConnected
	// ErrReplaced means that a version is not the newest of its live share.
	ErrReplaced = errors.New("it is no longer the share's newest version")
)

// Follower is a peer that follows a live share of this node, or has done so. Its version is its own claim.
type Follower struct {
	Peer      peer.ID   `json:"peer"`
	Version   cid.Cid   `json:"version,omitzero"` // the last that it has had on disk; undefined before its first
	Sequence  uint64    `json:"sequence,omitempty"`
	Contact   time.Time `json:"contact"` // when it was last heard
	Connected bool      `json:"connected"`
	Partial   bool      `json:"partial,omitempty"` // it takes only some of the files
	Once      bool      `json:"once,omitempty"`    // it leaves after each update
	// Copy means that it has all of the newest version, and is connected unless it is one that leaves.
	Copy bool `json:"copy"`
}

// Copies describes who else has the newest version of a live share.
type Copies struct {
	Version cid.Cid `json:"version"`
	Have    int     `json:"have"` // the followers that are a Copy
	// Wanted is the number of [Node.WantCopies], or else that of the followers that have ever had a whole version.
	Wanted    int        `json:"wanted"`
	Followers []Follower `json:"followers,omitempty"` // by their IDs
}

// Copies lists the followers of the share with that ShareOptions.Live. One that has had a version is remembered until
// [Node.ForgetFollower], also across restarts. The error may be ErrNotShared.
func (n *Node) Copies(ctx context.Context, live string) (Copies, error) {
	return admitCall(ctx, n, "list copies", func(ctx context.Context) (Copies, error) {
		s, err := n.shares.FindLive(live)
		if err != nil {
			return Copies{}, err
		}
		list, err := n.followers.List(ctx, s.Cid)

		c := Copies{Version: s.Content(), Wanted: s.Live.Copies}
		for _, f := range list {
			isCopy := f.IsCopy(c.Version)
			c.Followers = append(c.Followers, Follower{Peer: f.Peer, Version: f.Cid, Sequence: f.Sequence, Contact: f.Contact.UTC(),
				Connected: f.Connected, Partial: f.Partial, Once: f.Once, Copy: isCopy})
			if isCopy {
				c.Have++
			}
			if s.Live.Copies == 0 && f.Cid.Defined() && !f.Partial {
				c.Wanted++
			}
		}
		return c, err
	})
}

// WantCopies sets Copies.Wanted of a live share, or with 0 restores its default. The node places no copies itself.
func (n *Node) WantCopies(ctx context.Context, live string, count int) error {
	return n.do(ctx, "want copies", func(ctx context.Context) error {
		if err := checkCopies(count); err != nil {
			return err
		}
		return n.shares.WantCopies(ctx, live, count)
	})
}

func checkCopies(count int) error {
	if count < 0 || count > CopiesMax {
		return fmt.Errorf("%w: it can have 0 to %d known copies", ErrLiveTerms, CopiesMax)
	}
	return nil
}

// WaitCopies returns when count followers have reported all of a live share's newest version on disk, since that was last
// published. The error is ErrReplaced once another version is the newest, and ErrNotShared once the share has ended.
func (n *Node) WaitCopies(ctx context.Context, live string, version cid.Cid, count int) error {
	return n.do(ctx, "wait for copies of "+version.String(), func(ctx context.Context) error {
		if err := checkCopies(count); err != nil {
			return err
		}
		first, err := n.shares.FindLive(live)
		if err != nil {
			return err
		}

		for {
			news := n.followers.News()
			have, err := n.countReceipts(ctx, first, version)
			switch {
			case err != nil || have >= count:
				return err
			case n.host == nil:
				return ErrOffline
			case !notify.Wait(ctx, news):
				return ctx.Err()
			}
		}
	})
}

// countReceipts counts the followers that have reported all of a version, under the head of s or a later one. An older
// receipt for the same content may be that of a machine which is long gone.
func (n *Node) countReceipts(ctx context.Context, s share.Share, version cid.Cid) (count int, _ error) {
	now, err := n.shares.Get(ctx, s.Cid)
	if err != nil {
		return 0, err
	}
	if now.Content() != version {
		return 0, ErrReplaced
	}

	list, err := n.followers.List(ctx, s.Cid)
	for _, f := range list {
		if f.Cid == version && !f.Partial && f.Sequence >= s.Live.Head.Sequence {
			count++
		}
	}
	return count, err
}

// ForgetFollower removes a follower that is away from the Copies of a live share. It keeps its ticket, and is listed again
// if it returns. The error may be ErrNotFollower or ErrFollowing.
func (n *Node) ForgetFollower(ctx context.Context, live string, follower peer.ID) error {
	return n.do(ctx, "forget follower "+follower.String(), func(ctx context.Context) error {
		s, err := n.shares.FindLive(live)
		if err != nil {
			return err
		}
		return n.followers.Forget(ctx, s.Cid, follower)
	})
}

// describeLive implements followers.Options.Share.
func (n *Node) describeLive(ctx context.Context, key cid.Cid) (name string, ended bool) {
	s, err := n.shares.Get(ctx, key)
	return s.Newest().Name, errors.Is(err, ErrNotShared)
}

// shareChanged implements share.Options.Changed.
func (n *Node) shareChanged(s share.Share) {
	n.holders.Issued(s)
	n.followers.ShareChanged()
}

// LiveShares returns the live ones of Shares, and reads no other.
func (n adapterAPI) LiveShares() (list []Share) {
	for _, s := range n.shares.ListLive() {
		list = append(list, shareOf(s))
	}
	return list
}
