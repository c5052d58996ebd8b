package delta

import (
	"errors"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// slackSize is how far a fine piece may have moved against the known bytes beside it.
const slackSize = 2 << 10

// ErrDescription means a description that does not fit its question.
var ErrDescription = errors.New("the pieces do not cover the spans that were asked for")

// Description is a peer's answer about some spans of a leaf.
type Description struct {
	From   peer.ID
	Spans  []frame.Span // that were asked for; none stands for the whole leaf
	Answer frame.Pieces
}

// matcher is the state of one Match.
type matcher struct {
	*Older
	peer    peer.ID
	level   frame.Level
	trusted map[int]bool // by file
	buffer  []byte
}

// described is a piece at its place in the leaf.
type described struct {
	frame.Span
	piece frame.Piece
}

// Match returns the recipe with the described pieces that the files have. The spans must lie in its gaps.
func (o *Older) Match(r Recipe, d Description) (Recipe, error) {
	spans, size := orWhole(d.Spans, d.Answer.Size), d.Answer.Size
	rest, ok := layOut(spans, d.Answer)
	if !ok || (r.Size != 0 && r.Size != size) {
		return Recipe{}, ErrDescription
	}
	r.Size = size

	m := &matcher{Older: o, peer: d.From, level: d.Answer.Level, trusted: make(map[int]bool)}
	if m.level == frame.Fine && len(r.copies) > 0 {
		r, rest = adopt(r, rest, m.nearby(r, spans))
	} else {
		r, rest = adopt(r, rest, m.indexed)
	}

	// The index lacks the pieces at a leaf's edges, and most of those of a huge file. They are in line with others.
	r, _ = adopt(r, rest, m.inLine(r))
	return r, nil
}

// layOut places the pieces on the spans. It refuses more of them than an honest peer can cut, since each is a guess.
func layOut(spans []frame.Span, answer frame.Pieces) (list []described, ok bool) {
	rest, r := answer.Pieces, reach(answer.Level)
	for _, s := range spans {
		allowed := 2 + 2*s.Size()/r
		for ; s.Start < s.End; allowed-- {
			if len(rest) == 0 || allowed == 0 || rest[0].Size > min(s.Size(), reachesMax*r) {
				return nil, false
			}
			list = append(list, described{frame.Span{Start: s.Start, End: s.Start + rest[0].Size}, rest[0]})
			s.Start, rest = s.Start+rest[0].Size, rest[1:]
		}
	}
	return list, len(rest) == 0
}

// adopt adds the pieces that find locates to the recipe, and returns the others.
func adopt(r Recipe, list []described, find func(described) (place, bool)) (_ Recipe, rest []described) {
	var copies []copied
	for _, p := range list {
		if from, ok := find(p); ok {
			copies = append(copies, copied{p.Span, from})
		} else {
			rest = append(rest, p)
		}
	}
	return r.with(copies), rest
}

func (m *matcher) trusts(file int) bool {
	trusts, known := m.trusted[file]
	if !known {
		trusts = m.files[file].trusts(m.peer)
		m.trusted[file] = trusts
	}
	return trusts
}

// indexed finds a piece in the level's index. A coarse one may lie in any file, but is best taken from one that trusts the peer.
func (m *matcher) indexed(p described) (from place, ok bool) {
	for at := range lookUp(m.indexes[m.level](), p.piece) {
		if m.trusts(at.file) {
			return at, true
		}
		from, ok = at, m.level == frame.Coarse
	}
	return from, ok
}

// nearby returns a function that finds pieces among the older bytes beside the known ones. An index of the fine pieces
// of large files would take a tenth of their size.
func (m *matcher) nearby(r Recipe, spans []frame.Span) func(described) (place, bool) {
	places := make(map[uint64]place)
	for _, s := range spans {
		before, after := r.neighbours(s)
		for _, c := range []*copied{before, after} {
			if c == nil || !m.trusts(c.from.file) {
				continue
			}
			at := c.placeOf(s.Start - slackSize)
			at.offset = max(at.offset, 0)
			for e := range entriesOf(m.bytesAt(at, s.Size()+2*slackSize), at, m.level) {
				places[e.key] = e.place
			}
		}
	}

	return func(p described) (place, bool) {
		at, ok := places[keyOf(p.piece)]
		return at, ok
	}
}

// inLine returns a function that finds a piece where the known bytes before or after it predict it. The peer chooses the
// edges of such a piece, and could so guess a file byte by byte. It therefore needs the file's trust at every level.
func (m *matcher) inLine(r Recipe) func(described) (place, bool) {
	return func(p described) (place, bool) {
		before, after := r.neighbours(p.Span)
		for _, c := range []*copied{before, after} {
			if c == nil || !m.trusts(c.from.file) {
				continue
			}
			if at := c.placeOf(p.Start); pieceOf(m.bytesAt(at, p.Size()), m.level) == p.piece {
				return at, true
			}
		}
		return place{}, false
	}
}

// bytesAt returns up to size bytes of a file, which are valid until the next call.
func (m *matcher) bytesAt(at place, size int) []byte {
	m.buffer = slices.Grow(m.buffer[:0], size)
	return m.read(m.buffer[:size], at)
}
