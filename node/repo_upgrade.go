package node

import (
	"context"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
)

// upgrade records that the repo's content needs format 2. Until then, builds of format 1 can use the backups that they ask for.
func (n *Node) upgrade() error {
	if n.folder == nil || !n.takesWrites() {
		return nil
	}
	return n.folder.Upgrade()
}

// upgradeForDownloads upgrades a repo that is left with unfinished downloads. One that completes needs no upgrade.
func (n *Node) upgradeForDownloads() error {
	if n.downloads.Count() == 0 {
		return nil
	}
	return n.upgrade()
}

// hide labels the blocks of a new share as private, which older builds would ignore.
func (n *Node) hide(ctx context.Context, cids []cid.Cid) error {
	if err := n.upgrade(); err != nil {
		return err
	}
	return n.access.Hide(ctx, cids)
}

// format2State returns the state for a feature whose records older builds must not ignore: its first write upgrades the repo.
func (n *Node) format2State() ds.Batching { return upgrading{n.state, n.upgrade} }

type upgrading struct {
	ds.Batching
	upgrade func() error
}

func (u upgrading) Put(ctx context.Context, key ds.Key, value []byte) error {
	if err := u.upgrade(); err != nil {
		return err
	}
	return u.Batching.Put(ctx, key, value)
}

func (u upgrading) Batch(ctx context.Context) (ds.Batch, error) {
	if err := u.upgrade(); err != nil {
		return nil, err
	}
	return u.Batching.Batch(ctx)
}
