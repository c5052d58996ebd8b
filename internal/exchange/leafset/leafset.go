// Package leafset is a set of a DAG's leaves, by their numbers. Its words are visible, so that a caller can combine
// several sets without a copy.
package leafset

import (
	"iter"
	"math/bits"
)

// WordSize is the number of leaves in a word.
const WordSize = 64

// Set has a bit for each leaf. Sets that are combined must be of the same DAG.
type Set []uint64

// New returns an empty set for a DAG of n leaves.
func New(n int) Set { return make(Set, (n+WordSize-1)/WordSize) }

// Has reports whether a leaf is in the set.
func (s Set) Has(i int) bool { return s[i/WordSize]&(1<<(i%WordSize)) != 0 }

// Add adds a leaf.
func (s Set) Add(i int) { s[i/WordSize] |= 1 << (i % WordSize) }

// Remove removes a leaf.
func (s Set) Remove(i int) { s[i/WordSize] &^= 1 << (i % WordSize) }

// AddAll adds the leaves of o.
func (s Set) AddAll(o Set) {
	for k, w := range o {
		s[k] |= w
	}
}

// RemoveAll removes the leaves of o.
func (s Set) RemoveAll(o Set) {
	for k, w := range o {
		s[k] &^= w
	}
}

// Count returns the number of leaves.
func (s Set) Count() (n int) {
	for _, w := range s {
		n += bits.OnesCount64(w)
	}
	return n
}

// Lacks reports whether o has a leaf that s does not.
func (s Set) Lacks(o Set) bool {
	for k, w := range o {
		if w&^s[k] != 0 {
			return true
		}
	}
	return false
}

// Overlaps reports whether s and o have a leaf in common.
func (s Set) Overlaps(o Set) bool {
	for k, w := range s {
		if w&o[k] != 0 {
			return true
		}
	}
	return false
}

// All yields the leaves in order. The caller may remove the one that it is given.
func (s Set) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for k, w := range s {
			for i := range InWord(k, w) {
				if !yield(i) {
					return
				}
			}
		}
	}
}

// InWord yields the leaves whose bits are set in word number k of a set.
func InWord(k int, word uint64) iter.Seq[int] {
	return func(yield func(int) bool) {
		for rest := word; rest != 0; rest &= rest - 1 {
			if !yield(k*WordSize + bits.TrailingZeros64(rest)) {
				return
			}
		}
	}
}

// Below returns a word whose bits below n are set. n may be any number.
func Below(n int) uint64 { return 1<<max(n, 0) - 1 }
