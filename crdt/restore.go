package crdt

import (
	"encoding/binary"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/horizon"
	"github.com/p2pnode/p2pnode/crdt/pack"
)

// Restore returns a replica with the state of a snapshot, without replaying commits. heads are
// the snapshot's signed heads; author makes the replica's edits.
//
// The snapshot and signatures are trusted. A checksum detects accidental damage, but only a
// replay could show that the state matches the commits. A snapshot from the local disk is as
// safe as the commits there; accepting a peer's snapshot trusts that peer as much as all
// writers together.
func Restore(snapshot []byte, heads []Head, author commit.Author, blocks Blocks) (*Doc, error) {
	d, err := restore(snapshot, author, blocks)
	if err != nil {
		return nil, err
	}
	return d, d.restoreSignatures(heads)
}

func restore(snapshot []byte, author commit.Author, blocks Blocks) (*Doc, error) {
	n := len(snapshot) - 4
	if n < len(magic)+len(commit.ID{}) || !slices.Contains([]string{magic, privateMagic}, string(snapshot[:len(magic)])) {
		return nil, fmt.Errorf("restore document: unknown format: %w", ErrSnapshot)
	}
	if checksum(snapshot[:n]) != binary.BigEndian.Uint32(snapshot[n:]) {
		return nil, fmt.Errorf("restore document: checksum mismatch: %w", ErrSnapshot)
	}

	// The sections are read in the order of the layout above magic. The reader keeps its first error, which is checked
	// at the end.
	d := New(commit.ID(snapshot[len(magic):]), author, blocks)
	r := &restorer{Reader: pack.NewReader(snapshot[len(magic)+len(d.id) : n]), history: d.history}
	d.base = r.header(d.id, snapshot)
	d.history.base = d.base
	private := string(snapshot[:len(magic)]) == privateMagic
	if d.base != nil && private != (d.base.sealed != nil) {
		r.Fail("base of another version")
	}
	r.commits()
	r.authors()
	r.grants()
	r.horizons()
	r.undos()
	if private && r.Err() == nil {
		r.private(d)
	}
	r.mapping(d.root, 0)
	r.End()

	d.history.reviewed = d.history.membershipVersion() // a review would read the commits that the snapshot spares
	d.rollbackLog = rollbackLog{since: d.history.graph.Len(), absent: true}

	if err := r.Err(); err != nil {
		return nil, fmt.Errorf("restore %s: %w: %w", d.id, ErrSnapshot, err)
	}
	if d.base == nil && len(d.history.ids) > 0 && d.history.ids[0] != d.id {
		return nil, fmt.Errorf("restore %s: begins with %s: %w", d.id, d.history.ids[0], ErrSnapshot)
	}
	return d, nil
}

// restoreSignatures keeps the signatures of all heads.
func (d *Doc) restoreSignatures(heads []Head) error {
	h := d.history
	for _, n := range h.graph.Heads() {
		i := slices.IndexFunc(heads, func(head Head) bool { return head.ID == h.ids[n] })
		if i < 0 || heads[i].Signature == nil {
			return fmt.Errorf("restore %s: head %s is not signed: %w", d.id, h.ids[n], ErrInvalid)
		}
		d.signed[heads[i].ID] = heads[i].Signature
	}
	return nil
}

// restorer reads a snapshot.
type restorer struct {
	*pack.Reader
	history *history
}

func (r *restorer) commits() {
	h := r.history
	n := r.Count(len(commit.ID{}))
	ids := r.Bytes(n * len(commit.ID{}))
	h.ids = make([]commit.ID, n)
	h.gens = make([]uint32, 0, n)
	for i := range h.ids {
		copy(h.ids[i][:], ids[i*len(commit.ID{}):])
	}

	// The graph is stored as chains, of which only the first commit lists parents. Generations are not stored: they
	// follow from the parents', or from the base's.
	var parents []int
	for range r.Count(2) {
		first := h.graph.Len()
		size := r.UpTo(n - first)
		parents = parents[:0]
		gen := uint32(0)
		if first == 0 && h.base != nil {
			gen = h.base.gen - 1
		}
		for range r.Count(1) {
			p := first - r.UpTo(first)
			unsorted := len(parents) > 0 && p <= parents[len(parents)-1]
			if unsorted || p == first {
				r.Fail("parent %d of %d", p, first)
				return
			}
			gen = max(gen, h.gens[p])
			parents = append(parents, p)
		}
		// The first chain has no parents, and every other one has some.
		if size == 0 || (len(parents) == 0) != (first == 0) || len(parents) > commit.ParentsMax {
			r.Fail("%d commits after %d parents", size, len(parents))
			return
		}
		h.graph.AddChain(size, parents...)
		for range size {
			gen++
			h.gens = append(h.gens, gen)
		}
	}

	if h.graph.Len() != n {
		r.Fail("%d commits of %d", h.graph.Len(), n)
	}
}

// authors reads a snapshot's list of authors, and then the author of each commit, which is stored as runs of
// consecutive commits. It also notes each author's last commit.
func (r *restorer) authors() {
	h := r.history
	for range r.Count(len(commit.Author{})) {
		a := commit.Author(r.Bytes(len(commit.Author{})))
		h.known[a] = int32(len(h.authors))
		h.authors = append(h.authors, a)
		h.last = append(h.last, -1)
	}
	if len(h.known) != len(h.authors) {
		r.Fail("duplicate author")
	}
	h.author = make([]int32, 0, h.graph.Len())
	for left := h.graph.Len(); left > 0 && r.Err() == nil; left = h.graph.Len() - len(h.author) {
		a, n := r.UpTo(len(h.authors)-1), r.UpTo(left)
		if n == 0 {
			r.Fail("no commits")
		}
		for range n {
			h.author = append(h.author, int32(a))
		}
		if r.Err() == nil {
			h.last[a] = len(h.author) - 1
		}
	}
}

// commit reads the number of a commit.
func (r *restorer) commit() int { return r.UpTo(r.history.graph.Len() - 1) }

func (r *restorer) grants() {
	at := 0
	for range r.Count(3 + len(commit.Author{})) {
		at = r.after(at)
		g := grant{commit: at, index: r.UpTo(commit.SizeMax) - 1}
		role := r.UpTo(int(commit.Manage))
		author := r.Bytes(len(g.author))
		if r.Err() != nil {
			return
		}
		g.role, g.author = commit.Role(role), commit.Author(author)
		r.history.grant(g)
	}
}

// after reads a commit's number, encoded as its distance from commit c.
func (r *restorer) after(c int) int {
	return c + r.UpTo(r.history.graph.Len()-1-c)
}

func (r *restorer) horizons() {
	h := r.history
	h.horizons = horizon.NewTracker(h, r.UpTo(h.graph.Len())-1)
	for range r.Count(2 + len(commit.Digest{}) + len(commit.Signature{})) {
		z := horizon.Proposal{By: r.commit(), At: r.commit()}
		copy(z.Digest[:], r.Bytes(len(z.Digest)))
		copy(z.Signature[:], r.Bytes(len(z.Signature)))
		if r.Err() != nil {
			return
		}
		if !h.graph.Contains([]int{z.By}, z.At) {
			r.Fail("horizon %d named by %d", z.At, z.By)
			return
		}
		h.horizons.Restore(z)
	}
	if h.base != nil && h.base.sealed == nil && h.horizons.Current() < 0 {
		r.Fail("base without a horizon")
	}
}

func (r *restorer) undos() {
	at := 0
	for range r.Count(3) {
		at = r.after(at)
		targets := []int{}
		for range r.Count(1) {
			targets = append(targets, r.UpTo(at))
		}
		r.history.undos[at] = targets
	}
}

// mapping reads the children of a map.
func (r *restorer) mapping(parent *object, depth int) {
	if depth > commit.DepthMax {
		r.Fail("objects at depth %d", depth)
		return
	}
	m, count := parent.content.(*mapping), r.Count(4)
	defer m.reindex()
	m.children = make([]*object, 0, min(count, r.Len()>>depth)) // nested counts must not claim the same bytes
	last := name{}
	for range count {
		n := name{string(r.Sized()), commit.Kind(r.UpTo(int(lastKind)))}
		if n.kind == 0 || n.compare(last) <= 0 || !utf8.ValidString(n.key) {
			r.Fail("object %q of kind %s", n.key, n.kind)
		}
		if r.Err() != nil {
			return
		}
		last = n
		o := newObject(parent, n)
		o.made = r.dots(nil, nil)
		o.content.decode(r, o, depth)
		m.children = append(m.children, o)
		o.weigh(o.weight())
	}
}

func (r *restorer) value() string {
	v := r.Sized()
	if r.Err() == nil && !commit.IsValue(v) && (r.history.private == nil || !commit.IsBlob(v)) {
		r.Fail("invalid value %x", v)
	}
	return string(v)
}

func (r *restorer) sequence(o *ordered) { o.seq.Read(r.Reader, &r.history.graph) }

// dots appends the dots that it reads. also, unless it is nil, reads the rest of each.
func (r *restorer) dots(dots []dot, also func(*dot)) []dot {
	for range r.Count(1) {
		dots = append(dots, dot{commit: r.commit()})
		if also != nil {
			also(&dots[len(dots)-1])
		}
	}
	return dots
}
