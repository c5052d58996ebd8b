package version1

import (
	"bytes"
	"crypto/sha256"
	"fmt"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// Base implements [rules.Base]. It is a snapshot with one commit, the horizon.
type Base struct {
	bytes    []byte // nil while it is being written
	genesis  block.Block
	founders map[commit.Author]bool
	outset   *history.Outset
}

// newBase starts a base from the document's first commit, which names the founders.
func newBase(doc commit.ID, data []byte) (*Base, error) {
	genesis, err := commit.Block(data)
	if err != nil {
		return nil, err
	}
	c, id, err := commit.Decode(genesis)
	if err != nil {
		return nil, err
	}
	ops, err := ParseOps(c)
	if err != nil || id != doc {
		return nil, fmt.Errorf("first commit %s of %s: %w", id, doc, history.ErrSnapshot)
	}
	r := New(history.New(doc), nil)
	r.history.Add(id, c.Author, nil)
	for _, g := range grants(c, 0, commit.Manage, ops) {
		r.grant(g)
	}
	b := &Base{genesis: genesis, founders: make(map[commit.Author]bool)}
	for a := range r.grants {
		b.founders[a] = r.founder(a)
	}
	return b, nil
}

func (r *Rules) Base() rules.Base {
	if r.base == nil {
		return nil
	}
	return r.base
}

// Genesis returns the document's first commit, which a base keeps.
func (r *Rules) Genesis(past rules.Past) (block.Block, error) {
	if r.base != nil {
		return r.base.genesis, nil
	}
	return past.Block(r.history.Doc)
}

// Open reads the base again. That cannot fail, since a Base comes only from a snapshot that was read to its end.
func (b *Base) Open(replica *rules.Replica) (rules.Rules, []byte) {
	in := history.NewReader(b.bytes)
	in.Sized() // a base embeds no other
	r := Read(in, replica, nil, b.bytes)
	return r, in.Bytes(in.Len())
}

// BaseAt computes the bytes of the base at commit n, with which no commit may be concurrent.
func (r *Rules) BaseAt(n int, past rules.Past) ([]byte, error) {
	if r.base != nil && n == 0 {
		return r.base.bytes, nil
	}
	then, content, err := past.At(n)
	if err != nil {
		return nil, err
	}
	genesis, err := r.Genesis(past)
	if err != nil {
		return nil, err
	}
	b, err := newBase(r.history.Doc, genesis.RawData())
	if err != nil {
		return nil, err
	}

	// The base's history is the horizon alone, which grants each member its role.
	h := then.History()
	last := h.Graph.Len() - 1
	b.outset = h.OutsetAt(last)
	folded := New(history.AtHorizon(h.Doc, h.IDs[last], h.AuthorOf(last), b.outset), r.replica)
	folded.base = b
	folded.horizons = horizon.NewTracker(folded, 0)
	for author, role := range then.Members() {
		folded.grant(grant{index: -1, author: author, role: role})
	}

	w := history.NewWriter(folded.history)
	folded.Write(w)
	w.Data = append(w.Data, content.Encode()...)
	return w.Finish(), nil
}

// Sign adds to the bytes of the base at a commit the signature of the founder that named its horizon.
func (r *Rules) Sign(at int, data []byte) (rules.SignedBase, error) {
	digest := commit.Digest(sha256.Sum256(data))
	var by *horizon.Horizon // if it was named several times, by the commit with the least ID
	for _, z := range r.horizons.Named() {
		if z.At == at && z.Digest == digest && (by == nil || r.history.IDs[z.By].Compare(r.history.IDs[by.By]) < 0) {
			by = z
		}
	}
	if by == nil {
		return rules.SignedBase{}, fmt.Errorf("base of %s: find the commit that named the horizon: %w", r.history.Doc, history.ErrMissing)
	}
	return rules.SignedBase{At: r.history.IDs[at], Author: r.history.AuthorOf(by.By), Signature: by.Signature, Bytes: bytes.Clone(data)}, nil
}

// VerifyBase checks that a founder signed a base, so that a stranger's bytes are never restored.
func VerifyBase(doc commit.ID, b rules.SignedBase) error {
	head := len(Magic) + len(doc)
	if len(b.Bytes) < head+4 || string(b.Bytes[:head]) != Magic+string(doc[:]) {
		return fmt.Errorf("the base belongs to another document: %w", history.ErrSnapshot)
	}
	r := pack.NewReader(b.Bytes[head:])
	if inner := r.Sized(); len(inner) > 0 || r.Err() != nil {
		return fmt.Errorf("the snapshot is not a base: %w", history.ErrSnapshot)
	}
	begun, err := newBase(doc, r.Sized())
	if err != nil {
		return fmt.Errorf("first commit: %w: %w", history.ErrSnapshot, err)
	}
	if !begun.founders[b.Author] || !commit.VerifyBase(b.Author, doc, b.At, sha256.Sum256(b.Bytes), &b.Signature) {
		return fmt.Errorf("the base is not signed by a founder: %w", history.ErrSnapshot)
	}
	return nil
}
