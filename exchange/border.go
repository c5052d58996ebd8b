package exchange

import (
	"errors"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

var errSecret = errors.New("a private node is below a public root")

// border returns a visitor that ends a walk where a public DAG links into a secret one. A fetch would otherwise name
// the missing leaves of that one to every peer.
func (x *Exchange) border(root cid.Cid) func(cid.Cid, block.Block) error {
	public := x.o.Secret != nil && !x.o.Secret(root)
	return func(c cid.Cid, node block.Block) error {
		if public && node.Cid().Defined() && x.o.Secret(c) {
			return errSecret
		}
		return nil
	}
}
