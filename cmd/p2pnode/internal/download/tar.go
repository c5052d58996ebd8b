package download

import (
	"context"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/node"
)

// A Tar is content that the node sends in order, while a meter shows its peers.
type Tar struct {
	*control.Tree
	unwatch func()
}

// OpenTar starts the download of a tar, whose progress m shows until Close.
func OpenTar(ctx context.Context, c *control.Client, ref control.Ref, only node.Selection, m Progress) (*Tar, error) {
	id, unwatch := m.Watch(ctx)
	tree, err := c.GetOnly(ctx, ref, only, id)
	if err != nil {
		unwatch()
		return nil, err
	}
	m.Expect(max(0, tree.Data.Size))
	return &Tar{Tree: tree, unwatch: unwatch}, nil
}

// Close abandons the rest of the tar.
func (t *Tar) Close() {
	_ = t.Tree.Close() // a read has reported any failure
	t.unwatch()
}
