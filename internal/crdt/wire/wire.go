// Package wire is the wire format of document sync: gossiped announcements,
// and requests and answers on streams of Protocol. Private documents use PrivateProtocol instead.
//
// An announcement lists its sender's heads and may include commits. Numbers are unsigned
// varints, minimal except in bundles:
//
//	announcement  version 1 (a byte), commits, heads, blocks
//	commits       the sender's count after the horizon, or of all if there is none
//	heads         count, up to HeadsMax; for each: ID (32 bytes), author (32), signature (64)
//	blocks        count, up to HeadsMax; for each: size, bytes; InlineMax bytes in all
//
// Announcements travel encrypted (seal.go).
//
// A stream carries one request and its answer. The client sends the request and half-closes:
//
//	request  kind (a byte), topic (32), proof (32), then
//	         1 pull:   commits, landmark count, up to LandmarksMax; for each: ID (32)
//	         2 redeem: secret (32)
//	         3 survey: range count, up to reconcile.RangesMax; for each: point, point
//	         4 hello:  nothing; sent on HelloProtocol
//	answer   status (a byte); after OK, for a hello: the server's proof (32), for a pull: a
//	         bundle, and for each range of a survey:
//	         1 list:   count, up to reconcile.ListMax; for each: prefix (8)
//	         2 parts:  count, up to reconcile.PartsMax; for each: point, fingerprint (16)
//	point    gen, prefix (8)
//
// A pull states the client's commit count. If the landmarks explain too little of it, the
// server may ask for a survey (set reconciliation, package reconcile) and a new pull with exact
// landmarks. A count of 0 declines a survey, or follows one. A survey's ranges are sorted and
// disjoint.
//
// The topic is a hash of the document's ID, and the proof a hash of the ID and both peers, so
// neither reveals the ID. Any commit's ID leads to it, so landmarks and ranges go only to peers
// that have proven they know it, in a request or in the answer to a hello.
//
// A bundle is one zstd frame:
//
//	bundle   an optional mark, an optional base, sections, then 0 (a byte)
//	mark     3 (a byte), which readers skip
//	base     2 (a byte), size, up to BaseSizeMax, and bytes: see crdt.Base
//	section  1 (a byte), heads, blocks
//	heads    count, up to SectionHeadsMax; for each: ID (32), signature (64)
//	blocks   for each: size, which is not 0, and bytes; then 0
//
// A section's blocks come parents first. With earlier sections and the client's landmarks they
// complete the history of its heads, so sections are applied one at a time in bounded memory. A
// compacted server sends its base unless the landmarks include the horizon.
//
// The package checks neither signatures nor roles. Read wire.go first, then bundle.go; private.go, members.go and
// presence.go have the messages of private documents.
//
// Invariant: decoded data is proportional to the input, except in compressed bundles, where
// SectionSizeMax and BaseSizeMax bound it.
package wire

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/binread"
	"github.com/p2pnode/p2pnode/internal/crdt/reconcile"
)

// Protocol is that of requests.
const Protocol = protocol.ID("/p2pnode/crdt/sync/1")

// HelloProtocol is that of Hello requests.
const HelloProtocol = protocol.ID("/p2pnode/crdt/hello/1")

// Limits on messages.
const (
	// HeadsMax is the maximum number of heads, and of blocks, in an announcement.
	HeadsMax = 16
	// InlineMax is the maximum size of an announcement's blocks in bytes.
	InlineMax = 4 << 10
	// LandmarksMax is the maximum number of landmarks: commits that a pull names because the client has them.
	LandmarksMax = 4096
	// SectionHeadsMax is how many heads a section has.
	SectionHeadsMax = 4096
	// SectionSizeMax is how much memory the blocks of a section take while they wait to be
	// applied, in bytes: their own, and BlockSize for each.
	SectionSizeMax = 48 << 20
	// BaseSizeMax is how many bytes a base takes in a bundle.
	BaseSizeMax = crdt.CertificateSize + crdt.BaseSizeMax
	// BlockSize is the memory that a block takes besides its content, in bytes.
	BlockSize = 512
	// RequestSizeMax is the longest request in bytes.
	RequestSizeMax = 1 + 2*32 + binary.MaxVarintLen64 + binary.MaxVarintLen16 + LandmarksMax*32
)

// Errors of decoding.
var (
	// ErrMalformed means bytes that are no such message.
	ErrMalformed = errors.New("malformed message")
	// ErrLimit means a message over a limit of this package.
	ErrLimit = errors.New("message over the limit")
	// ErrVersion means an announcement in a newer format, or a request of an unknown kind.
	ErrVersion = errors.New("message of an unknown version")
)

// Head is a newest commit, its author, and the author's signature.
type Head struct {
	ID        commit.ID
	Author    commit.Author
	Signature commit.Signature
}

// Announcement lists a peer's heads.
type Announcement struct {
	Commits uint64
	Heads   []Head
	Blocks  []block.Block
}

// Append appends the announcement's bytes. It must be within the limits.
func (a *Announcement) Append(b []byte) []byte {
	b = append(b, 1)
	b = binary.AppendUvarint(b, a.Commits)
	b = binary.AppendUvarint(b, uint64(len(a.Heads)))
	for _, h := range a.Heads {
		b = append(append(append(b, h.ID[:]...), h.Author[:]...), h.Signature[:]...)
	}
	return appendBlocks(b, a.Blocks)
}

// DecodeAnnouncement reads an announcement that is not sealed. It hashes the blocks as commits, but does not decode
// them.
func DecodeAnnouncement(data []byte) (a Announcement, err error) {
	p := newParser(data)
	if v := p.Byte(); p.Err() == nil && v != 1 {
		return a, fmt.Errorf("decode announcement: version %d: %w", v, ErrVersion)
	}
	a.Commits = p.MinimalUvarint()
	for range p.upTo(HeadsMax) {
		var h Head
		p.Copy(h.ID[:])
		p.Copy(h.Author[:])
		p.Copy(h.Signature[:])
		a.Heads = append(a.Heads, h)
	}
	size := 0
	for range p.upTo(HeadsMax) {
		n := p.upTo(InlineMax - size)
		size += n
		raw := p.Bytes(n)
		if p.Err() != nil {
			break
		}
		c, err := commit.Block(raw)
		if err != nil {
			return a, fmt.Errorf("decode announcement: %w", err)
		}
		a.Blocks = append(a.Blocks, c)
	}
	return finish(p, "announcement", a)
}

// Kind is the type of a request.
type Kind byte

// The kinds of requests.
const (
	Pull   Kind = 1 + iota // requests the commits that are not ancestors of the landmarks
	Redeem                 // redeems a ticket, which grants its role to the client
	Survey                 // requests a summary of ranges of commits
	Hello                  // has the server prove that it knows the document's ID too
)

// Status is the first byte of an answer.
type Status byte

// The statuses.
const (
	OK      Status = iota
	Unknown        // no such document, or the proof is wrong
	Busy           // retry later
	Refused        // the ticket is used, expired or unknown
	Unclear        // the landmarks are insufficient: run a survey
	statuses
)

func (s Status) String() string {
	if s >= statuses {
		return fmt.Sprintf("status %d", byte(s))
	}
	return [...]string{"ok", "peer does not have the document", "peer is busy", "ticket is not valid", "set reconciliation is required"}[s]
}

// StatusOf reads a status.
func StatusOf(b byte) (Status, error) {
	if b >= byte(statuses) {
		return 0, fmt.Errorf("read status %d: %w", b, ErrMalformed)
	}
	return Status(b), nil
}

// Request is a client's message.
type Request struct {
	Kind    Kind
	Topic   [32]byte
	Proof   [32]byte
	Commits uint64            // of a Pull: the client's count, or 0 to decline a survey
	Have    []commit.ID       // of a Pull
	Secret  [32]byte          // of a Redeem
	Ranges  []reconcile.Range // of a Survey

	// Only PrivateProtocol has the following.
	Card       *commit.Card // of a Redeem
	Signer     *Signer
	Amendments []block.Block
}

// Append appends the request's bytes. It must be within the limits.
func (r *Request) Append(b []byte) []byte {
	b = append(b, byte(r.Kind))
	b = append(append(b, r.Topic[:]...), r.Proof[:]...)
	switch r.Kind {
	case Hello:
		return b
	case Redeem:
		return append(b, r.Secret[:]...)
	case Survey:
		return appendRanges(b, r.Ranges)
	}
	b = binary.AppendUvarint(b, r.Commits)
	b = binary.AppendUvarint(b, uint64(len(r.Have)))
	for _, id := range r.Have {
		b = append(b, id[:]...)
	}
	return b
}

// DecodeRequest reads a request.
func DecodeRequest(data []byte) (r Request, err error) {
	p := newParser(data)
	r.Kind = Kind(p.Byte())
	p.Copy(r.Topic[:])
	p.Copy(r.Proof[:])
	switch r.Kind {
	case Pull:
		r.Commits, r.Have = p.MinimalUvarint(), p.landmarks()
	case Redeem:
		p.Copy(r.Secret[:])
	case Survey:
		r.Ranges = p.ranges()
	case Hello:
	default:
		if p.Err() == nil {
			return r, fmt.Errorf("decode request: kind %d: %w", r.Kind, ErrVersion)
		}
	}
	return finish(p, "request", r)
}

// Topic returns a hash of a document's ID. Peers that know the ID recognise it, and others cannot derive the ID from
// it.
func Topic(doc commit.ID) [32]byte {
	return sha256.Sum256(append([]byte("p2pnode/crdt/topic/1\x00"), doc[:]...))
}

// Proof returns the hash by which the peer from proves to the peer to that it knows a document's ID.
func Proof(doc commit.ID, from, to peer.ID) (p [32]byte) {
	h := sha256.New()
	h.Write([]byte("p2pnode/crdt/proof/1\x00"))
	h.Write(doc[:])
	for _, id := range []peer.ID{from, to} {
		h.Write(binary.AppendUvarint(nil, uint64(len(id))))
		h.Write([]byte(id))
	}
	h.Sum(p[:0])
	return p
}

// parser reads the fields of a message.
type parser struct{ binread.Reader }

func newParser(data []byte) *parser { return &parser{binread.New(data, ErrMalformed)} }

// finish returns v if p has read the named message to its end, and otherwise the zero value and the error.
func finish[T any](p *parser, name string, v T) (zero T, _ error) {
	if err := p.End(); err != nil {
		return zero, fmt.Errorf("decode %s: %w", name, err)
	}
	return v, nil
}

func (p *parser) upTo(most int) int {
	n := p.MinimalUvarint()
	if n > uint64(most) {
		p.Fail(ErrLimit)
		return 0
	}
	return int(n)
}

func (p *parser) landmarks() (list []commit.ID) {
	const idSize = len(commit.ID{})
	for id := range slices.Chunk(p.Bytes(p.upTo(LandmarksMax)*idSize), idSize) {
		list = append(list, commit.ID(id))
	}
	return list
}
