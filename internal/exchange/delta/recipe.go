package delta

import (
	"cmp"
	"slices"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
)

// edgeSize is how far from known bytes a gap is described finely. A gap of more than twice that is mostly new.
const edgeSize = 8 << 10

// Recipe says which bytes of a leaf older files seem to have. Only the leaf's CID can confirm it. The zero value knows
// nothing, not even the size. A Recipe never changes.
type Recipe struct {
	Size   int
	copies []copied // in order
}

// copied is a span of the leaf that a file has.
type copied struct {
	frame.Span
	from place
}

// Known returns how many bytes of the leaf are here.
func (r Recipe) Known() (size int) {
	for _, c := range r.copies {
		size += c.Size()
	}
	return size
}

// Files lists the files that have bytes of the leaf.
func (r Recipe) Files() (list []int) {
	for _, c := range r.copies {
		list = append(list, c.from.file)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// Lacking returns the spans that a patch must bring. If they are too many for a frame, they include some known bytes.
func (r Recipe) Lacking() []frame.Span { return fewEnough(r.gaps()) }

func (r Recipe) gaps() (list []frame.Span) {
	start := 0
	for _, c := range r.copies {
		if start < c.Start {
			list = append(list, frame.Span{Start: start, End: c.Start})
		}
		start = c.End
	}
	if start < r.Size {
		list = append(list, frame.Span{Start: start, End: r.Size})
	}
	return list
}

// Unmatched returns the spans that are worth describing at a level. A fine piece is sought only beside known bytes.
func (r Recipe) Unmatched(level frame.Level) (list []frame.Span) {
	for _, gap := range r.gaps() {
		followsKnown, precedesKnown := gap.Start > 0, gap.End < r.Size
		switch {
		case gap.Size() <= reach(level):
		case level != frame.Fine:
			list = append(list, gap)
		case gap.Size() <= 2*edgeSize && (followsKnown || precedesKnown):
			list = append(list, gap)
		default:
			if followsKnown {
				list = append(list, frame.Span{Start: gap.Start, End: gap.Start + edgeSize/4})
			}
			if precedesKnown {
				list = append(list, frame.Span{Start: gap.End - edgeSize/4, End: gap.End})
			}
		}
	}
	return list[:min(len(list), frame.SpansMax)]
}

// fewEnough joins the closest spans until they fit a frame.
func fewEnough(spans []frame.Span) []frame.Span {
	for distance := 64; len(spans) > frame.SpansMax; distance *= 2 {
		joined := spans[:1]
		for _, s := range spans[1:] {
			if last := &joined[len(joined)-1]; s.Start-last.End <= distance {
				last.End = s.End
			} else {
				joined = append(joined, s)
			}
		}
		spans = joined
	}
	return spans
}

// with returns the recipe with further copies, which lie in its gaps.
func (r Recipe) with(copies []copied) Recipe {
	all := slices.Concat(r.copies, copies)
	slices.SortFunc(all, func(a, b copied) int { return cmp.Compare(a.Start, b.Start) })

	r.copies = nil
	for _, c := range all {
		if k := len(r.copies) - 1; k >= 0 && r.copies[k].End == c.Start && r.copies[k].from.plus(r.copies[k].Size()) == c.from {
			r.copies[k].End = c.End
		} else {
			r.copies = append(r.copies, c)
		}
	}
	return r
}

// neighbours returns the copies before and after a span that lies in a gap, or nil.
func (r Recipe) neighbours(s frame.Span) (before, after *copied) {
	k, _ := slices.BinarySearchFunc(r.copies, s.Start, func(c copied, start int) int { return cmp.Compare(c.Start, start) })
	if k > 0 {
		before = &r.copies[k-1]
	}
	if k < len(r.copies) {
		after = &r.copies[k]
	}
	return before, after
}

// placeOf returns where the file has an offset of the leaf, if nothing is inserted or removed between that and the copy.
func (c copied) placeOf(offset int) place { return c.from.plus(offset - c.Start) }
