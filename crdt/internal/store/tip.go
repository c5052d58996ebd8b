package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Tip says where a document's log begins and ends.
type Tip struct {
	First     uint64 // number of the first entry
	End       uint64 // number of the next entry
	Excluded  uint64 // entries from First on that a horizon has excluded from the document
	BaseParts uint64 // parts of the base that precedes First; 0 if the log was never cut
	Size      uint64 // bytes of the commits from First on
	Heads     []crdt.Head

	sectionStart uint64 // Size at the last recorded tip
}

// BaseSize returns an upper bound on the size of the log's base in bytes.
func (t *Tip) BaseSize() uint64 { return t.BaseParts * batchSizeMax }

// Len returns the number of commits in the log that are part of the document.
func (t *Tip) Len() uint64 { return t.End - t.First - t.Excluded }

// Tip returns the tip of a document's log, which is zero before the first commit.
func (s *Store) Tip(ctx context.Context, doc commit.ID) (Tip, error) {
	b, err := s.ds.Get(ctx, key(tipsPrefix, doc.String()))
	if errors.Is(err, ds.ErrNotFound) {
		return Tip{}, nil
	}
	if err != nil {
		return Tip{}, fmt.Errorf("read tip of %s: %w", doc, err)
	}
	return decodeTip(b)
}

// tipVersion is the first byte of a tip. Version 1 lacks First, Excluded and BaseParts.
const tipVersion = 2

// encode returns the version, the numbers below as unsigned varints, and the ID and signature of
// each head.
func (t *Tip) encode() []byte {
	b := []byte{tipVersion}
	for _, n := range []uint64{t.First, t.End, t.Excluded, t.BaseParts, t.Size, t.sectionStart, uint64(len(t.Heads))} {
		b = binary.AppendUvarint(b, n)
	}
	for _, h := range t.Heads {
		b = append(append(b, h.ID[:]...), h.Signature[:]...)
	}
	return b
}

const headSize = len(commit.ID{}) + len(commit.Signature{})

func decodeTip(b []byte) (t Tip, err error) {
	if len(b) == 0 || b[0] == 0 || b[0] > tipVersion {
		return t, fmt.Errorf("decode tip: %w", ErrDamaged)
	}
	var heads uint64
	numbers := []*uint64{&t.First, &t.End, &t.Excluded, &t.BaseParts, &t.Size, &t.sectionStart, &heads}
	if b[0] == 1 {
		numbers = []*uint64{&t.End, &t.Size, &t.sectionStart, &heads}
	}
	b = b[1:]
	for _, n := range numbers {
		v, size := binary.Uvarint(b)
		if size <= 0 {
			return t, fmt.Errorf("decode tip: %w", ErrDamaged)
		}
		*n, b = v, b[size:]
	}
	if uint64(len(b)) != heads*uint64(headSize) {
		return t, fmt.Errorf("decode tip: %d bytes for %d heads: %w", len(b), heads, ErrDamaged)
	}
	for ; len(b) > 0; b = b[headSize:] {
		h := crdt.Head{ID: commit.ID(b), Signature: new(commit.Signature)}
		copy(h.Signature[:], b[len(h.ID):])
		t.Heads = append(t.Heads, h)
	}
	return t, nil
}

// IDs returns the IDs of heads.
func IDs(heads []crdt.Head) []commit.ID {
	ids := make([]commit.ID, len(heads))
	for i, h := range heads {
		ids[i] = h.ID
	}
	return ids
}
