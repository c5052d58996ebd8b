package wire

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// The frames that keep a feed small. Release 0.6.0 skips them, so those from type 4 on go only to a peer whose present
// feed has brought one of type 3. A tag is the first 16 bytes of a topic.
//
//	0 receipt   nothing
//	3 sources   up to SourcesMax times: the first 4 bytes of a member's key
//	4 edit      tag, signature (64), an offset; a commit without the sender's key, which belongs at that offset
//	5 hint      tag, a commit's ID (32)
//	6 check     the digest of all common documents (16)
//	7 mismatch  the same, in answer to a check with another digest
const (
	receiptFrame  = 0
	sourcesFrame  = 3
	editFrame     = 4
	hintFrame     = 5
	checkFrame    = 6
	mismatchFrame = 7

	// SourcesMax is the number of members in Sources.
	SourcesMax = 64
)

// Tag names a document among those of two members.
type Tag [16]byte

// TagOf returns the tag of the document with a topic.
func TagOf(topic [32]byte) Tag { return Tag(topic[:]) }

// Receipt returns a frame that only shows that its sender is there.
func Receipt() []byte { return pack.AppendSized([]byte{receiptFrame}, "") }

// Source names a member. If two have the same, one's commits are hinted at where they could have been forwarded.
type Source [4]byte

// SourceOf returns the name of a member in Sources.
func SourceOf(member commit.Author) Source { return Source(member[:]) }

// Sources are the members whose commits the sender gets from those members themselves.
type Sources []Source

// Frame returns the sources as a frame of a feed. They must be within the limit.
func (s Sources) Frame() []byte {
	var b []byte
	for _, source := range s {
		b = append(b, source[:]...)
	}
	return pack.AppendSized([]byte{sourcesFrame}, b)
}

func decodeSources(data []byte) (s Sources, err error) {
	p := newParser(data)
	for range min(len(data)/len(Source{}), SourcesMax) {
		var source Source
		p.Copy(source[:])
		s = append(s, source)
	}
	return finish(p, "sources", s)
}

// Edit is news of one commit by its sender, without the bytes that the receiver can supply.
type Edit struct {
	Tag           Tag
	signature     commit.Signature
	before, after []byte // the sender's key
}

// EditOf returns the short form of news, if it has one.
func EditOf(n News, sender commit.Author) (_ Edit, ok bool) {
	if len(n.Blocks) != 1 || len(n.Heads) != 1 || n.Heads[0].ID.Cid() != n.Blocks[0].Cid() {
		return Edit{}, false
	}
	before, after, ok := bytes.Cut(n.Blocks[0].RawData(), sender[:])
	return Edit{TagOf(n.Topic), *n.Heads[0].Signature, before, after}, ok
}

// Frame returns the edit as a frame of a feed.
func (e Edit) Frame() []byte {
	offset := binary.AppendUvarint(nil, uint64(len(e.before)))
	return pack.AppendSized([]byte{editFrame}, slices.Concat(e.Tag[:], e.signature[:], offset, e.before, e.after))
}

// News returns the news for which the edit stands, without its topic.
func (e Edit) News(sender commit.Author) (News, error) {
	b, err := commit.Block(slices.Concat(e.before, sender[:], e.after))
	if err != nil {
		return News{}, ErrMalformed
	}
	id, _ := commit.IDOf(b.Cid())
	return News{Heads: []crdt.Head{{ID: id, Signature: &e.signature}}, Blocks: []block.Block{b}}, nil
}

func decodeEdit(data []byte) (e Edit, err error) {
	p := newParser(data)
	p.Copy(e.Tag[:])
	p.Copy(e.signature[:])
	e.before = p.Bytes(p.upTo(InlineMax))
	e.after = p.Bytes(min(p.Len(), InlineMax-len(e.before)))
	return finish(p, "edit", e)
}

// Hint says that its sender has stored a commit, which the receiver should have from its author.
type Hint struct {
	Tag Tag
	ID  commit.ID
}

// Frame returns the hint as a frame of a feed.
func (h Hint) Frame() []byte {
	return pack.AppendSized([]byte{hintFrame}, slices.Concat(h.Tag[:], h.ID[:]))
}

func decodeHint(data []byte) (h Hint, err error) {
	p := newParser(data)
	p.Copy(h.Tag[:])
	p.Copy(h.ID[:])
	return finish(p, "hint", h)
}

// Check is a comparison with one bucket, which is answered only if the digests differ.
type Check Digest

// Frame returns the check as a frame of a feed.
func (c Check) Frame() []byte { return pack.AppendSized([]byte{checkFrame}, c[:]) }

// Mismatch is that answer.
type Mismatch Digest

// Frame returns the mismatch as a frame of a feed.
func (m Mismatch) Frame() []byte { return pack.AppendSized([]byte{mismatchFrame}, m[:]) }

func decodeDigest[D Check | Mismatch](data []byte) (D, error) {
	p := newParser(data)
	return finish(p, "digest", D(p.digest()))
}
