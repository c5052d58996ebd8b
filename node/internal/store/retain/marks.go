package retain

import (
	"context"
	"errors"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// Marks remembers blocks by their bytes, and by which names each was visited. The
// same bytes have links under one codec and none under another, so a visit by
// one name is none by the others.
//
// Sixteen bytes of a digest name the bytes well enough. What is inside its own
// name has no digest: it is never marked, and visited as often as it is linked.
type Marks map[[markSize]byte]visits

const markSize = 16

// visits is a set of names of the same bytes.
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

func markOf(c cid.Cid) (m [markSize]byte) {
	h := c.Hash()
	copy(m[:], h[max(0, len(h)-len(m)):])
	return m
}

// Has reports whether the bytes of c are marked, by whatever name.
func (m Marks) Has(c cid.Cid) bool {
	_, ok := m[markOf(c)]
	return ok
}

// Visit marks c, and reports whether this is the first visit by that name.
func (m Marks) Visit(c cid.Cid) bool {
	if _, inline := block.Inline(c); inline {
		return true
	}
	key, by := markOf(c), visitOf(c)
	before := m[key]
	m[key] = before | by
	return before&by == 0
}

// Whole marks the DAG below root and fails on an inner block that cannot be
// read. Raw leaves are marked unread.
func (m Marks) Whole(ctx context.Context, g block.Getter, root cid.Cid) error {
	return m.walk(ctx, g, root, false)
}

// Partial marks what is there of the DAGs below roots.
func (m Marks) Partial(ctx context.Context, g block.Getter, roots []cid.Cid) error {
	for _, c := range roots {
		if err := m.walk(ctx, g, c, true); err != nil {
			return err
		}
	}
	return nil
}

// walk visits inner blocks depth first with a stack of its own: the depth of a
// DAG is a stranger's choice. A block that an earlier partial walk has marked
// has had its children marked too, as far as they were there; pins are walked
// first.
func (m Marks) walk(ctx context.Context, g block.Getter, root cid.Cid, partial bool) error {
	stack := []cid.Cid{root}
	for len(stack) > 0 {
		c := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if !m.Visit(c) && !(partial && c == root) {
			continue
		}
		if c.Type() == cid.Raw || partial && block.Check(c) != nil { // a stranger's link may name no block
			continue
		}
		links, err := LinksOf(ctx, g, c)
		if partial && dag.HasNoLinks(err) {
			continue
		}
		if err != nil {
			return err
		}
		for _, l := range links {
			stack = append(stack, l.Cid)
		}
	}
	return nil
}

// StoredBelow returns the bytes of the blocks below root that are in the store.
func (k *Keeper) StoredBelow(ctx context.Context, root cid.Cid) (bytes int64, err error) {
	bytes, _, err = k.Survey(ctx, root)
	return bytes, err
}

// Survey is StoredBelow, and also reports whether the whole DAG is stored and can be followed.
func (k *Keeper) Survey(ctx context.Context, root cid.Cid) (bytes int64, whole bool, _ error) {
	seen, whole := make(Marks), true
	for stack := []cid.Cid{root}; len(stack) > 0; {
		c := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		valid := block.Check(c) == nil
		if whole = whole && valid; !valid || !seen.Visit(c) {
			continue
		}
		size, err := k.store.Size(ctx, c)
		var links []codec.Link
		if err == nil && c.Type() != cid.Raw {
			links, err = LinksOf(ctx, k.store.Store, c)
		}
		if err != nil && !dag.HasNoLinks(err) {
			return 0, false, err
		}
		bytes, whole = bytes+int64(size), whole && err == nil
		for _, l := range links {
			stack = append(stack, l.Cid)
		}
	}
	return bytes, whole, nil
}

// LinksOf gets a block and returns its links. A leaf whose file cannot be read is known to have none.
func LinksOf(ctx context.Context, g block.Getter, c cid.Cid) ([]codec.Link, error) {
	b, err := g.Get(ctx, c)
	if errors.As(err, new(*inplace.FileError)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return codec.Links(b)
}
