package midstate

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"math/bits"
)

// portable is a slow SHA-256 after FIPS 180-4, for builds whose own hides its state. Such a build must still
// serve slices, since the swarm protocol has no way to decline them.
type portable struct {
	state  State
	rest   []byte // less than a chunk
	length int    // bytes
}

func (p *portable) Write(data []byte) (int, error) {
	p.length += len(data)
	p.rest = append(p.rest, data...)
	for k := roundConstants(); len(p.rest) >= sha256.BlockSize; p.rest = p.rest[sha256.BlockSize:] {
		p.compress(p.rest, &k)
	}
	return len(data), nil
}

func (p portable) Sum(b []byte) []byte {
	padding := make([]byte, 1+(sha256.BlockSize-9-p.length)&(sha256.BlockSize-1))
	padding[0] = 0x80
	p.Write(binary.BigEndian.AppendUint64(padding, 8*uint64(p.length)))
	return append(b, p.state[:]...)
}

// roundConstants returns the fractional parts of the cube roots of the first primes.
func roundConstants() (k [64]uint32) {
	for i, n := 0, 2; i < len(k); n++ {
		divisor := 2
		for n%divisor != 0 {
			divisor++
		}
		if divisor == n {
			k[i] = uint32(uint64(math.Cbrt(float64(n)) * (1 << 32)))
			i++
		}
	}
	return k
}

func (p *portable) compress(chunk []byte, k *[64]uint32) {
	word := func(b []byte, i int) uint32 { return binary.BigEndian.Uint32(b[4*i:]) }
	right := func(x uint32, n int) uint32 { return bits.RotateLeft32(x, -n) }
	var w [64]uint32
	s := p.state[:]
	a, b, c, d, e, f, g, h := word(s, 0), word(s, 1), word(s, 2), word(s, 3), word(s, 4), word(s, 5), word(s, 6), word(s, 7)
	for i := range w {
		if i < 16 {
			w[i] = word(chunk, i)
		} else {
			x, y := w[i-15], w[i-2]
			w[i] = w[i-16] + (right(x, 7) ^ right(x, 18) ^ x>>3) + w[i-7] + (right(y, 17) ^ right(y, 19) ^ y>>10)
		}
		t1 := h + (right(e, 6) ^ right(e, 11) ^ right(e, 25)) + (e&f ^ g&^e) + k[i] + w[i]
		t2 := (right(a, 2) ^ right(a, 13) ^ right(a, 22)) + (a&b ^ a&c ^ b&c)
		a, b, c, d, e, f, g, h = t1+t2, a, b, c, d+t1, e, f, g
	}
	for i, v := range [...]uint32{a, b, c, d, e, f, g, h} {
		binary.BigEndian.PutUint32(s[4*i:], word(s, i)+v)
	}
}
