package node

import (
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Lend returns the bytes of a block on the node's disk, for a reader that passes them on. They are compared with the
// checksum that was taken when the block was verified, which detects damage at a tenth of the cost of a hash. Their
// memory is reused after release.
//
// ok is false if the block is missing, damaged, denied or hidden from this view; a Get then fetches it or says why.
// Lend is a [unixfs.Lender], and [File] uses it.
func (n *Node) Lend(ctx context.Context, c cid.Cid) (data []byte, release func(), ok bool) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return nil, nil, false
	}
	defer call.End(nil)
	if !c.Defined() || n.denylists.CheckPath(c, "") != nil {
		return nil, nil, false
	}

	size, err := n.files.Size(ctx, c)
	if err != nil {
		return nil, nil, false
	}
	room, buffer := n.buffers.Get(size)
	data, ok = n.blocks().Copy(ctx, room[:0], c)
	if !ok {
		buffer.Release()
		return nil, nil, false
	}
	return data, buffer.Release, true
}

// borrow is a [unixfs.Borrower], which reads a fetched leaf in the buffer in which it has arrived. A Get would turn
// that into garbage.
func (s *Session) borrow(ctx context.Context, c cid.Cid) (data []byte, release func(), _ error) {
	loan := recycle.Borrowing()
	b, err := s.get(ctx, c, loan)
	if err != nil {
		return nil, nil, err
	}
	if data, release, ok := loan.Take(); ok {
		return data, release, nil
	}
	return b.RawData(), func() {}, nil
}

// fileOptions returns the node's fast ways to read a file, for a getter that is one of its sessions.
func (n *Node) fileOptions() unixfs.FileOptions {
	return unixfs.FileOptions{Lend: n.Lend, Decode: n.nodes.Decode}
}
