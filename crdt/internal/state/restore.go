package state

import (
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// restorer reads the objects of a snapshot.
type restorer struct {
	*history.Reader
	attachments bool // they are valid values
}

// Read decodes the root object, the last section of the input. Values may be attachments only if attachments is set.
func Read(r *history.Reader, attachments bool) *Object {
	root := NewRoot()
	(&restorer{r, attachments}).mapping(root, 0)
	r.End()
	return root
}

// mapping reads the children of a map.
func (r *restorer) mapping(parent *Object, depth int) {
	if depth > commit.DepthMax {
		r.Fail("objects at depth %d", depth)
		return
	}
	m, count := parent.Content.(*Map), r.Count(4)
	defer m.reindex()
	m.children = make([]*Object, 0, min(count, r.Len()>>depth)) // nested counts must not claim the same bytes
	last := Name{}
	for range count {
		n := Name{string(r.Sized()), commit.Kind(r.UpTo(int(LastKind)))}
		if n.Kind == 0 || n.Compare(last) <= 0 || !utf8.ValidString(n.Key) {
			r.Fail("object %q of kind %s", n.Key, n.Kind)
		}
		if r.Err() != nil {
			return
		}
		last = n
		o := NewObject(parent, n)
		o.Made = r.dots(nil, nil)
		o.Content.decode(r, o, depth)
		m.children = append(m.children, o)
		o.weigh(o.weight())
	}
}

func (r *restorer) value() string { return string(r.valueBytes()) }

func (r *restorer) valueBytes() []byte {
	v := r.Sized()
	if r.Err() == nil && !commit.IsValue(v) && (!r.attachments || !commit.IsBlob(v)) {
		r.Fail("invalid value %x", v)
	}
	return v
}

func (r *restorer) sequence(o *ordered) { o.seq.Read(r.Reader.Reader, &r.History.Graph) }

// dots appends the dots that it reads. also, unless it is nil, reads the rest of each.
func (r *restorer) dots(dots []Dot, also func(*Dot)) []Dot {
	for range r.Count(1) {
		dots = append(dots, Dot{Commit: r.Commit()})
		if also != nil {
			also(&dots[len(dots)-1])
		}
	}
	return dots
}
