package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
	"github.com/p2pnode/p2pnode/unixfs"
)

// ErrVersionGone means that the repo does not have all of an earlier version of a live share.
var ErrVersionGone = errors.New("the repo does not keep that version")

// LiveVersion is a version of a live share of this node.
type LiveVersion struct {
	Cid      cid.Cid   `json:"cid"`
	Replaced time.Time `json:"replaced,omitzero"` // when the next was published; zero for the newest
	Stored   bool      `json:"stored"`            // the repo has all of it. It has no copy of an earlier in-place version.
}

// LiveVersions lists the versions of the share with that ShareOptions.Live, newest first. The repo keeps two, and lists
// older ones for up to 7 days. The error may be ErrNotShared.
func (n *Node) LiveVersions(ctx context.Context, live string) ([]LiveVersion, error) {
	return admitCall(ctx, n, "list versions", func(ctx context.Context) ([]LiveVersion, error) {
		s, err := n.shares.FindLive(live)
		if err != nil {
			return nil, err
		}
		list := []LiveVersion{{Cid: s.Content(), Stored: true}}
		for _, r := range slices.Backward(s.Live.Replaced) {
			list = append(list, LiveVersion{Cid: r.Root, Replaced: time.Unix(r.Time, 0).UTC(), Stored: n.storesVersion(ctx, s, r.Root)})
		}
		return list, ctx.Err()
	})
}

// storesVersion costs the difference between a version and the newest.
func (n *Node) storesVersion(ctx context.Context, s share.Share, version cid.Cid) bool {
	err := n.walkChanges(ctx, s.Content(), version, func(node dag.Node) error {
		if node.Absent() {
			return node.Err
		}
		if s.InPlace && n.files.Refers(node.Cid) { // its file has changed since
			_, err := n.files.Get(ctx, node.Cid)
			return err
		}
		return nil
	})
	return err == nil
}

// RevertLive publishes one of the LiveVersions again, as the newest. The error is ErrVersionGone unless that is Stored.
func (n *Node) RevertLive(ctx context.Context, live string, version cid.Cid) error {
	return n.do(ctx, "revert to "+version.String(), func(ctx context.Context) error {
		s, err := n.shares.FindLive(live)
		if err != nil {
			return err
		}
		listed := version == s.Content() || slices.ContainsFunc(s.Live.Replaced, func(r share.Replaced) bool { return r.Root == version })
		if !listed {
			return fmt.Errorf("%w: it is none of this share's", ErrVersionGone)
		}

		defer n.store.Hold(version)()
		if !n.storesVersion(ctx, s, version) {
			return ErrVersionGone
		}
		root, err := unixfs.Stat(ctx, n.store, version)
		if err != nil {
			return err
		}
		return n.share(ctx, root, ShareOptions{Live: live, Update: true}, s.InPlace, nil)
	})
}
