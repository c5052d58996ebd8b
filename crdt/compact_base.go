package crdt

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

// base is a document as of a horizon, and the start of a compacted history. It attributes all
// content to one commit, the horizon: later commits have seen all of it and need no more detail.
// Its bytes are therefore the same on every replica.
type base struct {
	bytes    []byte // a snapshot, unless sealed
	genesis  block.Block
	founders map[commit.Author]bool
	gen      uint32
	spine    []commit.ID // see spineOf
	sealed   *sealedBase // in a private document, where it replaces genesis and founders
}

// spineOf returns the ancestors of commit n that later commits may refer to (see commit.Refs): for
// each of 8, 16, 32, … up to n's gen, the newest commit on the longest chain whose gen is a
// multiple of it.
func (h *history) spineOf(n int) []commit.ID {
	var spine []commit.ID
	gen := h.gens[n]
	for back := uint32(commit.RefsEvery); back <= gen; back *= 2 {
		at, id := h.back(n, gen/back*back)
		if at >= 0 {
			n = at
		}
		spine = append(spine, id)
	}
	return spine
}

// newBase starts a base from the document's first commit, which names the founders.
func newBase(doc commit.ID, data []byte) (*base, error) {
	genesis, err := commit.Block(data)
	if err != nil {
		return nil, err
	}
	c, id, err := commit.Decode(genesis)
	if err != nil {
		return nil, err
	}
	ops, err := parseOps(c)
	if err != nil || id != doc {
		return nil, fmt.Errorf("first commit %s of %s: %w", id, doc, ErrSnapshot)
	}
	h := newHistory()
	h.name(h.add(c.Author, nil), id)
	for _, g := range grants(c, 0, commit.Manage, ops) {
		h.grant(g)
	}
	b := &base{genesis: genesis, founders: make(map[commit.Author]bool)}
	for a := range h.grants {
		b.founders[a] = h.founder(a)
	}
	return b, nil
}

// BaseSizeMax is the size limit of a base in bytes.
const BaseSizeMax = 32 << 20

// Base is a document as of a horizon, signed by one of its [Doc.Founders].
type Base struct {
	At        commit.ID // the horizon
	Author    commit.Author
	Signature commit.Signature
	Bytes     []byte
}

// CertificateSize is the size of an encoded base without its Bytes.
const CertificateSize = len(commit.ID{}) + len(commit.Author{}) + len(commit.Signature{})

// Encode returns the horizon (32 bytes), the author (32), the signature (64), and Bytes.
func (b *Base) Encode() []byte {
	return slices.Concat(b.At[:], b.Author[:], b.Signature[:], b.Bytes)
}

// DecodeBase splits the output of Encode into its fields without verifying them. It retains data.
func DecodeBase(data []byte) (b Base, err error) {
	if len(data) < CertificateSize || len(data) > CertificateSize+BaseSizeMax {
		return b, fmt.Errorf("read base: %d bytes: %w", len(data), ErrSnapshot)
	}
	data = data[copy(b.At[:], data):]
	data = data[copy(b.Author[:], data):]
	b.Bytes = data[copy(b.Signature[:], data):]
	return b, nil
}

// verify checks that a founder signed the base, so that a stranger's bytes are never restored.
func (b *Base) verify(doc commit.ID) error {
	head := len(magic) + len(doc)
	if len(b.Bytes) < head+4 || string(b.Bytes[:head]) != magic+string(doc[:]) {
		return fmt.Errorf("the base belongs to another document: %w", ErrSnapshot)
	}
	r := pack.NewReader(b.Bytes[head:])
	if inner := r.Sized(); len(inner) > 0 || r.Err() != nil {
		return fmt.Errorf("the snapshot is not a base: %w", ErrSnapshot)
	}
	begun, err := newBase(doc, r.Sized())
	if err != nil {
		return fmt.Errorf("first commit: %w: %w", ErrSnapshot, err)
	}
	if !begun.founders[b.Author] || !commit.VerifyBase(b.Author, doc, b.At, sha256.Sum256(b.Bytes), &b.Signature) {
		return fmt.Errorf("the base is not signed by a founder: %w", ErrSnapshot)
	}
	return nil
}

// signedBase adds to the bytes of a base the signature of the founder that named its horizon.
func (d *Doc) signedBase(at int, data []byte) (Base, error) {
	h := d.history
	digest := commit.Digest(sha256.Sum256(data))
	var by *horizon.Horizon // if it was named several times, by the commit with the least ID
	for _, z := range h.horizons.Named() {
		if z.At == at && z.Digest == digest && (by == nil || h.ids[z.By].Compare(h.ids[by.By]) < 0) {
			by = z
		}
	}
	if by == nil {
		return Base{}, fmt.Errorf("base of %s: find the commit that named the horizon: %w", d.id, ErrMissing)
	}
	return Base{h.ids[at], h.authorOf(by.By), by.Signature, bytes.Clone(data)}, nil
}

// baseAt computes the bytes of the base at commit n, with which no commit may be concurrent.
func (d *Doc) baseAt(n int, from *source) ([]byte, error) {
	if d.base != nil && n == 0 {
		return d.base.bytes, nil
	}
	past, err := d.at([]int{n}, from)
	if err != nil {
		return nil, err
	}
	genesis, err := d.genesis(from)
	if err != nil {
		return nil, err
	}
	h, last := past.history, past.history.graph.Len()-1
	b, err := newBase(d.id, genesis.RawData())
	if err != nil {
		return nil, err
	}
	b.gen, b.spine = h.gens[last], h.spineOf(last)
	folded := New(d.id, d.author, d.blocks)
	folded.base, folded.history.base = b, b
	folded.history.name(folded.history.add(h.authorOf(last), nil), h.ids[last])
	folded.history.gens[0], folded.history.horizons = b.gen, horizon.NewTracker(folded.history, 0)
	for _, a := range sortedAuthors(past.Members()) {
		folded.history.grant(grant{index: -1, author: a, role: past.Role(a)})
	}
	folded.root = past.root.fold(nil, h)
	return folded.Snapshot()
}

// genesis returns the first commit of the document.
func (d *Doc) genesis(from *source) (block.Block, error) {
	if d.base != nil {
		return d.base.genesis, nil
	}
	return from.block(d.id)
}

// header writes the snapshot's base, if it has one.
func (w *writer) header(d *Doc) {
	b := d.base
	switch {
	case b == nil:
		w.b = append(w.b, 0, 0)
	case b.bytes != nil:
		w.b = append(pack.AppendSized(w.b, b.bytes), 0)
	default:
		w.b = pack.AppendSized(append(w.b, 0), b.genesis.RawData())
		w.uint(int(b.gen))
		for _, id := range b.spine {
			w.b = append(w.b, id[:]...)
		}
	}
}

// header reads the base of a snapshot. It returns nil if the history is complete.
func (r *restorer) header(doc commit.ID, whole []byte) *base {
	// A compacted document embeds its base as inner. A snapshot that is itself a base of version 1 has genesis instead.
	inner, genesis := r.Sized(), r.Sized()
	if isSealed(inner) {
		id, b, err := parseSealed(bytes.Clone(inner))
		if err != nil || id != doc {
			r.Fail("invalid base")
			return nil
		}
		return b
	}

	// The embedded base is a snapshot too. It must embed none in its turn, or the input could choose the depth of the
	// recursion.
	if len(inner) > 0 {
		if at := len(magic) + len(doc); len(inner) <= at || inner[at] != 0 {
			r.Fail("nested base")
			return nil
		}
		begun, err := restore(bytes.Clone(inner), commit.Author{}, nil)
		if err != nil || begun.base == nil || begun.id != doc {
			r.Fail("invalid base")
			return nil
		}
		return begun.base
	}

	if len(genesis) == 0 {
		return nil
	}
	b, err := newBase(doc, genesis)
	if err != nil {
		r.Fail("first commit: %v", err)
		return nil
	}
	b.bytes = whole
	b.readSpine(r.Reader)
	return b
}

// readSpine reads the horizon's gen and spine.
func (b *base) readSpine(r *pack.Reader) {
	b.gen = uint32(r.UpTo(1<<31 - 1))
	for back := uint64(commit.RefsEvery); back <= uint64(b.gen); back *= 2 {
		if id := r.Bytes(len(commit.ID{})); r.Err() == nil {
			b.spine = append(b.spine, commit.ID(id))
		}
	}
}
