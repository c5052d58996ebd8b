// Package commit encodes and signs the commits that form a document's history. Most programs
// need only [ID], [Author], [Role] and [Kind]; package crdt interprets operations and checks
// roles.
//
// Read commit.go first. ops.go and value.go encode a commit's operations, and sign.go signs heads. envelope.go,
// control.go, card.go and blob.go add the parts of private documents.
//
// A commit is a DAG-CBOR block, so any IPFS tool can follow its links. It holds one author's
// operations and links to the heads that the author had seen:
//
//	[version 1, gen, wall, author, parents, refs, ops]
//	gen      unsigned: 1 + the greatest gen of the parents, 1 if there are none
//	wall     unsigned: Unix milliseconds by the author's clock, for display only
//	author   32 bytes: an Ed25519 key
//	parents  up to 64, by ascending CID, each a link, or [link, 64 bytes] with the signature
//	         of the parent's author
//	refs     up to 64 links to older commits: see Refs
//	ops      bytes: see Ops
//
// The commits of a private document have version 2: see [Envelope]. In either kind of document, a [Commit.Extended]
// one has version 4, and the same fields as the others.
//
// A commit names no document: that is its one ancestor without parents. Nor is it signed. An
// author signs the ID of a head, which covers that author's earlier commits, and a commit
// carries the signatures of parents by other authors. Verifying a head thus verifies its
// ancestors.
//
// Invariant: a decoded commit encodes to the same bytes, so it has exactly one ID, and its
// memory is proportional to the input.
package commit

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
)

// Limits on commits.
const (
	// SizeMax is the maximum size of a commit in bytes.
	SizeMax = 256 << 10
	// ParentsMax is the maximum number of parents.
	ParentsMax = 64
	// RefsMax is the maximum number of refs.
	RefsMax = 64
	// GenMax is the maximum generation: the length of the longest chain.
	GenMax = 1 << 40
)

// The versions of the format, and their numbers of fields. A document with commits of a newer one cannot be read.
const (
	versionPlain, fieldsPlain     = 1, 7
	versionPrivate, fieldsPrivate = 2, 10
	versionDelegated              = 3 // see Envelope.Delegated
	versionExtended               = 4 // see Commit.Extended
)

// ID identifies a commit: it is the SHA2-256 digest in its CID.
type ID [32]byte

// prefix is the beginning of each CID of a commit: version 1, dag-cbor, sha2-256, 32 bytes.
const prefix = "\x01\x71\x12\x20"

// IDOf returns the ID in a CID. ok is false if the CID cannot be a commit's.
func IDOf(c cid.Cid) (id ID, ok bool) {
	s := c.KeyString()
	if len(s) != len(prefix)+len(id) || s[:len(prefix)] != prefix {
		return id, false
	}
	copy(id[:], s[len(prefix):])
	return id, true
}

// Cid returns the commit's CID.
func (id ID) Cid() cid.Cid {
	mh, err := multihash.Encode(id[:], multihash.SHA2_256)
	if err != nil {
		panic(err) // a digest of 32 bytes is always valid
	}
	return cid.NewCidV1(cid.DagCBOR, mh)
}

func (id ID) String() string { return id.Cid().String() }

// Compare orders IDs like their CIDs.
func (id ID) Compare(other ID) int { return bytes.Compare(id[:], other[:]) }

// Author is a committer's Ed25519 public key.
type Author [ed25519.PublicKeySize]byte

func (a Author) String() string { return hex.EncodeToString(a[:]) }

// Signature is an author's signature of a head.
type Signature [ed25519.SignatureSize]byte

// Parent is a commit that the author had seen. Signature is by the parent's author, or nil.
type Parent struct {
	ID        ID
	Signature *Signature
}

// Commit is a decoded commit block.
type Commit struct {
	Gen     uint64
	Wall    uint64 // Unix milliseconds, for display only
	Author  Author
	Parents []Parent // ascending
	Refs    []ID
	Ops     []byte
	// Envelope replaces Ops in a private document. It is nil in version 1.
	Envelope *Envelope
	// Extended marks a commit that may give earlier ones another effect, as OpRevert and OpReplace do. It is encoded as version 4,
	// which earlier releases refuse whole.
	Extended bool
}

// IsExtended reports, without decoding it, whether a valid commit is [Commit.Extended].
func IsExtended(b block.Block) bool { return b.Size() > 1 && b.RawData()[1] == versionExtended }

func (c *Commit) version() uint64 {
	switch {
	case c.Extended:
		return versionExtended
	case c.Envelope == nil:
		return versionPlain
	}
	return c.Envelope.version()
}

// Errors of Encode and Decode.
var (
	// ErrMalformed means that the input is not a valid commit.
	ErrMalformed = errors.New("malformed commit")
	// ErrLimit means that a commit exceeds a limit of this package.
	ErrLimit = errors.New("commit over the limit")
	// ErrVersion means that a commit has a newer format.
	ErrVersion = errors.New("commit of a newer version")
)

// Encode returns the block. It fails if a limit is exceeded or the parents are unsorted.
func (c *Commit) Encode() (block.Block, error) {
	if err := c.check(); err != nil {
		return block.Block{}, fmt.Errorf("encode commit: %w", err)
	}
	b := appendBytes(c.AppendHeader(make([]byte, 0, c.sizeHint(true))), c.body())
	if len(b) > SizeMax {
		return block.Block{}, fmt.Errorf("encode commit of %d bytes: %w (%d)", len(b), ErrLimit, SizeMax)
	}
	return Block(b)
}

func (c *Commit) body() []byte {
	if c.Envelope != nil {
		return c.Envelope.Sealed
	}
	return c.Ops
}

func (c *Commit) sizeHint(withBody bool) int {
	size := 128 + 112*len(c.Parents) + linkSize*len(c.Refs)
	if c.Envelope != nil {
		size += 80 + len(c.Envelope.Control)
	}
	if withBody {
		size += len(c.body())
	}
	return size
}

// AppendHeader appends the result of Header to b.
func (c *Commit) AppendHeader(b []byte) []byte {
	if c.Envelope == nil {
		b = appendHead(appendHead(b, typeArray, fieldsPlain), typeUnsigned, c.version())
	} else {
		b = appendHead(appendHead(b, typeArray, fieldsPrivate), typeUnsigned, c.version())
	}
	b = appendHead(b, typeUnsigned, c.Gen)
	b = appendHead(b, typeUnsigned, c.Wall)
	b = appendBytes(b, c.Author[:])
	b = appendHead(b, typeArray, uint64(len(c.Parents)))
	for _, p := range c.Parents {
		b = appendParent(b, p)
	}
	b = appendHead(b, typeArray, uint64(len(c.Refs)))
	for _, r := range c.Refs {
		b = appendLink(b, r)
	}
	if c.Envelope != nil {
		b = c.Envelope.appendClear(b, c.Gen)
	}
	return b
}

// Decode parses a block. The commit's Ops alias the block's bytes.
func Decode(b block.Block) (*Commit, ID, error) {
	id, ok := IDOf(b.Cid())
	if !ok {
		return nil, id, fmt.Errorf("decode commit %s: not a dag-cbor block with a sha2-256 digest: %w", b.Cid(), ErrMalformed)
	}
	c, err := decode(b.RawData())
	if err != nil {
		return nil, id, fmt.Errorf("decode commit %s: %w", id, err)
	}
	return c, id, nil
}

func decode(data []byte) (*Commit, error) {
	if len(data) > SizeMax {
		return nil, ErrLimit
	}

	// The version and the number of fields must agree. An unknown version has an error of its own, since a newer
	// release may have written it.
	p := &parser{rest: data}
	fields, version := p.array(fieldsPlain, fieldsPrivate), p.unsigned()
	extended := version == versionExtended
	private := (version == versionPrivate || version == versionDelegated || extended) && fields == fieldsPrivate
	if p.err == nil && !private && !extended && version != versionPlain {
		return nil, fmt.Errorf("version %d: %w", version, ErrVersion)
	}
	if !private && fields != fieldsPlain {
		p.fail("array of %d", fields)
	}

	// The parser keeps its first error, which is returned at the end.
	c := newCommit(private)
	c.Extended = extended
	c.Gen, c.Wall = p.unsigned(), p.unsigned()
	copy(c.Author[:], p.bytes(len(c.Author)))
	for range p.array(0, ParentsMax) {
		c.Parents = append(c.Parents, p.parent())
		if p.err != nil {
			break
		}
	}
	for range p.array(0, RefsMax) {
		c.Refs = append(c.Refs, p.link())
		if p.err != nil {
			break
		}
	}
	if private {
		c.Envelope.Delegated = version == versionDelegated
		p.envelope(c.Envelope, c.Gen)
	} else {
		c.Ops = p.bytes(-1)
	}

	if p.err == nil && len(p.rest) > 0 {
		p.err = fmt.Errorf("%d trailing bytes: %w", len(p.rest), ErrMalformed)
	}
	if p.err != nil {
		return nil, p.err
	}
	return c, c.check()
}

// newCommit returns an empty commit, in one allocation with its envelope.
func newCommit(private bool) *Commit {
	if !private {
		return new(Commit)
	}
	both := new(struct {
		Commit
		envelope Envelope
	})
	both.Envelope = &both.envelope
	return &both.Commit
}

// check returns an error if the commit breaks a rule that needs no other commit to check.
func (c *Commit) check() error {
	switch {
	case len(c.Parents) > ParentsMax || len(c.Refs) > RefsMax || c.Gen > GenMax:
		return ErrLimit
	case c.Gen == 0 || (len(c.Parents) == 0) != (c.Gen == 1):
		return fmt.Errorf("gen %d with %d parents: %w", c.Gen, len(c.Parents), ErrMalformed)
	case !ascending(c.Parents):
		return fmt.Errorf("parents not in order: %w", ErrMalformed)
	case c.Extended && c.Gen == 1:
		return fmt.Errorf("a first commit of version %d: %w", versionExtended, ErrMalformed)
	case c.Envelope != nil:
		return c.Envelope.check(c.Gen)
	}
	return nil
}

// ascending reports whether the parents are sorted and distinct.
func ascending(parents []Parent) bool {
	for i := 1; i < len(parents); i++ {
		if parents[i-1].ID.Compare(parents[i].ID) >= 0 {
			return false
		}
	}
	return true
}

// Block hashes data into a block with a commit's CID. Decode checks its content.
func Block(data []byte) (block.Block, error) {
	return block.New(data, block.Prefix{Codec: cid.DagCBOR})
}

// RefsEvery is the interval, in generations, between commits that have refs.
const RefsEvery = 8

// Refs returns the distances back along the longest chain to the commits that a commit of
// generation gen must link besides its parents: 8, 16, 32… while they divide gen. These skip
// links let n commits be fetched in O(log n) round trips, for one ref per four commits. The
// longest chain follows the parent with the greatest generation, then the least ID.
func Refs(gen uint64) []uint64 {
	var back []uint64
	for d := uint64(RefsEvery); d < gen && gen%d == 0; d *= 2 {
		back = append(back, d)
	}
	return back
}
