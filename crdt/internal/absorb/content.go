package absorb

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
	"github.com/p2pnode/p2pnode/crdt/internal/cursor"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/richtext"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// content is what readers see of a document. Unlike its heads, it outlasts changes of members and compaction.
type content struct {
	values map[string]value // by state.PathKey
	digest commit.Digest
}

// value is the content of an object, without its children. The zero value is that of a missing one.
type value struct {
	path     []state.Name
	made     bool
	data     string                // a text, or the encoded value of a register
	marks    map[string]marks.Mark // of a text, by ID
	elements []string              // of a list or set, encoded
	total    state.Sum             // of a counter
	omitted  []marks.Splice        // which lead from the twin's text to data
}

// contentOf reads a document without the insertions of some of its merges.
func contentOf(d *core.Doc, omitted []receipt.Key) (content, error) {
	texts := richtext.New(d, cursor.NewFinder(d))
	values := make(map[string]value)
	digest := sha256.New()

	for queue := slices.Clone(d.State.Root.Children()); len(queue) > 0; queue = queue[1:] {
		o := queue[0]
		if o.Name.HoldsMarks() || o.IsDeleted(d.History) {
			continue
		}
		if o.Name.Kind == commit.Map {
			queue = append(queue, o.Children()...)
		}

		v := valueOf(d.History, o)
		var err error
		if v.marks, err = marksOf(texts, o); err != nil {
			return content{}, err
		}
		if err := v.omit(d, o, omitted); err != nil {
			return content{}, err
		}
		values[state.PathKey(v.path)] = v
		digest.Write(v.encode())
	}
	return content{values, commit.Digest(digest.Sum(nil))}, nil
}

// valueOf reads an object, which may be nil, but for its marks.
func valueOf(h *history.History, o *state.Object) value {
	if !o.IsThere() {
		return value{}
	}

	v := value{path: o.Names(), made: len(o.Made) > 0}
	switch c := o.Content.(type) {
	case *state.Text:
		v.data = c.Data(0, c.Len())
	case *state.List:
		for _, element := range commit.Values([]byte(c.Data(0, c.Len()))) {
			v.elements = append(v.elements, string(element))
		}
	case *state.Counter:
		v.total = c.Total()
	case *state.Register:
		if c.Live() {
			v.data = c.Winner(h)
		}
	case *state.Set:
		for _, op := range c.Recreate(h) {
			v.elements = append(v.elements, string(op.Data))
		}
	}
	return v
}

func marksOf(texts *richtext.Texts, o *state.Object) (map[string]marks.Mark, error) {
	if o.Name.Kind != commit.Text || o.Marks() == nil {
		return nil, nil
	}
	found, err := texts.Find(o.Marks())
	return byID(found), err
}

// byID leaves out the empty marks.
func byID(list []marks.Mark) map[string]marks.Mark {
	found := make(map[string]marks.Mark)
	for _, mark := range list {
		if !mark.IsEmpty() {
			found[mark.ID] = mark
		}
	}
	return found
}

// movedMarks returns the marks of a text after some splices.
func (v value) movedMarks(splices []marks.Splice) []marks.Mark {
	return marks.Of(slices.Collect(maps.Values(v.marks))).Moved(splices...).All()
}

// encode returns the value's part of a digest. Receipts store digests, so it must not change.
func (v value) encode() []byte {
	b := fmt.Appendf(nil, "\n%x %t %x %x %d", state.PathKey(v.path), v.made, v.data, v.elements, v.total.Parts())
	for _, id := range slices.Sorted(maps.Keys(v.marks)) {
		b = fmt.Appendf(b, " %x %d %d", id, v.marks[id].Start.Pos, v.marks[id].End.Pos)
	}
	return b
}
