package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/node/internal/access"
)

// provider keeps the journal of provider records. Without a network they wait
// for the next start that has one.
type provider interface {
	Provide(ctx context.Context, cids ...cid.Cid) error
	Unprovide(ctx context.Context, cids ...cid.Cid) error
	Reconcile(ctx context.Context, wanted []cid.Cid, here dht.Here) error
	Prune(ctx context.Context, cids []cid.Cid, here dht.Here) error
}

// ProvideAll is Provide for many CIDs, with batched disk writes and lookups. If one is missing or private
// (ErrPrivate), none is provided.
func (n *Node) ProvideAll(ctx context.Context, cids []cid.Cid) error {
	return n.admit(ctx, "provide", func(ctx context.Context) error {
		if len(cids) == 0 {
			return nil
		}
		if n.dht == nil {
			return fmt.Errorf("provide %s: %w", cids[0], ErrOffline)
		}
		if n.noProvide {
			return fmt.Errorf("provide %s: this node announces no content; turn on the setting provide", cids[0])
		}
		for _, c := range cids {
			if _, err := n.store.Size(ctx, c); err != nil {
				return fmt.Errorf("provide %s: %w", c, err)
			}
			if n.access.For(access.Announcement).Hides(ctx, c) {
				return fmt.Errorf("provide %s: %w", c, ErrPrivate)
			}
			if err := n.denylists.CheckPath(c, ""); err != nil {
				return fmt.Errorf("provide: %w", err)
			}
		}
		return n.provide(ctx, cids...)
	})
}

// provide queues provider records for the roots. The request is on disk when it returns, and is kept for as long
// as the blocks are. Private roots are left out.
func (n *Node) provide(ctx context.Context, roots ...cid.Cid) error {
	if len(roots) == 0 {
		return nil
	}
	return n.do(ctx, "provide "+roots[0].String(), func(ctx context.Context) error {
		if n.readOnly {
			return ErrReadOnly
		}
		public := slices.DeleteFunc(slices.Clone(roots), func(c cid.Cid) bool {
			if n.noProvide {
				ticketed, _ := n.holders.Advertises(ctx, c) // reconcileProvided tries again
				return !ticketed
			}
			return n.access.For(access.Announcement).Hides(ctx, c)
		})
		return n.provider.Provide(ctx, public...)
	})
}

// withdrawContent takes content out of the journal of a node with NoProvide before the DHT can publish it: offline and
// earlier runs have put it there. Topics and the relay add their keys again when they start.
func (n *Node) withdrawContent(ctx context.Context) error {
	if !n.noProvide {
		return nil
	}
	return n.provider.Reconcile(ctx, nil, n.has)
}

// collected drops the provider records and labels of blocks that were removed.
func (n *Node) collected(ctx context.Context) {
	if err := n.access.HideSurvivors(ctx); err != nil && ctx.Err() == nil {
		n.log.Warn("cannot drop the public copies of private blocks", "err", err)
	}
	n.reconcileProvided(ctx)
	if err := n.holders.Prune(ctx, n.collector.Gone); err != nil && ctx.Err() == nil {
		n.log.Warn("cannot drop the labels of removed blocks", "err", err)
	}
}

// reconcileProvided makes the provider journal match the roots. It adds the keys of all roots, also those that
// an earlier release pinned without a network, and removes those of collected blocks. After a failure, the next
// start or collection repeats it.
func (n *Node) reconcileProvided(ctx context.Context) {
	roots, err := n.collector.Roots(ctx)
	if err == nil {
		var keys []cid.Cid
		for _, r := range roots {
			keys = append(keys, r.Advertise...)
		}
		keys = slices.DeleteFunc(keys, n.denylists.Denies)
		err = n.provider.Reconcile(ctx, keys, n.has)
	}
	if err != nil && ctx.Err() == nil {
		n.log.Warn("cannot reconcile provider records with stored content", "err", err)
	}
}

// pruneProvided is reconcileProvided for a few blocks that may have been removed, and for the tickets that they came by.
func (n *Node) pruneProvided(ctx context.Context, cids []cid.Cid) {
	keys := slices.Clone(cids)
	for _, c := range cids {
		keys = append(keys, n.holders.ReceivedKeys(c)...)
	}
	if err := n.provider.Prune(ctx, keys, n.has); err != nil && ctx.Err() == nil {
		n.log.Warn("cannot withdraw the provider records of removed blocks", "err", err)
	}
}

// has reports whether c is a stored public block, or a key by which peers find this node: that of a topic, a
// service, the relay or a ticket. It protects nothing from collection.
func (n *Node) has(ctx context.Context, c cid.Cid) (bool, error) {
	_, err := n.files.Known().Size(ctx, c)
	if !errors.Is(err, block.ErrNotFound) {
		return err == nil && !n.noProvide && !n.access.For(access.Announcement).Hides(ctx, c) && !n.denylists.Denies(c), err
	}
	if n.isRelayKey(c) || n.services.Advertises(c) {
		return true, nil
	}
	if ticketed, err := n.holders.Advertises(ctx, c); ticketed || err != nil {
		return ticketed, err
	}
	if n.gossip == nil {
		return false, nil
	}
	return n.gossip.Advertises(ctx, c)
}

func (n *Node) isRelayKey(c cid.Cid) bool {
	return n.relayKey.Defined() && bytes.Equal(c.Hash(), n.relayKey.Hash())
}
