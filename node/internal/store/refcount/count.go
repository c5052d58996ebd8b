package refcount

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/binread"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

var errMiscounted = errors.New("the reference counts disagree with the stored blocks")

// A reference is a link to a block, on behalf of some classes.
type reference struct {
	cid   cid.Cid
	class Class
}

// shape is the kind of a block as of its first counted reference.
type shape byte

const (
	unread shape = iota
	leaf
	inner   // its links are counted
	missing // its links are not counted
)

// An entry has the counts of a block under one codec, since the same bytes have links under one and none under another.
// The value of a block's key has one for each codec:
//
//	codec (uvarint) | shape (1) | a count for each class (uvarint)
type entry struct {
	codec  uint64
	shape  shape
	counts [classCount]int64
}

// keyOf hashes a multihash again, because a link may be forged, or inline and without a digest.
func keyOf(c cid.Cid) string {
	digest := sha256.Sum256(c.Hash())
	return string(digest[:16])
}

func (e entry) class() (class Class) {
	for i, n := range e.counts {
		if n > 0 {
			class |= 1 << i
		}
	}
	return class
}

// load returns the entry of a CID, and those of the same bytes under other codecs.
func (x *Index) load(c cid.Cid) (own entry, others []entry, _ error) {
	value, err := x.counts.Get(keyOf(c))
	own.codec = c.Type()
	for r := binread.New([]byte(value), errMiscounted); r.Len() > 0; err = r.Err() {
		e := entry{codec: r.Uvarint(), shape: shape(r.Byte())}
		for i := range e.counts {
			e.counts[i] = int64(r.Uvarint())
		}
		if e.codec == own.codec {
			own = e
		} else {
			others = append(others, e)
		}
	}
	return own, others, err
}

// store writes the entries of a block, and lists it while it is missing. was is own's earlier shape.
func (x *Index) store(c cid.Cid, was shape, own entry, others []entry) {
	var value []byte
	for _, e := range append(others, own) {
		if e.class() == 0 {
			continue
		}
		value = append(binary.AppendUvarint(value, e.codec), byte(e.shape))
		for _, n := range e.counts {
			value = binary.AppendUvarint(value, uint64(n))
		}
	}
	x.counts.Set(keyOf(c), string(value))
	if was == missing {
		x.lost.Set(nodeKey(c), "")
		x.awaited.Set(nodeKey(c), "")
	}
	switch class := own.class(); {
	case own.shape != missing || class == 0:
	case class == Partial:
		x.awaited.Set(nodeKey(c), string([]byte{byte(class)}))
	default:
		x.lost.Set(nodeKey(c), string([]byte{byte(class)}))
	}
}

// nodeKey is the same for both versions of a CID.
func nodeKey(c cid.Cid) string { return cid.NewCidV1(c.Type(), c.Hash()).KeyString() }

func (x *Index) classOf(c cid.Cid) (Class, error) {
	own, others, err := x.load(c)
	class := own.class()
	for _, e := range others {
		class |= e.class()
	}
	return class, err
}

// count adds or removes a reference. It descends into a node's links only for the classes in which this is the
// node's first or last reference. A missing node is looked for whenever it gains a reference, even one without
// a class.
func (x *Index) count(ctx context.Context, root reference, change int64) error {
	return dag.DepthFirst(ctx, root, func(r reference) ([]reference, error) {
		e, others, err := x.load(r.cid)
		before := e
		for i := range e.counts {
			e.counts[i] += change * int64(r.class>>i&1)
		}
		// flipped has the classes that have gained their first reference or lost their last.
		flipped := before.class() ^ e.class()

		// Read the block if its shape is unknown, if the change must reach its links, or if it may no longer be
		// missing.
		var links []codec.Link
		descends := e.shape == inner && flipped != 0
		mayHaveArrived := e.shape == missing && change > 0
		if err == nil && (e.shape == unread || descends || mayHaveArrived) {
			e.shape, links, err = x.read(ctx, r.cid)
		}
		if err != nil {
			return nil, err
		}

		// The counts cannot be trusted if a node whose links were counted is gone, or if a count falls below zero.
		lostLinks := before.shape == inner && e.shape != inner
		if lostLinks || slices.Min(e.counts[:]) < 0 {
			return nil, errMiscounted
		}
		if e != before {
			x.store(r.cid, before.shape, e, others)
		}

		if before.shape == missing {
			flipped = e.class() // none of its links was counted
		}
		below := make([]reference, len(links))
		for i, l := range links {
			below[i] = reference{l.Cid, flipped}
		}
		return below, nil
	})
}

func (x *Index) read(ctx context.Context, c cid.Cid) (shape, []codec.Link, error) {
	n, err := dag.Walker{Blocks: x.o.Blocks, IsLeaf: x.o.IsLeaf}.Load(ctx, c)
	switch {
	case n.State == dag.Missing:
		return missing, nil, err
	case len(n.Links) == 0:
		return leaf, nil, err
	}
	return inner, n.Links, err
}
