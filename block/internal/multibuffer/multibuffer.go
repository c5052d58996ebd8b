// Package multibuffer computes SHA-256 of 16 messages at once, one in each 32-bit slot of the AVX-512 registers.
//
// That is several times as fast as crypto/sha256 on a CPU without SHA instructions. With them hashing keeps up with
// disk and network, so batches would only cost memory. The compression function is that of
// github.com/minio/sha256-simd; padding and slot assignment are done here, on the caller's goroutine.
//
// Invariant: no digest comes from a kernel that has not just passed a known-answer test.
//
// Source: FIPS 180-4, sections 5.1.1 (padding) and 5.3.3 (initial hash value).
package multibuffer

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"
)

const (
	// Count is how many messages a kernel hashes at once.
	Count = 16
	// busyMin is how many slots must be busy on average. A slot runs at about a quarter of the speed of
	// crypto/sha256, however few are in use.
	busyMin = 5
	// stepMax is the most bytes per slot in one call of a kernel, which the scheduler cannot preempt.
	stepMax = 32 << 10
	// sizeMin is the least length in bytes at which a group repays the self-test.
	sizeMin = 4 << 10
)

// Digest is a SHA-256 digest.
type Digest = [sha256.Size]byte

// State holds the eight words of each slot: word w of slot i is at 4*(w*Count+i), little-endian.
type State = [8 * Count * 4]byte

// Kernel runs the compression function over one input per slot. All inputs have the same length, a
// positive multiple of 64 bytes and at most stepMax.
type Kernel func(state *State, inputs [Count][]byte)

// Sum returns the digests of the messages, in order. It uses k for groups of similar length, and
// crypto/sha256 for the rest, or for all if k is nil or fails the self-test.
func Sum(k Kernel, messages [][]byte) []Digest {
	digests := make([]Digest, len(messages))
	order := make([]int, len(messages))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Compare(len(messages[j]), len(messages[i])) })
	for tested := false; len(order) > 0; {
		group := make([][]byte, min(len(order), Count))
		for slot := range group {
			group[slot] = messages[order[slot]]
		}
		if k == nil || !fillsSlots(group) {
			digests[order[0]], order = sha256.Sum256(group[0]), order[1:]
			continue
		}
		if !tested && !isCorrect(k) {
			k = nil
			continue
		}
		for slot, d := range sumGroup(k, group) {
			digests[order[slot]] = d
		}
		tested, order = true, order[len(group):]
	}
	return digests
}

// fillsSlots reports whether a kernel is faster for a group, whose first message is the longest.
func fillsSlots(group [][]byte) bool {
	total := 0
	for _, m := range group {
		total += len(m)
	}
	return len(group[0]) >= sizeMin && total >= busyMin*len(group[0])
}

// isCorrect is a known-answer test with a different message in each slot. A wrong digest would give
// content a wrong CID, and ban honest peers. The test takes microseconds, so no result is cached.
func isCorrect(k Kernel) bool {
	var text [2*sha256.BlockSize + Count]byte
	for i := range text {
		text[i] = byte(i*i + i/3)
	}
	group := make([][]byte, Count)
	for slot := range group {
		group[slot] = text[slot:][:2*sha256.BlockSize]
	}
	return slices.EqualFunc(sumGroup(k, group), group, func(d Digest, m []byte) bool { return d == sha256.Sum256(m) })
}

// A slot holds the part of its message that is not hashed yet.
type slot struct {
	next []byte // whole blocks; empty once the message is done
	tail []byte // the padded end, which follows next
}

func newSlot(m []byte) slot {
	whole := len(m) &^ (sha256.BlockSize - 1)
	tail := append(make([]byte, 0, 2*sha256.BlockSize), m[whole:]...)
	tail = append(tail, 0x80)
	for len(tail)%sha256.BlockSize != sha256.BlockSize-8 {
		tail = append(tail, 0)
	}
	s := slot{m[:whole], binary.BigEndian.AppendUint64(tail, 8*uint64(len(m)))}
	s.advance(0)
	return s
}

func (s *slot) advance(size int) {
	s.next = s.next[size:]
	if len(s.next) == 0 {
		s.next, s.tail = s.tail, nil
	}
}

// sumGroup hashes up to Count messages. An idle slot hashes the input of a busy one, so the kernel
// needs no mask.
func sumGroup(k Kernel, group [][]byte) []Digest {
	state, slots, digests := initialState(), make([]slot, len(group)), make([]Digest, len(group))
	for i, m := range group {
		slots[i] = newSlot(m)
	}
	for step := shortest(slots); step != nil; step = shortest(slots) {
		var inputs [Count][]byte
		for i := range inputs {
			inputs[i] = step
			if i < len(slots) && len(slots[i].next) > 0 {
				inputs[i] = slots[i].next[:len(step)]
			}
		}
		k(&state, inputs)
		for i := range slots {
			if s := &slots[i]; len(s.next) > 0 {
				s.advance(len(step))
				if len(s.next) == 0 {
					digests[i] = digestOf(&state, i)
				}
			}
		}
	}
	return digests
}

// shortest returns the shortest input of a busy slot, cut to stepMax, or nil if all slots are done.
func shortest(slots []slot) (step []byte) {
	for _, s := range slots {
		if len(s.next) > 0 && (step == nil || len(s.next) < len(step)) {
			step = s.next
		}
	}
	return step[:min(len(step), stepMax)]
}

func initialState() (s State) {
	words := [8]uint32{0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19}
	for i := range len(words) * Count {
		binary.LittleEndian.PutUint32(s[4*i:], words[i/Count])
	}
	return s
}

func digestOf(s *State, slot int) (d Digest) {
	for w := range 8 {
		binary.BigEndian.PutUint32(d[4*w:], binary.LittleEndian.Uint32(s[4*(w*Count+slot):]))
	}
	return d
}
