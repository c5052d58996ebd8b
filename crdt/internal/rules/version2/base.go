package version2

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// The base of a private document is encrypted, and the same on every replica. Its header is clear, so a keeper can
// check roles, pin attachments and compare the digest without a key.
//
//	magic     5 bytes
//	document  32 bytes
//	horizon   its ID, its author and its epoch, 32 bytes each; its outset
//	controls  how many amendments and commits with keys; of each, by ascending gen and ID: length, block
//	blobs     how many roots of attachments; of each, ascending: length, CID
//	epoch     32 bytes, of the key that encrypts the rest
//	sealed    see seal.Key.SealBase; its content is the root of a snapshot
const sealedMagic = "crdt\x04"

// Base implements [rules.Base].
type Base struct {
	bytes  []byte
	outset *history.Outset

	motion
	author   commit.Author // of the horizon's commit
	ownEpoch commit.Digest // of that commit
	controls []carried
	blobs    [][]byte

	header, box []byte
}

// Blobs returns the roots of the attachments that the base refers to.
func (b *Base) Blobs() [][]byte { return b.blobs }

func (p *Rules) Base() rules.Base {
	if p.base == nil {
		return nil
	}
	return p.base
}

// Genesis is the zero Block after compaction: a base holds the first commit only as one of its amendments.
func (p *Rules) Genesis(past rules.Past) (block.Block, error) {
	if p.base != nil {
		return block.Block{}, nil
	}
	return past.Block(p.history.Doc)
}

// carried is a commit that outlasts compaction.
type carried struct {
	id      commit.ID
	block   block.Block
	commit  *commit.Commit
	control *commit.Control
}

func carry(b block.Block) (carried, error) {
	c, id, err := commit.Decode(b)
	if err != nil {
		return carried{}, err
	}
	if c.Envelope == nil || c.Envelope.IsEdit() {
		return carried{}, fmt.Errorf("commit %s has no amendment or keys: %w", id, history.ErrInvalid)
	}
	control, err := commit.ParseControl(c)
	return carried{id, b, c, control}, err
}

func (c carried) compare(o carried) int {
	return cmp.Or(cmp.Compare(c.commit.Gen, o.commit.Gen), c.id.Compare(o.id))
}

// IsBase reports whether data claims to be a base of version 2.
func IsBase(data []byte) bool { return bytes.HasPrefix(data, []byte(sealedMagic)) }

// SealBase computes the base at commit n. The error is ErrLocked if this replica lacks a key for that, and ErrEpoch
// if an edit at n could not use the epoch.
func (p *Rules) SealBase(n int, epoch commit.Digest, past rules.Past) ([]byte, error) {
	return p.sealBase(n, epoch, past, (*Rules).isFresh)
}

// sealBase is SealBase, with the test that the epoch must pass as of commit n.
func (p *Rules) sealBase(n int, epoch commit.Digest, past rules.Past, accepts func(*Rules, commit.Digest) bool) ([]byte, error) {
	key, ok := p.replica.Keys.Key(epoch)
	if !ok || p.IsLocked(n) {
		return nil, rules.ErrLocked
	}
	r, content, err := past.At(n)
	if err != nil {
		return nil, err
	}
	then := r.(*Rules) // of the same document
	if !accepts(then, epoch) {
		return nil, rules.ErrEpoch
	}

	h := then.history
	last := h.Graph.Len() - 1
	author, own := h.AuthorOf(last), then.epochOf(last)
	header := slices.Concat([]byte(sealedMagic), h.Doc[:], h.IDs[last][:], author[:], own[:])
	header = h.OutsetAt(last).Append(header)
	if header, err = then.appendControls(header); err != nil {
		return nil, err
	}
	blobs := content.Blobs()
	header = pack.AppendUint(header, len(blobs))
	for _, root := range blobs {
		header = pack.AppendSized(header, root)
	}
	header = append(header, epoch[:]...)
	return append(header, key.SealBase(h.Doc, header, content.Encode())...), nil
}

func (p *Rules) appendControls(b []byte) ([]byte, error) {
	blocks := blocksOf(&p.roster, p.roster.All())
	for _, k := range p.keyCommits {
		blocks = append(blocks, k.block)
	}
	list := make([]carried, len(blocks))
	for i := range list {
		var err error
		if list[i], err = carry(blocks[i]); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(list, carried.compare)
	b = pack.AppendUint(b, len(list))
	for _, c := range list {
		b = pack.AppendSized(b, c.block.RawData())
	}
	return b, nil
}

// ParseBase reads the header of a base, and verifies no signature. It retains data.
func ParseBase(data []byte) (doc commit.ID, _ *Base, err error) {
	s := &Base{bytes: data}
	r := pack.NewReader(data[len(sealedMagic):])
	for _, field := range [][]byte{doc[:], s.at[:], s.author[:], s.ownEpoch[:]} {
		copy(field, r.Bytes(len(field)))
	}
	s.outset = history.ReadOutset(r)
	if s.outset.Gen == 0 {
		r.Fail("generation 0")
	}

	for i := range r.Count(2) {
		var c carried
		blk, err := commit.Block(r.Sized())
		if err == nil {
			c, err = carry(blk)
		}
		unsorted := err == nil && i > 0 && s.controls[i-1].compare(c) >= 0
		if err != nil || unsorted {
			r.Fail("control %d", i)
			break
		}
		s.controls = append(s.controls, c)
	}

	for range r.Count(2) {
		s.blobs = append(s.blobs, r.Sized())
	}
	copy(s.epoch[:], r.Bytes(len(s.epoch)))
	if r.Err() != nil {
		return doc, nil, fmt.Errorf("read base: %w: %w", history.ErrSnapshot, r.Err())
	}

	// All that was read is the clear header, and the rest is encrypted.
	s.header, s.box, s.digest = data[:len(data)-r.Len()], data[len(data)-r.Len():], sha256.Sum256(data)
	return doc, s, nil
}

// VerifyBase reads a stranger's base. Its amendments prove that a manager has signed it.
func VerifyBase(id commit.ID, b rules.SignedBase) (*Base, error) {
	doc, parsed, err := ParseBase(b.Bytes)
	if err != nil {
		return nil, err
	}
	if doc != id || parsed.at != b.At {
		return nil, fmt.Errorf("the base does not match the document: %w", history.ErrSnapshot)
	}
	if !commit.VerifyBase(b.Author, id, b.At, parsed.digest, &b.Signature) {
		return nil, fmt.Errorf("the base has a bad signature: %w", history.ErrSnapshot)
	}
	var roster authority.Roster
	for _, c := range parsed.controls {
		if c.control.Amendment == nil {
			continue
		}
		if err := roster.Prove(id, c.block); err != nil {
			return nil, fmt.Errorf("verify members of the base: %w: %w", history.ErrSnapshot, err)
		}
	}
	if !rules.Manages(roster.View(roster.All()).Role(b.Author)) {
		return nil, fmt.Errorf("the base is not signed by a manager: %w", history.ErrSnapshot)
	}
	return parsed, nil
}

// Open locks the horizon's commit if the key is missing.
func (b *Base) Open(replica *rules.Replica) (rules.Rules, []byte) {
	p := New(history.AtHorizon(replica.Doc, b.at, b.author, b.outset), replica)
	p.addCarried(b)
	p.setEpoch(0, b.ownEpoch)

	key, ok := replica.Keys.Key(b.epoch)
	if p.place(0, nil, !ok) {
		p.lacks[b.epoch] = true
		return p, nil
	}
	root, _ := key.OpenBase(replica.Doc, b.header, b.box)
	return p, root
}

// addCarried makes the history begin with a base, whose controls it attributes to commit 0.
func (p *Rules) addCarried(s *Base) {
	p.base = s
	p.latest = []int{0}
	for _, c := range s.controls {
		if a := c.control.Amendment; a != nil {
			p.addAmendment(authority.Entry{ID: c.id, Author: c.commit.Author, Block: c.block, Amendment: a}, amendment{0, []int{0}})
		} else {
			p.addKeys(keyCommit{author: c.commit.Author, block: c.block, control: c.control, stale: c.control.Epoch != s.epoch})
		}
	}
}
