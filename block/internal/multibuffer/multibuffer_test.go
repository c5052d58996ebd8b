package multibuffer

import (
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"
)

// portable returns a Kernel made of crypto/sha256, whose marshalled state is a magic word, the eight
// words, a buffer and a length. It counts its calls and enforces the contract of a Kernel.
func portable(t testing.TB, calls *int) Kernel {
	return func(state *State, inputs [Count][]byte) {
		*calls++
		for slot, in := range inputs {
			if len(in) == 0 || len(in) > stepMax || len(in)%sha256.BlockSize != 0 || len(in) != len(inputs[0]) {
				t.Fatalf("slot %d has %d bytes, slot 0 has %d", slot, len(in), len(inputs[0]))
			}
			h, words := sha256.New(), digestOf(state, slot)
			saved, _ := h.(encoding.BinaryMarshaler).MarshalBinary()
			copy(saved[4:], words[:])
			if err := h.(encoding.BinaryUnmarshaler).UnmarshalBinary(saved); err != nil {
				t.Fatal(err)
			}
			h.Write(in)
			saved, _ = h.(encoding.BinaryMarshaler).MarshalBinary()
			for w := range 8 {
				binary.LittleEndian.PutUint32(state[4*(w*Count+slot):], binary.BigEndian.Uint32(saved[4+4*w:]))
			}
		}
	}
}

func random(size int, seed byte) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

func ofSizes(sizes ...int) (messages [][]byte) {
	for i, size := range sizes {
		messages = append(messages, random(size, byte(i)))
	}
	return messages
}

func compare(t *testing.T, got []Digest, messages [][]byte) {
	t.Helper()
	if len(got) != len(messages) {
		t.Fatalf("%d digests of %d messages", len(got), len(messages))
	}
	for i, m := range messages {
		if want := sha256.Sum256(m); got[i] != want {
			t.Fatalf("message %d of %d, %d bytes: digest %x, want %x", i, len(messages), len(m), got[i], want)
		}
	}
}

// checkLengths hashes every length around the boundaries of padding, steps and blocks, in groups of
// unequal lengths. The lengths up to 320 visit every slot.
func checkLengths(t *testing.T, k Kernel) {
	const margin = 2*sha256.BlockSize + 1
	data := random(2<<20+2*margin, 0)
	for _, c := range []struct{ from, to, stride int }{
		{0, 5 * sha256.BlockSize, 1},
		{sizeMin - margin, sizeMin + margin, Count},
		{stepMax - margin, stepMax + margin, Count},
		{2*stepMax - margin, 2*stepMax + margin, Count},
		{1<<20 - Count, 1 << 20, Count},
		{2<<20 - Count + 1, 2 << 20, Count},
	} {
		for size := c.from; size <= c.to; size += c.stride {
			group := make([][]byte, Count)
			for slot := range group {
				group[slot] = data[slot:][:size+slot]
			}
			compare(t, sumGroup(k, group), group)
		}
	}
}

func TestLengths(t *testing.T) { checkLengths(t, portable(t, new(int))) }

func TestAnyMix(t *testing.T) {
	rng, calls := rand.New(rand.NewPCG(1, 2)), 0
	for count := range 3*Count + 2 {
		sizes := make([]int, count)
		for i := range sizes {
			sizes[i] = []int{0, rng.IntN(200), 3 * sizeMin, rng.IntN(3 * stepMax)}[rng.IntN(4)]
		}
		messages := ofSizes(sizes...)
		compare(t, Sum(portable(t, &calls), messages), messages)
		compare(t, Sum(nil, messages), messages)
	}
	if calls == 0 {
		t.Error("the kernel was never used")
	}
}

func TestKernelOnlyWhereFaster(t *testing.T) {
	for _, c := range []struct {
		name  string
		sizes []int
		used  bool
	}{
		{"one message", []int{1 << 20}, false},
		{"too few", slices.Repeat([]int{sizeMin}, busyMin-1), false},
		{"enough", slices.Repeat([]int{sizeMin}, busyMin), true},
		{"too short", slices.Repeat([]int{sizeMin - 1}, Count), false},
		{"one long among short", append(slices.Repeat([]int{100}, Count), 1<<20), false},
		{"one long among enough", append(slices.Repeat([]int{sizeMin}, Count), 1<<20), true},
	} {
		calls, messages := 0, ofSizes(c.sizes...)
		compare(t, Sum(portable(t, &calls), messages), messages)
		if used := calls > 0; used != c.used || calls > 4 { // two for the self-test, two for a group
			t.Errorf("%s: %d calls of the kernel", c.name, calls)
		}
	}
}

func TestWrongKernelIsNotUsed(t *testing.T) {
	good, messages := portable(t, new(int)), ofSizes(slices.Repeat([]int{sizeMin}, 2*Count)...)
	for slot := range Count {
		flips := func(s *State, inputs [Count][]byte) {
			good(s, inputs)
			s[4*slot] ^= 1
		}
		confuses := func(s *State, inputs [Count][]byte) {
			inputs[slot] = inputs[(slot+1)%Count]
			good(s, inputs)
		}
		compare(t, Sum(flips, messages), messages)
		compare(t, Sum(confuses, messages), messages)
	}
}

func benchmark(b *testing.B, k Kernel) {
	messages := ofSizes(slices.Repeat([]int{1 << 20}, Count)...)
	b.SetBytes(Count << 20)
	for b.Loop() {
		Sum(k, messages)
	}
}

func BenchmarkStandardLibrary(b *testing.B) { benchmark(b, nil) }
