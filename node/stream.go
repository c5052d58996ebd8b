package node

import (
	"context"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A stream is the session of a reader that goes through a DAG once. It tells the DAG's hold of each block that it hands
// out, which the reader then has in memory.
type stream struct {
	*Session
	hold *retain.Stream
}

// Get implements block.Getter.
func (s stream) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	b, err := s.Session.Get(ctx, c)
	if err == nil {
		s.hold.Pass(c)
	}
	return b, err
}

// fileOptions returns o, with its ways around Get noted like Get.
func (s stream) fileOptions(o unixfs.FileOptions) unixfs.FileOptions {
	lend, borrow := o.Lend, o.Borrow
	o.Lend = func(ctx context.Context, c cid.Cid) ([]byte, func(), bool) {
		data, release, ok := lend(ctx, c)
		if ok {
			s.hold.Pass(c)
		}
		return data, release, ok
	}
	if borrow == nil {
		return o
	}

	o.Borrow = func(ctx context.Context, c cid.Cid) ([]byte, func(), error) {
		data, release, err := borrow(ctx, c)
		if err == nil {
			s.hold.Pass(c)
		}
		return data, release, err
	}
	return o
}

// stream holds the DAG below root until the stream's hold is closed.
func (s *Session) stream(root cid.Cid, o retain.StreamOptions) stream {
	return stream{s, s.store.Stream(root, o)}
}

// ReadOnce holds the file at root like a [File], until release is called. The file must be read through the returned
// getter and options.
func (n adapterAPI) ReadOnce(s *Session, root cid.Cid) (_ block.Getter, _ unixfs.FileOptions, release func()) {
	from := s.stream(root, retain.StreamOptions{})
	return from, from.fileOptions(n.fileOptions()), from.hold.Close
}
