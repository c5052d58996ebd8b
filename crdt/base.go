package crdt

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// BaseSizeMax is the size limit of a base in bytes.
const BaseSizeMax = rules.BaseSizeMax // 32 MiB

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

// Blobs returns the roots of the attachments that the base of a private document refers to. It needs no key.
func (b *Base) Blobs() [][]byte { return core.BlobsOf(b.Bytes) }

// ContentSize returns about the bytes that the present content takes in a base, which also holds the members and keys. It
// visits every value.
func (d *Doc) ContentSize() int { return d.core.State.FoldedSize() }

// Base returns the document as of the horizon in effect, for [Begin]. Its bytes are the same on
// every replica. Unless Compact was called, it replays the commits up to the horizon. Without a
// horizon the error is [ErrMissing].
func (d *Doc) Base() (Base, error) {
	if _, ok := d.Horizon(); !ok {
		return Base{}, fmt.Errorf("base of %s: no horizon: %w", d.ID(), ErrMissing)
	}
	return baseOf(d.compaction().Base())
}

// BaseAt is [Doc.Base] for any horizon of a private document that is in effect. The error is [ErrLocked] if the replica
// lacks a key, as a keeper does.
func (d *Doc) BaseAt(at commit.ID) (Base, error) { return baseOf(d.compaction().BaseAt(at)) }

// Origin returns the base that the history begins with after Compact or Begin. Its horizon may be
// older than the one in effect. Without a base the error is ErrMissing.
func (d *Doc) Origin() (Base, error) {
	if !d.Compacted() {
		return Base{}, fmt.Errorf("base of %s: the document is not compacted: %w", d.ID(), ErrMissing)
	}
	return baseOf(d.compaction().Origin())
}

// Begin returns a replica that starts from a base. Apply the commits that follow the base, and do
// not trust the replica until Proven reports true.
func Begin(id commit.ID, b Base, author commit.Author, blocks Blocks) (*Doc, error) {
	c, err := core.Begin(id, rules.SignedBase(b), author, blocks)
	if err != nil {
		return nil, err
	}
	return join(c), nil
}

// Proven reports whether later commits confirm the document's base: a founder named its
// horizon, and all writers have seen that. Founders are trusted: by forking the history they
// could prove any base.
//
// In a private document all writers as of the horizon have voted for the base. A creator can be
// the only one on an old version: see Supersedes and LatestAmendments.
func (d *Doc) Proven() bool { return d.compaction().Proven() }

// Supersedes reports whether a replica o of a private document may give up its history for that of d, which is
// compacted at a horizon that o lacks. That base must be the newer one, and the amendments that only o has must change
// no role. So a horizon on an old version, such as a restored backup's, cannot undo an invitation or a removal.
func (d *Doc) Supersedes(o *Doc) bool { return d.Proven() && d.compaction().Supersedes(o.core) }
