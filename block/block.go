// Package block defines Block, a byte slice together with the CID that it hashes to.
//
// Use [New] to hash new data, and [Verify] to check untrusted data against a CID; [NewAll] and [VerifyAll]
// are faster for many blocks on some CPUs. [Getter] and [Putter] are the interfaces to stores and networks.
//
// Invariant: the bytes of a non-zero Block hash to its CID. Every constructor checks this, so higher layers never
// verify a hash. Callers must not modify a block's bytes.
package block

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"
)

// Limits that apply to every block.
const (
	// SizeMax is the largest block in bytes that bitswap peers accept (bitswap specification, "Block Sizes").
	SizeMax = 2 << 20
	// CIDSizeMax is the longest binary CID in bytes that is accepted from a peer.
	CIDSizeMax = 168
	// IdentitySizeMax is the most data in bytes that an identity CID may inline.
	IdentitySizeMax = 128
)

// Block is verified bytes and their CID. The zero Block means "none".
type Block struct {
	cid  cid.Cid
	data []byte
}

// Getter retrieves blocks by CID.
//
// The error matches ErrNotFound if the block is known to be unavailable. A getter that uses the network returns at
// the latest when ctx ends. Implementations are safe for concurrent use.
type Getter interface {
	Get(ctx context.Context, c cid.Cid) (Block, error)
}

// Putter stores blocks. If Put returns nil, every block has the durability that the implementation guarantees; after
// an error, any subset may be stored.
type Putter interface {
	Put(ctx context.Context, blocks ...Block) error
}

// Prefetcher is an optional interface of a Getter. Prefetch hints which blocks Get will be called for, soonest first.
// It does not block and guarantees nothing.
type Prefetcher interface {
	Prefetch(ctx context.Context, cids ...cid.Cid)
}

// Prefix selects the codec and hash function of a block's CID. The CID is version 1 unless V0 is set, which requires
// dag-pb and sha2-256.
type Prefix struct {
	Codec uint64 // multicodec of the content, e.g. cid.Raw
	Hash  uint64 // multihash code; 0 means sha2-256
	V0    bool
}

// New hashes data and returns a block that owns it. It fails if data exceeds SizeMax or the hash function is not
// allowed.
func New(data []byte, p Prefix) (Block, error) { return newHashed(data, p, nil) }

// newHashed is New with the digest of data, or nil to compute it.
func newHashed(data []byte, p Prefix, digest []byte) (_ Block, err error) {
	code := p.Hash
	if code == 0 {
		code = multihash.SHA2_256
	}
	if p.V0 && (code != multihash.SHA2_256 || p.Codec != cid.DagProtobuf) {
		return Block{}, fmt.Errorf("make block: CIDv0 requires dag-pb and sha2-256: %w", ErrHashFunction)
	}
	if len(data) > SizeMax {
		return Block{}, &SizeError{Size: len(data), Max: SizeMax}
	}
	if digest == nil {
		if digest, err = sum(code, -1, data); err != nil {
			return Block{}, fmt.Errorf("make block: %w", err)
		}
	}
	mh, err := multihash.Encode(digest, code)
	if err != nil {
		return Block{}, fmt.Errorf("make block: encode multihash: %w", err)
	}
	if p.V0 {
		return Block{cid: cid.NewCidV0(mh), data: data}, nil
	}
	return Block{cid: cid.NewCidV1(p.Codec, mh), data: data}, nil
}

// Verify returns a block that owns data if data hashes to c, and a *MismatchError if it does not.
func Verify(c cid.Cid, data []byte) (Block, error) { return verifyHashed(c, data, nil) }

// verifyHashed is Verify with the digest of data, or nil to compute it.
func verifyHashed(c cid.Cid, data, digest []byte) (Block, error) {
	if len(data) > SizeMax {
		return Block{}, &SizeError{Cid: c, Size: len(data), Max: SizeMax}
	}
	want, err := digestOf(c)
	if err != nil {
		return Block{}, err
	}
	if digest == nil {
		if digest, err = sum(want.Code, want.Length, data); err != nil {
			return Block{}, fmt.Errorf("verify %s: %w", c, err)
		}
	}
	if !bytes.Equal(digest, want.Digest) {
		return Block{}, &MismatchError{Cid: c, Size: len(data)}
	}
	return Block{cid: c, data: data}, nil
}

// Check returns an error unless c is defined, within CIDSizeMax, and uses an allowed hash function. It is cheap and
// safe on untrusted input, so decoders call it on every CID.
func Check(c cid.Cid) error {
	_, err := digestOf(c)
	return err
}

// Inline returns the block embedded in an identity CID.
func Inline(c cid.Cid) (Block, bool) {
	if !c.Defined() || c.Prefix().MhType != multihash.IDENTITY {
		return Block{}, false
	}
	d, err := digestOf(c)
	if err != nil {
		return Block{}, false
	}
	return Block{cid: c, data: d.Digest}, true
}

// Cid returns the block's CID.
func (b Block) Cid() cid.Cid { return b.cid }

// RawData returns the block's bytes, which must not be modified. It implements the IPFS libraries' Block interface.
func (b Block) RawData() []byte { return b.data }

// Size returns the length in bytes.
func (b Block) Size() int { return len(b.data) }

// String returns the CID in brackets, for logs.
func (b Block) String() string { return "[Block " + b.cid.String() + "]" }

// Loggable implements the IPFS libraries' Block interface.
func (b Block) Loggable() map[string]any { return map[string]any{"block": b.cid.String()} }

func digestOf(c cid.Cid) (*multihash.DecodedMultihash, error) {
	if !c.Defined() {
		return nil, fmt.Errorf("check CID: %w", ErrUndefined)
	}
	if c.ByteLen() > CIDSizeMax {
		return nil, fmt.Errorf("check CID of %d bytes: %w (limit %d)", c.ByteLen(), ErrCIDSize, CIDSizeMax)
	}
	d, err := multihash.Decode(c.Hash())
	if err != nil {
		return nil, fmt.Errorf("check CID %s: %w", c, err)
	}
	if err := allowed(d.Code, d.Length); err != nil {
		return nil, fmt.Errorf("check CID %s: %w", c, err)
	}
	return d, nil
}

// Errors to test with errors.Is.
var (
	// ErrNotFound means that a Getter does not have the block.
	ErrNotFound = errors.New("block not found")
	// ErrHashFunction means a hash function, or a digest length, that is not allowed.
	ErrHashFunction = errors.New("hash function not allowed")
	// ErrCIDSize means a CID longer than CIDSizeMax.
	ErrCIDSize = errors.New("CID too long")
	// ErrUndefined means the zero CID.
	ErrUndefined = errors.New("undefined CID")
)

// NotFoundError is an ErrNotFound that names the block.
type NotFoundError struct{ Cid cid.Cid }

func (e *NotFoundError) Error() string { return "block " + e.Cid.String() + " not found" }

// Unwrap makes errors.Is(err, ErrNotFound) true.
func (e *NotFoundError) Unwrap() error { return ErrNotFound }

// NotFound lets go-ipld-format's IsNotFound recognise the error.
func (e *NotFoundError) NotFound() bool { return true }

// MismatchError reports data that does not hash to its claimed CID.
type MismatchError struct {
	Cid  cid.Cid
	Size int // length of the data
}

func (e *MismatchError) Error() string {
	return fmt.Sprintf("verify %s: hash mismatch (%d bytes)", e.Cid, e.Size)
}

// SizeError reports a block over the size limit. Cid is undefined if it was not yet computed.
type SizeError struct {
	Cid       cid.Cid
	Size, Max int // bytes
}

func (e *SizeError) Error() string {
	if !e.Cid.Defined() {
		return fmt.Sprintf("block of %d bytes exceeds the limit of %d", e.Size, e.Max)
	}
	return fmt.Sprintf("block %s of %d bytes exceeds the limit of %d", e.Cid, e.Size, e.Max)
}
