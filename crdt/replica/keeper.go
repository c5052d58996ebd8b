package replica

import (
	"context"

	"github.com/libp2p/go-libp2p/core/peer"
)

// KeepOptions configure the replica as a keeper.
type KeepOptions struct{}

// keeping is a replica's state as a keeper, and as a client of keepers.
type keeping struct{}

// docKeeping is a document's part of keeping.
type docKeeping struct{}

func (r *Replica) openKeeping(ctx context.Context) error { return nil }

func (r *Replica) runKeeping(ctx context.Context) {}

func (d *Doc) noteKeeping(s *state) {}

func (d *Doc) charge(from peer.ID, size uint64) error { return nil }

// Kept reports whether this node stores the document as its keeper.
func (d *Doc) Kept() bool { return false }
