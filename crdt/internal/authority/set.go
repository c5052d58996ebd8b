package authority

import "math/bits"

// Set is a set of amendments: a bitmap by their numbers, without trailing zero bytes. So equal sets are equal strings.
type Set string

// Has reports whether the set has an amendment.
func (s Set) Has(i int) bool { return i/8 < len(s) && s[i/8]&(1<<(i%8)) != 0 }

// Len returns the number of amendments in the set.
func (s Set) Len() (n int) {
	for i := range len(s) {
		n += bits.OnesCount8(s[i])
	}
	return n
}

// With returns the set and one more amendment.
func (s Set) With(i int) Set {
	b := make([]byte, max(len(s), i/8+1))
	copy(b, s)
	b[i/8] |= 1 << (i % 8)
	return Set(b)
}

// Union returns the amendments that are in either set.
func (s Set) Union(o Set) Set {
	if len(s) < len(o) {
		s, o = o, s
	}
	if s.Covers(o) {
		return s
	}
	b := []byte(s)
	for i := range len(o) {
		b[i] |= o[i]
	}
	return Set(b)
}

// Covers reports whether s has all of o.
func (s Set) Covers(o Set) bool {
	if len(s) < len(o) {
		return false
	}
	for i := range len(o) {
		if o[i]&^s[i] != 0 {
			return false
		}
	}
	return true
}
