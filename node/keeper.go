package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/node/internal/access/attach"
	"github.com/p2pnode/p2pnode/node/internal/doctor"
)

// keepOptions returns the settings of the node as a keeper.
func (n *Node) keepOptions(o Options) replica.KeepOptions {
	return replica.KeepOptions{Owners: o.KeepFor, SizeMax: o.KeepQuota, OwnerSizeMax: o.KeepOwnerQuota, Attachments: keptAttachments{n}}
}

// keptAttachments is the node's replica.AttachmentStore.
type keptAttachments struct{ n *Node }

func (k keptAttachments) Fetch(ctx context.Context, root cid.Cid, allow func(size int64) error) error {
	err := k.n.attachments.Fetch(ctx, root, allow)
	for _, final := range []error{attach.ErrMalformed, disk.ErrFull, disk.ErrLimit, disk.ErrBroken, ErrReadOnly} {
		if errors.Is(err, final) || errno.Is(err, errno.DiskFull) {
			return fmt.Errorf("%w: %w", replica.ErrKeeperFailed, err)
		}
	}
	return err
}

func (k keptAttachments) Holds(ctx context.Context, root cid.Cid) bool {
	return k.n.attachments.Status(ctx, root).Complete
}

// keeperStats returns nil for a node that is no keeper.
func (n *Node) keeperStats() *replica.KeeperStats {
	docs, err := n.docs.open(context.Background())
	if err != nil {
		return nil
	}
	s := docs.KeeperStats()
	if s.Owners+s.Docs == 0 {
		return nil
	}
	return &s
}

func (n *Node) doctorKeeping() *doctor.Keeping {
	s := n.keeperStats()
	if s == nil {
		return nil
	}
	k := &doctor.Keeping{Docs: s.Docs, OverQuota: s.OverQuota, Unserved: s.Unserved, Size: s.Size, Quota: s.SizeMax}
	if n.disk != nil {
		k.StorageMax = n.disk.Stats().SizeMax
	}
	return k
}
