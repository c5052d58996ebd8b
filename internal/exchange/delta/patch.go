package delta

import (
	"errors"

	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/pack"
)

// contextSize is how many known bytes of a leaf help to compress its patch. More would cost time, and gain little.
const contextSize = 256 << 10

var errOlder = errors.New("an older file has become shorter, or cannot be read")

// Patch returns the bytes of some spans of a leaf, compressed with the help of those around them.
func Patch(codec *pack.Codec, leaf []byte, lacking []frame.Span) []byte {
	var data []byte
	for _, s := range lacking {
		data = append(data, leaf[s.Start:s.End]...)
	}

	var dictionary []byte
	if len(data) < contextSize || pack.MayShrink(data) {
		dictionary = contextOf(leaf, lacking)
	}
	return codec.Compress(dictionary, data)
}

// Build returns the leaf that a recipe and the patch for its lacking spans make. The caller must verify it.
func (o *Older) Build(codec *pack.Codec, r Recipe, patch []byte) ([]byte, error) {
	leaf := make([]byte, r.Size)
	for _, c := range r.copies {
		if len(o.read(leaf[c.Start:c.End], c.from)) != c.Size() {
			return nil, errOlder
		}
	}
	lacking := r.Lacking()
	if len(lacking) == 0 {
		return leaf, nil
	}

	data, err := codec.Expand(contextOf(leaf, lacking), patch, frame.SizeOf(lacking))
	if err != nil {
		return nil, err
	}
	for _, s := range lacking {
		data = data[copy(leaf[s.Start:s.End], data):]
	}
	return leaf, nil
}

// contextOf returns the bytes of a leaf that are nearest to the lacking spans, in their order.
func contextOf(leaf []byte, lacking []frame.Span) (context []byte) {
	margin, taken := contextSize/(2*len(lacking)), 0
	for k, s := range lacking {
		next := len(leaf)
		if k+1 < len(lacking) {
			next = lacking[k+1].Start
		}

		context = append(context, leaf[max(taken, s.Start-margin):s.Start]...)
		taken = min(next, s.End+margin)
		context = append(context, leaf[s.End:taken]...)
	}
	return context
}
