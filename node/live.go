package node

import (
	"context"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/node/internal/access/share"
	"github.com/p2pnode/p2pnode/node/internal/routing/namesys"
)

const (
	// liveSizeMax bounds ShareOptions.Live in bytes, at the longest path of Linux.
	liveSizeMax = 4096
	// exclusionsSizeMax bounds the exclusions of a live share in bytes. Each version rewrites them with the share.
	exclusionsSizeMax = 1 << 20
	// liveTTL is how long resolvers may cache the name of a public live share.
	liveTTL = 10 * time.Second
)

// ErrLiveTerms means ShareOptions that the ticket of a live share does not have, or cannot have.
var ErrLiveTerms = share.ErrLiveTerms

// publish makes the DAG that s describes the newest version of a live share.
func (n *Node) publish(ctx context.Context, s share.Share, terms share.Ticket, o ShareOptions) (share.Share, error) {
	if o.Live == "" || len(o.Live) > liveSizeMax {
		return s, fmt.Errorf("%w: its share has an identity of 1 to %d bytes", ErrLiveTerms, liveSizeMax)
	}
	if err := share.CheckName(o.Series); err != nil {
		return s, err
	}
	s.Live.Series = o.Series
	defer n.versionAdded(ctx)
	defer n.store.Hold(s.Cid)() // the add protects only the blocks that it has written
	s, err := n.shares.Publish(ctx, o.Live, s, terms, o.Update)
	if err != nil || !s.Public() {
		return s, err
	}
	key, err := crypto.UnmarshalPrivateKey(s.Live.Key)
	if err == nil {
		_, err = n.names.Add(ctx, liveLabel(s.Cid), key)
	}
	if err == nil {
		_, err = n.names.Publish(ctx, "/ipfs/"+s.Content().String(),
			namesys.PublishOptions{Key: liveLabel(s.Cid), TTL: liveTTL, Sequence: s.Live.Head.Sequence, Local: true})
	}
	if errors.Is(err, ErrSequence) { // the name has this head, or that of a concurrent add
		err = nil
	}
	return s, opError("publish its name", err)
}

// liveLabel returns the label that the key of a public live share has among the keys of names.
func liveLabel(key cid.Cid) string { return "live-" + key.String() }

// acceptVersion implements share.Options.AcceptVersion. An add may link to blocks that it has not written.
func (n *Node) acceptVersion(ctx context.Context, old, next cid.Cid, private bool) (size uint64, _ error) {
	var added []cid.Cid
	err := n.walkChanges(ctx, old, next, func(node dag.Node) error {
		if node.Absent() {
			return node.Err
		}
		added = append(added, node.Cid)
		size += uint64(node.Size)
		return nil
	})
	if err != nil || !private {
		return size, err
	}
	return size, n.access.ProtectBlocks(ctx, added)
}

// walkChanges visits the blocks below root that the version other lacks, and perhaps some more. It reads only the store.
func (n *Node) walkChanges(ctx context.Context, other, root cid.Cid, visit func(dag.Node) error) error {
	stored := dag.Walker{Blocks: n.files.Known(), Size: n.files.Known().Size, IsLeaf: n.files.IsLeaf}
	return stored.Changes(ctx, other, root, func(level []cid.Cid) (links []cid.Cid, _ error) {
		for _, c := range level {
			node, err := stored.Load(ctx, c)
			if err == nil && node.State != dag.Inline {
				err = visit(node)
			}
			if err != nil {
				return nil, err
			}
			for _, l := range node.Links {
				links = append(links, l.Cid)
			}
		}
		return links, nil
	})
}

// removeShared implements share.Options.Remove. Without its key, the name of a public live share expires.
func (n *Node) removeShared(ctx context.Context, root cid.Cid) error {
	if root.Type() != cid.Libp2pKey {
		return n.collector.Remove(ctx, root)
	}
	if _, err := n.names.Remove(ctx, liveLabel(root)); err != nil && !errors.Is(err, namesys.ErrNoKey) {
		return err
	}
	return n.followers.Drop(ctx, root)
}

// FindLive returns the share with that ShareOptions.Live, or ErrNotShared.
func (n adapterAPI) FindLive(ctx context.Context, live string) (Share, error) {
	return admitCall(ctx, n.Node, "find live share", func(context.Context) (Share, error) {
		s, err := n.shares.FindLive(live)
		return shareOf(s), err
	})
}

// Exclusions returns the text that SetExclusions has stored with a live share, or "". The error may be ErrNotShared.
func (n adapterAPI) Exclusions(ctx context.Context, live string) (string, error) {
	return admitCall(ctx, n.Node, "read exclusions", func(context.Context) (string, error) {
		s, err := n.shares.FindLive(live)
		return s.Live.Exclusions, err
	})
}

// SetExclusions stores the publisher's record of its exclusions with a live share, so that it outlasts the publisher
// and returns with a restore. The node does not interpret the text, and sends it to no peer.
func (n adapterAPI) SetExclusions(ctx context.Context, live, text string) error {
	return n.admit(ctx, "record exclusions", func(ctx context.Context) error {
		if len(text) > exclusionsSizeMax || !utf8.ValidString(text) {
			return fmt.Errorf("they must be UTF-8 of up to %d bytes, and have %d", exclusionsSizeMax, len(text))
		}
		return n.shares.SetExclusions(ctx, live, text)
	})
}

// MoveLive gives a live share another ShareOptions.Live. Its ticket, versions and exclusions stay.
func (n adapterAPI) MoveLive(ctx context.Context, live, to string) error {
	return n.admit(ctx, "move live share", func(ctx context.Context) error {
		if to == "" || len(to) > liveSizeMax {
			return fmt.Errorf("%w: its share has an identity of 1 to %d bytes", ErrLiveTerms, liveSizeMax)
		}
		return n.shares.Move(ctx, live, to)
	})
}
