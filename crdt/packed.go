package crdt

import (
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Packed is the immutable content of a small map that holds only registers and such maps. It takes a tenth of the
// memory of its deltas. If two are equal, so is their content.
type Packed struct{ content state.Packed }

// PackedContent is MarkedContent for large documents. An item of a collection of package crdt/app is one delta if
// possible, whose New is a [Packed]. Edits must be sealed.
func (d *Doc) PackedContent() []Delta { return contentOf(d.texts.Content, state.PackItems) }

// All yields the children by key and kind: a map as a Packed, and a register as its value.
func (p Packed) All() iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		for n, data := range p.content.All() {
			var v any
			if n.Kind == commit.Map {
				v = Packed{state.Packed(data)}
			} else {
				v = commit.Value([]byte(data))
			}
			if !yield(n.Key, v) {
				return
			}
		}
	}
}

// Register returns the value of the register under a key.
func (p Packed) Register(key string) (v any, ok bool) {
	for n, data := range p.content.All() {
		if n.Key == key && n.Kind == commit.Register {
			return commit.Value([]byte(data)), true
		}
	}
	return nil, false
}

// Unpack turns the result of [Doc.PackedContent] into that of [Doc.MarkedContent].
func Unpack(packed []Delta) (deltas []Delta) {
	for _, d := range packed {
		deltas = appendUnpacked(deltas, d)
	}
	slices.SortFunc(deltas, func(a, b Delta) int {
		return state.Delta{Path: a.Path, Kind: a.Kind}.Compare(state.Delta{Path: b.Path, Kind: b.Kind})
	})
	return deltas
}

func appendUnpacked(deltas []Delta, d Delta) []Delta {
	p, ok := d.New.(Packed)
	if !ok {
		return append(deltas, d)
	}
	deltas = append(deltas, Delta{Path: d.Path, Kind: commit.Map, Change: Made})
	for key, v := range p.All() {
		deltas = appendUnpacked(deltas, Delta{Path: append(slices.Clip(d.Path), key), Kind: commit.Register, Change: Made, New: v})
	}
	return deltas
}
