package dag

import (
	"context"
	"iter"
	"maps"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// Set holds blocks by their content, and the CIDs by which each was visited: the same bytes have links under one codec
// and none under another. The zero Set is empty.
type Set struct {
	blocks map[Key]visits
	// absent has the visits that found no block. A forged link can have any Key, and must not hide the real block's links.
	absent map[cid.Cid]bool
}

// Key is the end of a block's digest, which tells real blocks apart.
type Key [16]byte

// KeyOf returns the Key of a block.
func KeyOf(c cid.Cid) Key {
	// A walk asks for each link, and Hash would copy the CID. A usual digest is longer than a Key, and ends the CID.
	if c.Defined() && c.Prefix().MhLength >= len(Key{}) {
		return KeyOfHash(c.KeyString())
	}
	return KeyOfHash(string(c.Hash()))
}

// KeyOfHash returns the Key of the block with a multihash.
func KeyOfHash(hash string) (k Key) {
	copy(k[:], hash[max(0, len(hash)-len(k)):])
	return k
}

// visits is a set of the CIDs of the same bytes.
type visits uint8

const (
	asRaw visits = 1 << iota
	asDagPB
	asDagPBv0
	asDagCBOR
	asDagJSON
	asDagJOSE
	asGit
	asOther // nothing that can be followed
)

func visitOf(c cid.Cid) visits {
	switch {
	case c.Version() == 0:
		return asDagPBv0
	case c.Type() == cid.Raw:
		return asRaw
	case c.Type() == cid.DagProtobuf:
		return asDagPB
	case c.Type() == cid.DagCBOR:
		return asDagCBOR
	case c.Type() == cid.DagJSON:
		return asDagJSON
	case c.Type() == cid.DagJOSE:
		return asDagJOSE
	case c.Type() == cid.GitRaw:
		return asGit
	}
	return asOther
}

// Len returns the number of blocks.
func (s *Set) Len() int { return len(s.blocks) }

// Clone returns a copy.
func (s *Set) Clone() *Set { return &Set{maps.Clone(s.blocks), maps.Clone(s.absent)} }

// Has reports whether the set has the content of c, by any CID.
func (s *Set) Has(c cid.Cid) bool {
	_, ok := s.blocks[KeyOf(c)]
	return ok
}

// Keys yields the blocks, in no order.
func (s *Set) Keys() iter.Seq[Key] { return maps.Keys(s.blocks) }

// Add adds a block without visiting it, so a walk still follows its links.
func (s *Set) Add(k Key) { s.add(k, 0) }

func (s *Set) add(k Key, by visits) (first bool) {
	if s.blocks == nil {
		s.blocks, s.absent = make(map[Key]visits), make(map[cid.Cid]bool)
	}
	before := s.blocks[k]
	s.blocks[k] = before | by
	return before&by == 0
}

// Visit adds a block, and reports whether this is the first visit by that CID.
func (s *Set) Visit(c cid.Cid) bool {
	_, inline := block.Inline(c)
	if inline {
		return true
	}
	return !s.absent[c] && s.add(KeyOf(c), visitOf(c))
}

// miss records that a visit has found no block. It takes the visit back from the Key, which a real block may share.
func (s *Set) miss(c cid.Cid) {
	if c.Type() != cid.Raw {
		s.blocks[KeyOf(c)] &^= visitOf(c)
		s.absent[c] = true
	}
}

// AddWhole adds the DAG below root, and fails if the links of a block are unknown. It does not look at visited blocks
// again, so it must come before AddPartial.
func (s *Set) AddWhole(ctx context.Context, from block.Getter, root cid.Cid) error {
	return Walker{Blocks: from, Seen: s}.Walk(ctx, root, func(n *Node) error {
		if n.State == InPlace || n.Cid.Type() == cid.Raw {
			return nil
		}
		return n.Err
	})
}

// AddPartial adds the DAGs below roots, as far as their links are known.
func (s *Set) AddPartial(ctx context.Context, from block.Getter, roots ...cid.Cid) error {
	w := Walker{Blocks: from, Seen: s}
	for _, root := range roots {
		delete(s.absent, root) // it may have arrived since
		if err := w.Walk(ctx, root, func(*Node) error { return nil }); err != nil {
			return err
		}
	}
	return nil
}
