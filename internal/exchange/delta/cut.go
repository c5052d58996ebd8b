// Package delta rebuilds a leaf from older bytes and a patch. A holder describes the leaf in content-defined pieces
// (cut.go), and the receiver looks them up in its older files (index.go, match.go). The result is a Recipe, and the holder
// sends only what that lacks (patch.go). docs/protocols/swarm.md has the format and the threat model.
//
// Invariant: a description can show of a file that does not trust its sender only whether it has pieces of 32 KiB or more,
// whose edges the file's own bytes have chosen.
//
// Source: Teodosiu, Bjørner and others, "Optimizing file replication over limited-bandwidth networks using remote
// differential compression" (2006), for cuts at local extremes, and for descriptions in rounds.
package delta

import (
	"iter"
	"math"

	"github.com/cespare/xxhash/v2"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

const (
	// gearWindow is how many bytes the rolling hash depends on.
	gearWindow = 64
	// candidates is about how many places in a reach may be cuts. The others are passed over at once.
	candidates = 8
	// reachesMax bounds a piece of bytes that have no cut of their own, such as zeros.
	reachesMax = 8
)

// reach returns the least distance between two cuts of a level, in bytes. A piece has about 1.7 times that.
func reach(level frame.Level) int {
	switch level {
	case frame.Coarse:
		return 32 << 10
	case frame.Medium:
		return 1 << 10
	}
	return 128
}

// gearTable returns the first outputs of SplitMix64 for the seed 0.
func gearTable() (table [256]uint64) {
	for i := range table {
		z := uint64(i+1) * 0x9e3779b97f4a7c15
		z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		table[i] = z ^ z>>31
	}
	return table
}

// cuts returns the offsets at which the rolling hash is least within a reach. Unlike the cuts of a chunker with a
// minimum size, they do not depend on where the data begins, which is different for a leaf and for a file.
func cuts(data []byte, reach int) (list []int) {
	gear, threshold := gearTable(), uint64(math.MaxUint64)/uint64(reach)*candidates
	var hash, least uint64
	for i, b := range data {
		hash = hash<<1 + gear[b]
		if hash >= threshold {
			continue
		}

		switch last := len(list) - 1; {
		case last < 0 || i+1-list[last] > reach:
			list, least = append(list, i+1), hash
		case hash < least:
			list[last], least = i+1, hash
		}
	}
	return list
}

// pieces yields the pieces that make up a span of data. The bytes around the span help to place the cuts.
func pieces(data []byte, s frame.Span, level frame.Level) iter.Seq[frame.Span] {
	return func(yield func(frame.Span) bool) {
		r := reach(level)
		from := max(0, s.Start-2*r-gearWindow)
		ends := append(cuts(data[from:min(len(data), s.End+r)], r), s.End-from)

		for _, end := range ends {
			for end = min(from+end, s.End); s.Start < end; {
				piece := frame.Span{Start: s.Start, End: min(end, s.Start+reachesMax*r)}
				if !yield(piece) {
					return
				}
				s.Start = piece.End
			}
		}
	}
}

// pieceOf describes bytes.
func pieceOf(data []byte, level frame.Level) frame.Piece {
	return frame.Piece{Size: len(data), Sum: xxhash.Sum64(data) >> (64 - 8*level.SumSize())}
}

// Describe returns the pieces of some spans of a leaf, which must lie within it. None stands for all of it.
func Describe(leaf []byte, spans []frame.Span, level frame.Level) (list []frame.Piece) {
	for _, s := range orWhole(spans, len(leaf)) {
		for p := range pieces(leaf, s, level) {
			list = append(list, pieceOf(leaf[p.Start:p.End], level))
		}
	}
	return list
}

func orWhole(spans []frame.Span, size int) []frame.Span {
	if len(spans) == 0 {
		return []frame.Span{{End: size}}
	}
	return spans
}
