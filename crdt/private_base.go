package crdt

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

// The base of a private document is encrypted, and the same on every replica. Its header is clear, so a keeper can
// check roles, pin attachments and compare the digest without a key.
//
//	magic     5 bytes
//	document  32 bytes
//	horizon   its ID, its author and its epoch, 32 bytes each; its gen; 32 bytes of each of its spine
//	controls  how many amendments and commits with keys; of each, by ascending gen and ID: length, block
//	blobs     how many roots of attachments; of each, ascending: length, CID
//	epoch     32 bytes, of the key that encrypts the rest
//	sealed    see seal.Key.SealBase; its content is the root of a snapshot
const sealedMagic = "crdt\x04"

// sealedBase is the part of a base that only private documents have.
type sealedBase struct {
	motion
	author   commit.Author // of the horizon's commit
	ownEpoch commit.Digest // of that commit
	controls []carried
	blobs    [][]byte

	header, box []byte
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
		return carried{}, fmt.Errorf("commit %s has no amendment or keys: %w", id, ErrInvalid)
	}
	control, err := commit.ParseControl(c)
	return carried{id, b, c, control}, err
}

func (c carried) compare(o carried) int {
	return cmp.Or(cmp.Compare(c.commit.Gen, o.commit.Gen), c.id.Compare(o.id))
}

func isSealed(data []byte) bool { return bytes.HasPrefix(data, []byte(sealedMagic)) }

// sealBase computes the base at commit n. The error is ErrLocked if this replica lacks a key for that, and ErrEpoch
// if an edit at n could not use the epoch.
func (d *Doc) sealBase(n int, epoch commit.Digest, from *source) ([]byte, error) {
	key, ok := d.keys.key(epoch)
	if !ok || d.history.private.isLocked(n) {
		return nil, ErrLocked
	}
	past, err := d.at([]int{n}, from)
	if err != nil {
		return nil, err
	}
	h, last := past.history, past.history.graph.Len()-1
	if !slices.ContainsFunc(h.private.keyCommits, func(k keyCommit) bool { return k.control.Epoch == epoch && past.fresh(k) }) {
		return nil, ErrEpoch
	}
	author, own := h.authorOf(last), h.private.epochOf(last)
	header := pack.AppendUint(slices.Concat([]byte(sealedMagic), d.id[:], h.ids[last][:], author[:], own[:]), int(h.gens[last]))
	for _, id := range h.spineOf(last) {
		header = append(header, id[:]...)
	}
	if header, err = past.appendControls(header); err != nil {
		return nil, err
	}
	past.root = past.root.fold(nil, h)
	blobs := past.blobRoots()
	header = pack.AppendUint(header, len(blobs))
	for _, root := range blobs {
		header = pack.AppendSized(header, root)
	}
	header = append(header, epoch[:]...)
	return append(header, key.SealBase(d.id, header, encodeFolded(past.root))...), nil
}

func (d *Doc) appendControls(b []byte) ([]byte, error) {
	blocks := d.Amendments()
	for _, k := range d.history.private.keyCommits {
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

// parseSealed reads the header of a base, and verifies no signature. It retains data.
func parseSealed(data []byte) (doc commit.ID, b *base, err error) {
	s := new(sealedBase)
	b = &base{bytes: data, sealed: s}
	r := pack.NewReader(data[len(sealedMagic):])
	for _, field := range [][]byte{doc[:], s.at[:], s.author[:], s.ownEpoch[:]} {
		copy(field, r.Bytes(len(field)))
	}
	b.readSpine(r)
	if b.gen == 0 {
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
		return doc, nil, fmt.Errorf("read base: %w: %w", ErrSnapshot, r.Err())
	}

	// All that was read is the clear header, and the rest is encrypted.
	s.header, s.box, s.digest = data[:len(data)-r.Len()], data[len(data)-r.Len():], sha256.Sum256(data)
	return doc, b, nil
}

// Blobs returns the roots of the attachments that the base of a private document refers to. It needs no key.
func (b *Base) Blobs() [][]byte {
	if !isSealed(b.Bytes) {
		return nil
	}
	if _, parsed, err := parseSealed(b.Bytes); err == nil {
		return parsed.sealed.blobs
	}
	return nil
}

// beginSealed is Begin for a private document. The base's amendments prove that a manager has signed it.
func beginSealed(id commit.ID, b Base, author commit.Author, blocks Blocks) (*Doc, error) {
	doc, parsed, err := parseSealed(b.Bytes)
	if err != nil {
		return nil, err
	}
	if doc != id || parsed.sealed.at != b.At {
		return nil, fmt.Errorf("the base does not match the document: %w", ErrSnapshot)
	}
	if !commit.VerifyBase(b.Author, id, b.At, parsed.sealed.digest, &b.Signature) {
		return nil, fmt.Errorf("the base has a bad signature: %w", ErrSnapshot)
	}
	var roster authority.Roster
	for _, c := range parsed.sealed.controls {
		if c.control.Amendment == nil {
			continue
		}
		if err := roster.Prove(id, c.block); err != nil {
			return nil, fmt.Errorf("verify members of the base: %w: %w", ErrSnapshot, err)
		}
	}
	if !manages(roster.View(roster.All()).Role(b.Author)) {
		return nil, fmt.Errorf("the base is not signed by a manager: %w", ErrSnapshot)
	}
	d := New(id, author, blocks)
	d.base = parsed
	d.history, d.root = d.openSealed()
	d.rollbackLog = rollbackLog{since: 1, absent: true}
	return d, nil
}

// openSealed returns the history and state of the base. Without the key its commit is locked. Garbage under the right
// key, which all writers must have voted for, is an empty state.
func (d *Doc) openSealed() (*history, *object) {
	s, h := d.base.sealed, newHistory()
	h.base, h.private = d.base, newPrivateHistory()
	h.name(h.add(s.author, nil), s.at)
	h.gens[0] = d.base.gen
	h.private.addCarried(s)
	h.private.setEpoch(0, s.ownEpoch)
	key, ok := d.keys.key(s.epoch)
	if h.private.place(0, nil, !ok) {
		h.private.lacks[s.epoch] = true
	} else if content, ok := key.OpenBase(d.id, s.header, s.box); ok {
		r, root := &restorer{Reader: pack.NewReader(content), history: h}, newRoot()
		r.mapping(root, 0)
		r.End()
		if r.Err() == nil {
			return h, root
		}
	}
	return h, newRoot()
}

// addCarried attributes the controls of a base to commit 0.
func (p *privateHistory) addCarried(s *sealedBase) {
	p.latest = []int{0}
	for _, c := range s.controls {
		if a := c.control.Amendment; a != nil {
			p.addAmendment(authority.Entry{ID: c.id, Author: c.commit.Author, Block: c.block, Amendment: a}, amendment{0, []int{0}})
		} else {
			p.addKeys(keyCommit{author: c.commit.Author, block: c.block, control: c.control, stale: c.control.Epoch != s.epoch})
		}
	}
}
