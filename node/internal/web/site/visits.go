package site

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/content/webpage"
)

const (
	// VisitsMax is how many visits a link remembers. It exceeds downloadsMax, so a running one is never dropped.
	VisitsMax = 128
	// spansMax bounds the separate ranges of a visit. Further ones are not counted.
	spansMax = 64
	// nameLengthMax bounds a visit's name, in characters.
	nameLengthMax = 100
)

// The states of a visit.
const (
	Running  = "running"
	Stopped  = "stopped"  // it may resume
	Complete = "complete" // every byte was handed to the visitor's connection
)

// A Visit is one visitor's download of one file or archive, over any number of requests.
type Visit struct {
	ID      string `json:"id"`
	Visitor string `json:"visitor"`
	Name    string `json:"name"`
	Viewing bool   `json:"viewing,omitempty"` // the browser shows the file, and does not save it
	Size    int64  `json:"size"`              // bytes
	Sent    int64  `json:"sent"`              // bytes, of which none counts twice
	State   string `json:"state"`
}

// IsMalformed reports whether a visit that a host has reported is out of bounds. Its texts must be escaped in any case.
func (v Visit) IsMalformed() bool {
	isLong := func(text string) bool { return utf8.RuneCountInString(text) > nameLengthMax }
	if isLong(v.ID) || isLong(v.Visitor) || isLong(v.Name) {
		return true
	}
	return v.Sent < 0 || v.Sent > v.Size || !slices.Contains([]string{Running, Stopped, Complete}, v.State)
}

// Visits are the latest downloads of a link. The zero value is ready, and safe for concurrent use.
type Visits struct {
	// Changed, unless nil, is called after each change. It must be quick.
	Changed func()

	mu   sync.Mutex // guards list and its elements
	list []*visit
}

type visit struct {
	Visit
	tag      string // of the content
	spans    []span // disjoint
	requests int    // that run
}

// A span is the bytes from one offset to before another.
type span struct{ from, to int64 }

// List returns the visits, oldest first.
func (vs *Visits) List() (list []Visit) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for _, v := range vs.list {
		switch {
		case v.Sent == v.Size:
			v.State = Complete
		case v.requests > 0:
			v.State = Running
		default:
			v.State = Stopped
		}
		list = append(list, v.Visit)
	}
	return list
}

func (vs *Visits) change(f func()) {
	vs.mu.Lock()
	f()
	vs.mu.Unlock()
	if vs.Changed != nil {
		vs.Changed()
	}
}

// count returns a writer that counts the answer to a request, which begins at an offset of a body. The caller ends it.
func (vs *Visits) count(w io.Writer, r *http.Request, b body, from int64) *counter {
	next := &visit{tag: b.tag}
	next.Visit = Visit{
		ID:      rand.Text(),
		Visitor: webpage.Visitor(r),
		Name:    fmt.Sprintf("%.*s", nameLengthMax, b.name),
		Viewing: b.inline,
		Size:    b.size,
	}
	if r.Header.Get("If-Range") != "" && !b.inline { // a browser resumes, perhaps after a restart of the server
		next.cover(span{0, from})
	}
	c := &counter{to: w, all: vs, offset: from}
	vs.change(func() {
		if r.Header.Get("Range") != "" {
			c.visit = vs.continued(next)
		}
		if c.visit == nil {
			c.visit = next
			vs.add(next)
		}
		c.visit.requests++
	})
	return c
}

// continued returns the unfinished visit to which a range belongs, or nil. Visitors behind one address may look alike, so
// a visit that has stopped goes first.
func (vs *Visits) continued(next *visit) (found *visit) {
	for _, v := range vs.list {
		alike := v.Visitor == next.Visitor && v.tag == next.tag && v.Name == next.Name && v.Viewing == next.Viewing
		if alike && v.Sent < v.Size && (found == nil || v.requests <= found.requests) {
			found = v
		}
	}
	return found
}

func (vs *Visits) add(v *visit) {
	if len(vs.list) == VisitsMax {
		oldest := max(0, slices.IndexFunc(vs.list, func(v *visit) bool { return v.requests == 0 }))
		vs.list = slices.Delete(vs.list, oldest, oldest+1)
	}
	vs.list = append(vs.list, v)
}

// cover adds a span, and merges it with those that it touches.
func (v *visit) cover(s span) {
	apart := v.spans[:0]
	for _, old := range v.spans {
		if old.to < s.from || s.to < old.from {
			apart = append(apart, old)
			continue
		}
		s = span{min(s.from, old.from), max(s.to, old.to)}
		v.Sent -= old.to - old.from
	}
	if len(apart) < spansMax {
		v.spans = append(apart, s)
		v.Sent += s.to - s.from
	}
}

// A counter adds the bytes of one answer to its visit.
type counter struct {
	to     io.Writer
	all    *Visits
	visit  *visit
	offset int64
}

func (c *counter) Write(p []byte) (int, error) {
	n, err := c.to.Write(p)
	written := span{c.offset, c.offset + int64(n)}
	c.offset = written.to
	c.all.change(func() { c.visit.cover(written) })
	return n, err
}

func (c *counter) end() { c.all.change(func() { c.visit.requests-- }) }
