// Package tail verifies a leaf from its end to its beginning, so that a peer can pass on slices of a leaf that it has
// only in part. Each slice carries the state of SHA-256 before its bytes. The last slice must lead to the digest in the
// CID, and each other to the state that its successor has proven. docs/protocols/swarm.md has the threat model.
//
// Invariant: the bytes of a Tail are those of its leaf, whichever peers have sent them, and never change.
package tail

import (
	"errors"
	"slices"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/midstate"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// Errors of Tail.Add.
var (
	// ErrForged means a slice that is no part of the leaf. No honest peer sends one.
	ErrForged = errors.New("the slice does not match the leaf")
	// ErrGap means a slice that cannot be checked before its successors have arrived.
	ErrGap = errors.New("the slice does not reach the verified bytes")
)

// IsPossible reports whether a leaf's hash function allows slices.
func IsPossible(leaf cid.Cid) bool {
	_, ok := midstate.Digest(leaf)
	return ok
}

// Slice is a slice that has been hashed, and not yet compared with anything.
type Slice struct {
	frame.Slice
	// States has the state before each unit of Data, and that after the last. At the leaf's end that is the digest.
	States []midstate.State
}

// Hash hashes a well-formed slice. It needs no other, so it can run on any goroutine.
func Hash(f frame.Slice) Slice {
	s := Slice{Slice: f}
	h := midstate.Resume(f.State, f.Offset)
	for unit := range slices.Chunk(f.Data, frame.SliceUnit) {
		s.States = append(s.States, midstate.Of(h))
		h.Write(unit)
	}

	last := midstate.Of(h)
	if f.End() == f.Size {
		last = midstate.State(h.Sum(nil))
	}
	s.States = append(s.States, last)
	return s
}

// StatesOf returns the States of a whole leaf.
func StatesOf(leaf []byte) []midstate.State {
	return Hash(frame.Slice{Size: len(leaf), Data: leaf}).States
}

// Tail is the verified end of a leaf.
type Tail struct {
	digest midstate.State
	data   []byte           // as long as the leaf; nil until a slice has proven that length
	states []midstate.State // before each unit of data
	start  int              // of the verified bytes
}

// New returns the empty tail of the leaf with a digest.
func New(digest midstate.State) *Tail { return &Tail{digest: digest} }

// Len returns how many bytes are verified.
func (t *Tail) Len() int { return len(t.data) - t.start }

// Size returns the size of the leaf in bytes, or 0 while the tail is empty.
func (t *Tail) Size() int { return len(t.data) }

// Leaf returns the whole leaf and its States, or nil while its beginning is missing.
func (t *Tail) Leaf() ([]byte, []midstate.State) {
	if t.start > 0 {
		return nil, nil
	}
	return t.data, t.states
}

// Cut returns verified bytes and the state before them. They may be read while the tail grows.
func (t *Tail) Cut(offset, end int) ([]byte, midstate.State) {
	return t.data[offset:end], t.states[offset/frame.SliceUnit]
}

// Add checks a slice, which may overlap the tail, and returns how many of its bytes were new.
func (t *Tail) Add(s Slice) (gained int, err error) {
	if err := t.check(s); err != nil {
		return 0, err
	}
	if t.data == nil {
		t.data = make([]byte, s.Size)
		t.states = make([]midstate.State, s.Offset/frame.SliceUnit+len(s.States))
		t.start = s.Size
	}
	if s.Offset >= t.start {
		return 0, nil
	}

	gained = copy(t.data[s.Offset:t.start], s.Data)
	copy(t.states[s.Offset/frame.SliceUnit:], s.States)
	t.start = s.Offset
	return gained, nil
}

func (t *Tail) check(s Slice) error {
	if t.data != nil && s.Size != len(t.data) {
		return ErrForged
	}

	want := t.digest
	if s.End() < s.Size {
		if t.data == nil || s.End() < t.start {
			return ErrGap
		}
		want = t.states[s.End()/frame.SliceUnit]
	}
	if s.States[len(s.States)-1] != want {
		return ErrForged
	}
	return nil
}
