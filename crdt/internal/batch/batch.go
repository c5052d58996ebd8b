// Package batch verifies many Ed25519 signatures of few keys, several times faster than one by one. Read batch.go
// first; point.go has the curve arithmetic.
//
// Invariant: each verdict is that of crypto/ed25519, whatever else is in the batch. Replicas batch differently, and
// older builds not at all, so one differing verdict would split a document for ever.
//
// That rules out the usual batch equation, a random linear combination. A signer can add a point of small order to R
// or to its key, which crypto/ed25519 may refuse, and which a combination cancels with a probability of up to 1/2, or
// always if it clears the cofactor. This package instead computes the standard library's own equation for each
// signature: it encodes [S]B + [k](-A), with the same integers S and k, and compares the bytes with R. The curve's
// addition is complete, so the order of additions cannot change the point. Only work is shared: the doublings of B and
// of each key, and the inversion that encoding needs.
//
// Timing depends on the input, all of which is public.
package batch

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha512"
	"encoding/binary"
	"slices"

	"filippo.io/edwards25519"
)

const (
	// sharedMin is the number of one key's signatures from which its multiples cost less than they save.
	sharedMin = 32
	// scalarBits is the size of a reduced scalar, and one bit for the carry of signed digits.
	scalarBits = 254
	// widthMax limits a digit's bits, and so a table to 60 kB.
	widthMax = 10
)

// Signed is a message with its signature.
type Signed struct {
	Key       [ed25519.PublicKeySize]byte
	Message   []byte
	Signature *[ed25519.SignatureSize]byte // nil is invalid
}

// Verify returns the verdict of [ed25519.Verify] on each signature. It is fastest if equal keys are adjacent.
func Verify(list []Signed) []bool {
	valid := make([]bool, len(list))
	var shared equations
	for first, end := 0, 0; first < len(list); first = end {
		for end < len(list) && list[end].Key == list[first].Key {
			end++
		}
		if end-first >= sharedMin {
			shared.add(list[:end], first)
			continue
		}
		for i := first; i < end; i++ {
			x := &list[i]
			valid[i] = x.Signature != nil && ed25519.Verify(x.Key[:], x.Message, x.Signature[:])
		}
	}
	addMultiples(shared.sums, edwards25519.NewGeneratorPoint(), shared.s)
	for i, r := range encode(shared.sums) {
		at := shared.index[i]
		valid[at] = bytes.Equal(r[:], list[at].Signature[:32])
	}
	return valid
}

// scalar is a little-endian integer, padded so that a digit can be read at any bit.
type scalar [32 + 4]byte

func scalarOf(s *edwards25519.Scalar) (padded scalar) {
	copy(padded[:], s.Bytes())
	return padded
}

// equations holds the well-formed signatures of a batch.
type equations struct {
	index []int // in the batch
	s     []scalar
	sums  []sum // [k](-A)
}

// add takes the signatures from list[first] on, which have one key. It leaves out malformed ones.
func (e *equations) add(list []Signed, first int) {
	key, err := new(edwards25519.Point).SetBytes(list[first].Key[:])
	if err != nil {
		return
	}
	count := len(list) - first
	e.index, e.s, e.sums = slices.Grow(e.index, count), slices.Grow(e.s, count), slices.Grow(e.sums, count)
	challenges := make([]scalar, 0, count)
	var hashed []byte
	for i := first; i < len(list); i++ {
		x := &list[i]
		if x.Signature == nil {
			continue
		}
		s, err := new(edwards25519.Scalar).SetCanonicalBytes(x.Signature[32:])
		if err != nil {
			continue
		}
		hashed = append(append(append(hashed[:0], x.Signature[:32]...), x.Key[:]...), x.Message...)
		digest := sha512.Sum512(hashed)
		k, _ := new(edwards25519.Scalar).SetUniformBytes(digest[:]) // the length is valid
		challenges = append(challenges, scalarOf(k))
		e.index, e.s, e.sums = append(e.index, i), append(e.s, scalarOf(s)), append(e.sums, identity())
	}
	addMultiples(e.sums[len(e.sums)-len(challenges):], key.Negate(key), challenges)
}

// addMultiples adds [scalars[i]]p to each sums[i]. For each position of a signed digit it lists the multiples of p
// there once, so that a digit costs one addition and no doubling.
func addMultiples(sums []sum, p *edwards25519.Point, scalars []scalar) {
	if len(sums) == 0 {
		return
	}
	width := widthFor(len(sums))
	half := 1 << (width - 1)
	multiples, table := make([]edwards25519.Point, half), make([]addend, half) // of 1 to half
	carries, twiceD := make([]int, len(sums)), twiceD()
	multiples[0].Set(p)
	for bit := 0; bit < scalarBits; bit += width {
		for d := 1; d < half; d++ {
			multiples[d].Add(&multiples[d-1], &multiples[0])
		}
		prepare(table, multiples, twiceD)
		for i := range sums {
			digit := int(binary.LittleEndian.Uint32(scalars[i][bit/8:])>>(bit%8)&(1<<width-1)) + carries[i]
			carries[i] = 0
			if digit > half {
				digit, carries[i] = digit-2*half, 1
			}
			if digit != 0 {
				sums[i].add(&table[max(digit, -digit)-1], digit < 0)
			}
		}
		multiples[0].Add(&multiples[half-1], &multiples[half-1])
	}
}

// widthFor returns the size of a digit in bits that needs the fewest additions for n scalars.
func widthFor(n int) int {
	const entry, inversion = 2, 32 // their costs, in additions
	additions := func(width int) int { return (scalarBits + width - 1) / width * (entry<<(width-1) + inversion + n) }
	best := 2
	for width := 3; width <= widthMax; width++ {
		if additions(width) < additions(best) {
			best = width
		}
	}
	return best
}
