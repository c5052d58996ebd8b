package derived

import "hash/maphash"

// With these, a filter takes 4 MiB and errs for 3 % of the lookups among four million keys.
const (
	bloomBits   = 1 << 25
	bloomProbes = 3
)

// bloom is a filter of all keys that were written to a new database. While an index is built, nearly every lookup is of
// a missing key, for which Pebble would ask a filter on each of its levels. A nil filter may have any key.
type bloom struct {
	seed maphash.Seed
	bits [bloomBits / 8]byte
}

func newBloom() *bloom { return &bloom{seed: maphash.MakeSeed()} }

func (b *bloom) positions(key string) (at [bloomProbes]uint32) {
	hash := maphash.String(b.seed, key)
	for i := range at {
		at[i] = (uint32(hash) + uint32(i)*uint32(hash>>32)) % bloomBits
	}
	return at
}

func (b *bloom) add(key string) {
	if b == nil {
		return
	}
	for _, bit := range b.positions(key) {
		b.bits[bit/8] |= 1 << (bit % 8)
	}
}

func (b *bloom) mayHave(key string) bool {
	if b == nil {
		return true
	}
	for _, bit := range b.positions(key) {
		if b.bits[bit/8]&(1<<(bit%8)) == 0 {
			return false
		}
	}
	return true
}
