package batch_test

import (
	"crypto/ed25519"
	"crypto/sha512"
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"testing"

	"filippo.io/edwards25519"

	"github.com/p2pnode/p2pnode/crdt/internal/batch"
)

// liar signs as Ed25519 does, but may add points of small order to its key and to R.
type liar struct {
	random *rand.ChaCha8
	secret *edwards25519.Scalar
	key    [32]byte
}

func (l *liar) scalar() *edwards25519.Scalar {
	var wide [64]byte
	l.random.Read(wide[:])
	s, _ := new(edwards25519.Scalar).SetUniformBytes(wide[:])
	return s
}

// point returns [s]B and n times a point of order 8.
func point(s *edwards25519.Scalar, n int) [32]byte {
	order8, _ := hex.DecodeString("26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05")
	torsion, _ := new(edwards25519.Point).SetBytes(order8)
	p := new(edwards25519.Point).ScalarBaseMult(s)
	for range n {
		p.Add(p, torsion)
	}
	return [32]byte(p.Bytes())
}

func newLiar(seed byte, torsion int) *liar {
	l := &liar{random: rand.NewChaCha8([32]byte{seed})}
	l.secret = l.scalar()
	l.key = point(l.secret, torsion)
	return l
}

// signWith returns a signature whose R is given, as if it were [nonce]B.
func (l *liar) signWith(r [32]byte, nonce *edwards25519.Scalar) batch.Signed {
	message := l.scalar().Bytes()
	digest := sha512.Sum512(slices.Concat(r[:], l.key[:], message))
	k, _ := new(edwards25519.Scalar).SetUniformBytes(digest[:])
	s := k.MultiplyAdd(k, l.secret, nonce)
	return batch.Signed{Key: l.key, Message: message, Signature: (*[64]byte)(slices.Concat(r[:], s.Bytes()))}
}

func (l *liar) sign(torsion int) batch.Signed {
	nonce := l.scalar()
	return l.signWith(point(nonce, torsion), nonce)
}

// agree compares the verdicts with the standard library's, in batches of several sizes, and counts the valid ones.
func agree(t *testing.T, list []batch.Signed) (valid int) {
	t.Helper()
	want := make([]bool, len(list))
	for i, x := range list {
		if want[i] = x.Signature != nil && ed25519.Verify(x.Key[:], x.Message, x.Signature[:]); want[i] {
			valid++
		}
	}
	for _, size := range []int{3, 40, 100, len(list)} {
		var got []bool
		for part := range slices.Chunk(list, size) {
			got = append(got, batch.Verify(part)...)
		}
		if !slices.Equal(got, want) {
			t.Errorf("in batches of %d the verdicts are %v, want %v", size, got, want)
		}
	}
	return valid
}

// Each of these signatures satisfies the equation with the cofactor, and one in eight also that of crypto/ed25519.
func TestSmallOrderComponents(t *testing.T) {
	var list []batch.Signed
	for inKey := range 8 {
		l := newLiar(byte(inKey), inKey)
		for i := range 40 {
			list = append(list, l.sign(i%8))
		}
	}
	if valid := agree(t, list); valid < len(list)/16 || valid > len(list)/4 {
		t.Errorf("%d of %d are valid, want about an eighth", valid, len(list))
	}
}

func TestUnusualEncodings(t *testing.T) {
	zero := edwards25519.NewScalar()
	points := [][32]byte{{2}, {1, 31: 0x80}} // no point; the identity with a negative zero
	for n := range 8 {
		points = append(points, point(zero, n))
	}
	for _, low := range []byte{0xec, 0xed, 0xee} { // y is p-1, p and p+1
		for _, high := range []byte{0x7f, 0xff} {
			points = append(points, [32]byte(slices.Concat([]byte{low}, slices.Repeat([]byte{0xff}, 30), []byte{high})))
		}
	}
	var list []batch.Signed
	for _, key := range points {
		l := &liar{random: rand.NewChaCha8(key), secret: zero, key: key}
		for _, r := range slices.Repeat(points, 3) { // enough for a batch
			list = append(list, l.signWith(r, zero))
		}
		list = append(list, l.sign(0))
	}
	if agree(t, list) == 0 {
		t.Error("none is valid")
	}
}

func TestDamage(t *testing.T) {
	l := newLiar(1, 0)
	var list []batch.Signed
	for bit := range 512 {
		damaged := l.sign(0)
		damaged.Signature[bit/8] ^= 1 << (bit % 8)
		list = append(list, damaged, l.sign(0))
	}
	order, _ := hex.DecodeString("edd3f55c1a631258d69cf7a2def9de1400000000000000000000000000000010")
	unreduced, carry := l.sign(0), 0
	for i, b := range order {
		carry += int(unreduced.Signature[32+i]) + int(b)
		unreduced.Signature[32+i], carry = byte(carry), carry>>8
	}
	if valid := agree(t, append(list, unreduced, batch.Signed{Key: l.key})); valid != 512 {
		t.Errorf("%d are valid, want 512", valid)
	}
}

// The identity as a key accepts any S, which reaches the extreme digits at every width.
func TestExtremeScalars(t *testing.T) {
	l := &liar{random: rand.NewChaCha8([32]byte{}), secret: edwards25519.NewScalar(), key: [32]byte{1}}
	one, _ := new(edwards25519.Scalar).SetCanonicalBytes(append([]byte{1}, make([]byte, 31)...))
	var list []batch.Signed
	for power := new(edwards25519.Scalar).Set(one); len(list) < 3*253; power.Add(power, power) {
		for _, s := range []*edwards25519.Scalar{power, new(edwards25519.Scalar).Subtract(power, one), new(edwards25519.Scalar).Negate(power)} {
			list = append(list, l.signWith(point(s, 0), s))
		}
	}
	for n := 32; n < 8*len(list); n *= 2 {
		if part := slices.Repeat(list, 8); slices.Contains(batch.Verify(part[len(part)-n:]), false) {
			t.Errorf("a batch of %d refuses a valid signature", n)
		}
	}
}

func FuzzVerify(f *testing.F) {
	x := newLiar(1, 4).sign(4)
	f.Add(x.Key[:], x.Message, x.Signature[:])
	f.Fuzz(func(t *testing.T, key, message, signature []byte) {
		if len(key) == 32 && len(signature) == 64 {
			agree(t, slices.Repeat([]batch.Signed{{Key: [32]byte(key), Message: message, Signature: (*[64]byte)(signature)}}, 40))
		}
	})
}

func BenchmarkVerify(b *testing.B) {
	l := newLiar(1, 0)
	var list []batch.Signed
	for range 2000 {
		list = append(list, l.sign(0))
	}
	for name, n := range map[string]int{"1": 1, "32": 32, "2000": 2000} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				batch.Verify(list[:n])
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*n), "µs/signature")
		})
	}
}
