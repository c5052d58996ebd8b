package control

import (
	"context"
	"errors"
	"iter"
	"net/url"
	"strconv"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/node"
)

// Follower is a peer that follows a live share, or has done so. See node.Follower.
type Follower struct {
	Peer string `json:"peer"`
	// Version is the root that the peer says it has on disk. It is empty before its first.
	Version   string    `json:"version,omitempty"`
	Sequence  uint64    `json:"sequence,omitempty"`
	Current   bool      `json:"current"` // that version is the newest
	Contact   time.Time `json:"contact,omitzero"`
	Connected bool      `json:"connected"`
	Partial   bool      `json:"partial,omitempty"`
	Once      bool      `json:"once,omitempty"`
	Copy      bool      `json:"copy"`
}

// Copies describes who else has the newest version of a live share. See node.Copies.
type Copies struct {
	Version   string     `json:"version"`
	Have      int        `json:"have"`
	Wanted    int        `json:"wanted"`
	Followers []Follower `json:"followers,omitempty"`
}

// LiveVersion is a version of a live share. See node.LiveVersion.
type LiveVersion struct {
	Cid      string    `json:"cid"`
	Replaced time.Time `json:"replaced,omitzero"`
	Stored   bool      `json:"stored"`
}

// Followers yields the connected ones among the followers that Copies lists.
func (c *Client) Followers(ctx context.Context, live string) iter.Seq2[Follower, error] {
	return items[Follower](ctx, c, "live/followers", url.Values{"live": {live}})
}

// Copies lists the known followers of the share with that ShareOptions.Live.
func (c *Client) Copies(ctx context.Context, live string) (Copies, error) {
	return get[Copies](ctx, c, "live/copies", url.Values{"live": {live}})
}

// WantCopies sets Copies.Wanted, or with 0 restores its default.
func (c *Client) WantCopies(ctx context.Context, live string, count int) error {
	_, err := post[struct{}](ctx, c, "live/copies", url.Values{"live": {live}, "count": {strconv.Itoa(count)}})
	return err
}

// WaitCopies returns when count followers have the newest version of a live share on disk; see node.Node.WaitCopies.
func (c *Client) WaitCopies(ctx context.Context, live, version string, count int) error {
	_, err := post[struct{}](ctx, c, "live/wait", url.Values{"live": {live}, "ref": {version}, "count": {strconv.Itoa(count)}})
	return err
}

// ForgetFollower removes a follower that is away from the Copies of a live share.
func (c *Client) ForgetFollower(ctx context.Context, live, follower string) error {
	_, err := post[struct{}](ctx, c, "live/forget", url.Values{"live": {live}, "peer": {follower}})
	return err
}

// LiveVersions yields the versions of a live share, newest first.
func (c *Client) LiveVersions(ctx context.Context, live string) iter.Seq2[LiveVersion, error] {
	return items[LiveVersion](ctx, c, "live/versions", url.Values{"live": {live}})
}

// RevertLive publishes one of the LiveVersions again, as the newest.
func (c *Client) RevertLive(ctx context.Context, live, version string) error {
	_, err := post[struct{}](ctx, c, "live/revert", url.Values{"live": {live}, "ref": {version}})
	return err
}

func copiesOf(c node.Copies) Copies {
	x := Copies{Version: c.Version.String(), Have: c.Have, Wanted: c.Wanted}
	for _, f := range c.Followers {
		x.Followers = append(x.Followers, Follower{Peer: f.Peer.String(), Version: textOrEmpty(f.Version), Sequence: f.Sequence,
			Current: f.Version == c.Version, Contact: f.Contact, Connected: f.Connected, Partial: f.Partial, Once: f.Once, Copy: f.Copy})
	}
	return x
}

func (s *server) followers(ctx context.Context, r *request) (any, error) {
	c, err := s.node.Copies(ctx, r.text("live"))
	for _, f := range copiesOf(c).Followers {
		if f.Connected && err == nil {
			err = r.out.item(f)
		}
	}
	return nil, err
}

func (s *server) copies(ctx context.Context, r *request) (any, error) {
	c, err := s.node.Copies(ctx, r.text("live"))
	return copiesOf(c), err
}

func (s *server) wantCopies(ctx context.Context, r *request) (any, error) {
	count := int(r.number("count", 31))
	if r.err != nil {
		return nil, r.err
	}
	return nil, s.node.WantCopies(ctx, r.text("live"), count)
}

func (s *server) waitCopies(ctx context.Context, r *request) (any, error) {
	version, count := r.cid(), int(r.number("count", 31))
	if r.err != nil {
		return nil, r.err
	}
	return nil, s.node.WaitCopies(ctx, r.text("live"), version, count)
}

func (s *server) forgetFollower(ctx context.Context, r *request) (any, error) {
	follower, err := peer.Decode(r.text("peer"))
	if err != nil {
		r.fail("peer", errors.New("use a follower's peer ID"))
		return nil, r.err
	}
	return nil, s.node.ForgetFollower(ctx, r.text("live"), follower)
}

func (s *server) liveVersions(ctx context.Context, r *request) (any, error) {
	list, err := s.node.LiveVersions(ctx, r.text("live"))
	for _, v := range list {
		if err == nil {
			err = r.out.item(LiveVersion{v.Cid.String(), v.Replaced, v.Stored})
		}
	}
	return nil, err
}

func (s *server) revertLive(ctx context.Context, r *request) (any, error) {
	version := r.cid()
	if r.err != nil {
		return nil, r.err
	}
	return nil, s.node.RevertLive(ctx, r.text("live"), version)
}
