// Package partial keeps the beginnings of leaves, so that a transfer can continue at its offset, and records which peer
// has sent which bytes. It does no I/O, and verifies nothing: its bytes may be wrong.
//
// Invariant: a Set holds at most one beginning for each leaf and peer, countMax in all, and sizeMax bytes.
package partial

import (
	"crypto/sha256"
	"iter"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

const (
	// sizeMax, in bytes, admits the eight leaves of 1 MiB that each of four peers can send at a time.
	sizeMax  = 32 << 20
	countMax = 256
	// gainMin is the fewest new bytes that are worth keeping. It bounds the shares of a leaf.
	gainMin = 1 << 10
)

// Prefix is the beginning of a leaf, or all of it. It never changes, so goroutines may share it.
type Prefix struct {
	Data   []byte
	shares []share // in order, without gaps
}

// share is the bytes that one peer has sent in a row.
type share struct {
	from       peer.ID
	start, end int
}

// Join returns a copy of the first offset bytes, followed by a peer's data. offset must lie within the prefix.
func (p Prefix) Join(from peer.ID, offset int, data []byte) Prefix {
	joined := Prefix{Data: slices.Concat(p.Data[:offset], data)}
	for _, s := range p.shares {
		if s.start < offset {
			joined.shares = append(joined.shares, share{s.from, s.start, min(s.end, offset)})
		}
	}
	joined.shares = append(joined.shares, share{from, offset, len(joined.Data)})
	return joined
}

// AnySender reports whether one of the peers that have sent the bytes matches.
func (p Prefix) AnySender(match func(peer.ID) bool) bool {
	return slices.ContainsFunc(p.shares, func(s share) bool { return match(s.from) })
}

// IsMixed reports whether several peers have sent the bytes.
func (p Prefix) IsMixed() bool {
	return p.AnySender(func(id peer.ID) bool { return id != p.shares[0].from })
}

// Evidence records what each peer has sent of a leaf that did not match its CID.
type Evidence struct {
	shares []share
	sums   [][sha256.Size]byte
}

// Evidence returns the evidence of a whole leaf.
func (p Prefix) Evidence() Evidence {
	e := Evidence{shares: p.shares}
	for _, s := range p.shares {
		e.sums = append(e.sums, sha256.Sum256(p.Data[s.start:s.end]))
	}
	return e
}

// Liars returns the peers whose bytes differ from the true leaf, and the last sender if it has ended the leaf early.
func (e Evidence) Liars(leaf []byte) (liars []peer.ID) {
	for k, s := range e.shares {
		endsEarly := k == len(e.shares)-1 && s.end < len(leaf)
		lied := endsEarly || s.end > len(leaf) || sha256.Sum256(leaf[s.start:s.end]) != e.sums[k]
		if lied && !slices.Contains(liars, s.from) {
			liars = append(liars, s.from)
		}
	}
	return liars
}

// Key names the transfer of a leaf from a peer.
type Key struct {
	Fetch uint64
	Leaf  int
	Peer  peer.ID
}

// entry is a beginning. Nearly all frames arrive whole, so tail is copied only when a request builds on it.
type entry struct {
	Key
	base Prefix
	tail frame.Part // continues base, in the memory of its frame; zero if there is none
}

func (e *entry) size() int { return max(len(e.base.Data), e.tail.Offset+len(e.tail.Data)) }

// memory counts the whole frame of tail, for which the reader may have made room.
func (e *entry) memory() int { return len(e.base.Data) + e.tail.Size - e.tail.Offset }

// Set holds beginnings.
type Set struct {
	// Awaited reports whether a request is open for a key. Its beginning is then not evicted.
	Awaited func(Key) bool

	entries []entry // least recently changed first
}

// get returns the entry of a key, which may be empty.
func (s *Set) get(k Key) entry {
	for _, e := range s.entries {
		if e.Key == k {
			return e
		}
	}
	return entry{Key: k}
}

// put adds or replaces an entry, and reports whether there was room.
func (s *Set) put(e entry) bool {
	for !s.fits(e) {
		k := slices.IndexFunc(s.entries, func(o entry) bool { return o.Key != e.Key && !s.Awaited(o.Key) })
		if k < 0 {
			return false
		}
		s.entries = slices.Delete(s.entries, k, k+1)
	}

	s.Drop(func(k Key) bool { return k == e.Key })
	s.entries = append(s.entries, e)
	return true
}

func (s *Set) fits(e entry) bool {
	count, size := 1, e.memory()
	for _, o := range s.entries {
		if o.Key != e.Key {
			count, size = count+1, size+o.memory()
		}
	}
	return count <= countMax && size <= sizeMax
}

// Extend takes the bytes that have arrived of a frame, if they continue the key's beginning. It borrows their memory
// until Release, or for ever if the frame breaks off.
func (s *Set) Extend(k Key, head frame.Part) {
	e := s.get(k)
	if head.Offset <= len(e.base.Data) && head.Offset+len(head.Data) >= e.size()+gainMin {
		e.tail = head
		s.put(e)
	}
}

// Release forgets the beginning of a frame that is complete, so that its memory can be reused.
func (s *Set) Release(from peer.ID, channel uint32, leaf int) {
	s.entries = slices.DeleteFunc(s.entries, func(e entry) bool {
		return e.Peer == from && e.Leaf == leaf && e.tail.Channel == channel
	})
}

// Resume makes the longest beginning of a leaf the key's own, and returns its size: the offset to request. It passes
// over those with bytes of a barred peer.
func (s *Set) Resume(k Key, barred func(peer.ID) bool) (offset int) {
	best := new(entry)
	for i := range s.entries {
		e := &s.entries[i]
		if e.Fetch == k.Fetch && e.Leaf == k.Leaf && e.size() > best.size() && !barred(e.Peer) && !e.base.AnySender(barred) {
			best = e
		}
	}
	if best.tail.Data != nil {
		best.base = best.base.Join(best.Peer, best.tail.Offset, best.tail.Data)
		best.tail = frame.Part{}
	}

	base := best.base
	if len(base.Data) == 0 || !s.put(entry{Key: k, base: base}) {
		s.Drop(func(o Key) bool { return o == k })
		return 0
	}
	return len(base.Data)
}

// Base returns the bytes that the key's request builds on.
func (s *Set) Base(k Key) Prefix { return s.get(k).base }

// Has reports whether any peer has begun a leaf of a fetch.
func (s *Set) Has(fetch uint64, leaf int) bool {
	return slices.ContainsFunc(s.entries, func(e entry) bool { return e.Fetch == fetch && e.Leaf == leaf })
}

// IsResumed reports whether a fetch builds on the bytes of an earlier request.
func (s *Set) IsResumed(fetch uint64) bool {
	return slices.ContainsFunc(s.entries, func(e entry) bool { return e.Fetch == fetch && len(e.base.Data) > 0 })
}

// Drop forgets the matching beginnings.
func (s *Set) Drop(match func(Key) bool) {
	s.entries = slices.DeleteFunc(s.entries, func(e entry) bool { return match(e.Key) })
}

// Longest yields the size of the longest beginning of each leaf of a fetch, with the peer that sends it.
func (s *Set) Longest(fetch uint64) iter.Seq2[peer.ID, int] {
	return func(yield func(peer.ID, int) bool) {
		seen := make(map[int]bool)
		for _, e := range slices.SortedStableFunc(slices.Values(s.entries), func(a, b entry) int { return b.size() - a.size() }) {
			if e.Fetch != fetch || seen[e.Leaf] {
				continue
			}
			seen[e.Leaf] = true
			if !yield(e.Peer, e.size()) {
				return
			}
		}
	}
}
