package tail_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/tail"
)

const unit = frame.SliceUnit

func leafOf(size int) []byte {
	leaf := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(size)}).Read(leaf)
	return leaf
}

// cut returns a true slice of count units, or fewer at the leaf's end.
func cut(leaf []byte, first, count int) frame.Slice {
	data := leaf[first*unit : min(len(leaf), (first+count)*unit)]
	return frame.Slice{Size: len(leaf), Offset: first * unit, State: tail.StatesOf(leaf)[first], Data: bytes.Clone(data)}
}

// Slices of any size and order give the leaf, and what one tail passes on is accepted by the next.
func TestRandomSlicesGiveTheLeaf(t *testing.T) {
	for _, size := range []int{1, 55, 56, 64, unit - 1, unit, unit + 1, 5 * unit, 5*unit + 14} {
		leaf, rng := leafOf(size), rand.New(rand.NewPCG(1, uint64(size)))
		first, second := tail.New(sha256.Sum256(leaf)), tail.New(sha256.Sum256(leaf))
		for first.Len() < size {
			s := cut(leaf, rng.IntN(1+(size-1)/unit), 1+rng.IntN(3))
			start := size - first.Len()
			gained, err := first.Add(tail.Hash(s))
			if s.End() < start && errors.Is(err, tail.ErrGap) {
				continue
			}
			if want := max(0, start-s.Offset); err != nil || gained != want {
				t.Fatalf("size %d: a slice at %d gains %d bytes (%v), want %d", size, s.Offset, gained, err, want)
			}

			s.Data, s.State = first.Cut(s.Offset, s.End())
			if _, err := second.Add(tail.Hash(s)); err != nil {
				t.Fatalf("size %d: pass on the slice at %d: %v", size, s.Offset, err)
			}
		}
		if got, _ := second.Leaf(); !bytes.Equal(got, leaf) {
			t.Errorf("size %d: the joined leaf differs", size)
		}
	}
}

// An author can name a digest that follows from a made-up state. Its slices must not add up to a leaf.
func TestMadeUpDigestHasNoBeginning(t *testing.T) {
	leaf := leafOf(2 * unit)
	end := cut(leaf, 1, 1)
	end.State[0]++
	hashed := tail.Hash(end)
	madeUp := tail.New(hashed.States[1])
	if _, err := madeUp.Add(hashed); err != nil {
		t.Fatal(err)
	}
	if _, err := madeUp.Add(tail.Hash(cut(leaf, 0, 1))); !errors.Is(err, tail.ErrForged) {
		t.Errorf("the first slice gives %v, want ErrForged", err)
	}
}

// FuzzForgedSlice changes the bytes, the state, the size or the place of the next slice, which must then gain nothing.
func FuzzForgedSlice(f *testing.F) {
	const units = 4
	leaf := leafOf(units*unit - 100)
	for seed := range uint8(4 * units) {
		f.Add(seed/4, seed, uint16(seed), uint8(1))
	}
	f.Fuzz(func(t *testing.T, position, forgery uint8, at uint16, change uint8) {
		next := int(position) % units
		verified := tail.New(sha256.Sum256(leaf))
		for k := units - 1; k > next; k-- {
			if _, err := verified.Add(tail.Hash(cut(leaf, k, 1))); err != nil {
				t.Fatal(err)
			}
		}

		s := cut(leaf, next, 1)
		change |= 1
		switch {
		case forgery%4 == 0 && next > 0:
			s.State[int(at)%len(s.State)] ^= change
		case forgery%4 == 1:
			s.Size += int(change) * unit
			s.Offset += int(change) * unit
		case forgery%4 == 2 && next < units-1:
			s = cut(leaf, (next+1)%(units-1), 1)
			s.Offset = next * unit
		default:
			s.Data[int(at)%len(s.Data)] ^= change
		}

		before := verified.Len()
		if _, err := verified.Add(tail.Hash(s)); !errors.Is(err, tail.ErrForged) || verified.Len() != before {
			t.Errorf("the error is %v, and the tail has gained %d bytes; want ErrForged and none", err, verified.Len()-before)
		}
	})
}
