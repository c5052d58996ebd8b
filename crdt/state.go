package crdt

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/causal"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// objects returns the objects of a commit, and creates the missing ones.
func (d *Doc) objects(list []commit.Object) []*object {
	found := make([]*object, len(list))
	for i, o := range list {
		parent := d.root
		if o.Parent >= 0 {
			parent = found[o.Parent]
		}
		found[i] = parent.content.(*mapping).child(parent, name{o.Key, o.Kind})
	}
	return found
}

// do applies an operation to an object.
func (d *Doc) do(s *step, o *object, op commit.Op) {
	d.note(o, op)
	s.rollbackLog = &d.rollbackLog
	o.do(s, op)
	if m, ok := o.content.(*mapping); ok && op.Code == commit.OpClear {
		s.cleared = append(s.cleared, m)
		d.touchBelow(o)
	} else if m, ok := o.content.(sequenceContent); ok && (len(d.touched) == 0 || d.touched[len(d.touched)-1] != m) {
		d.touched = append(d.touched, m)
	}
}

func (d *Doc) touchBelow(o *object) {
	if m, ok := o.content.(sequenceContent); ok {
		d.touched = append(d.touched, m)
	}
	if m, ok := o.content.(*mapping); ok {
		for _, child := range m.children {
			d.touchBelow(child)
		}
	}
}

// apply applies the operations of a commit.
func (d *Doc) apply(s *step, ops *commit.Ops) {
	s.history.noteMark(s.commit, ops)
	objects := d.objects(ops.Objects)
	for op := range ops.All() {
		if op.Object >= 0 {
			d.do(s, objects[op.Object], op)
		}
	}
	s.prune(objects)
}

// prune drops those of a commit's objects that hold no state. It runs at the end of the commit, whose later operations
// may still need them.
func (s *step) prune(objects []*object) {
	for _, m := range s.cleared {
		m.sweep()
	}
	for _, o := range slices.Backward(objects) {
		o.prune()
	}
}

// parseOps reads the operations of a commit, in the first one after the nonce.
func parseOps(c *commit.Commit) (*commit.Ops, error) {
	data := c.Ops
	if c.Gen == 1 {
		if len(data) < NonceSize {
			return nil, fmt.Errorf("first commit without a nonce: %w", ErrInvalid)
		}
		data = data[NonceSize:]
	}
	return commit.ParseOps(data)
}

// source finds the commits that were applied: those of this Apply, and older ones.
type source struct {
	fresh    map[commit.ID]block.Block
	doc      *Doc
	admitted []*waiter // they enter fresh when a block is first needed, which is rare
}

func (d *Doc) source(fresh map[commit.ID]block.Block) *source { return &source{fresh: fresh, doc: d} }

func (s *source) block(id commit.ID) (block.Block, error) {
	if len(s.admitted) > 0 {
		s.fresh = make(map[commit.ID]block.Block, len(s.admitted))
		for _, w := range s.admitted {
			s.fresh[w.id] = w.block
		}
		s.admitted = nil
	}
	if b, ok := s.fresh[id]; ok {
		return b, nil
	}
	if b, ok := s.doc.unopened.blocks[id]; ok {
		return b, nil
	}
	return s.doc.blocks.Block(id)
}

func (s *source) decode(id commit.ID) (block.Block, *commit.Commit, error) {
	b, err := s.block(id)
	if err != nil {
		return b, nil, err
	}
	c, _, err := commit.Decode(b)
	return b, c, err
}

// commit returns a commit and its operations. A locked commit has none.
func (s *source) commit(id commit.ID) (*commit.Commit, *commit.Ops, error) {
	_, c, err := s.decode(id)
	if err != nil {
		return nil, nil, err
	}
	if h := s.doc.history; s.doc.Locked() > 0 {
		if n, ok := h.number(id); ok && h.private.isLocked(n) {
			return c, new(commit.Ops), nil
		}
	}
	ops, err := s.doc.Ops(c)
	return c, ops, err
}

// rebuild computes the history and the state from these commits, parents first, which were validated before. The first
// is the first commit or the base's horizon. A commit that is void at the end is applied as void from the start.
func (d *Doc) rebuild(ids []commit.ID, from *source) error {
	h, root, err := d.origin()
	if err != nil {
		return err
	}

	// The first pass builds only the history, since a later commit decides whether an earlier one is void.
	begun := h.graph.Len() // by the base
	decrypted := make(map[int]*commit.Ops)
	for _, id := range ids[min(begun, len(ids)):] {
		if err := d.readd(h, id, from, decrypted); err != nil {
			return fmt.Errorf("compute history of %s: %w", d.id, err)
		}
	}

	if d.notes != nil {
		d.noteReplay(root)
	}
	h.reviewed = 0
	d.history = h
	d.root = root
	d.touched = nil
	d.rollbackLog = rollbackLog{since: begun}

	// The second pass applies the operations. Those of a private document were decrypted in the first; a locked commit
	// has none.
	void := h.Void(h.graph.Heads())
	heads := h.graph.Prefix(begun) // of the commits before n
	for n := begun; n < len(ids); n++ {
		ops := decrypted[n]
		if h.private == nil {
			if _, ops, err = from.commit(ids[n]); err != nil {
				return fmt.Errorf("compute state of %s: %w", d.id, err)
			}
		}
		parents := h.graph.Parents(nil, n)
		if _, isVoid := slices.BinarySearch(void, n); ops != nil {
			d.apply(&step{history: h, commit: n, unseen: h.unseen(heads, parents), void: isVoid}, ops)
		}
		heads = slices.DeleteFunc(heads, func(p int) bool { return slices.Contains(parents, p) })
		heads = append(heads, n)
	}
	return nil
}

// readd adds a commit that was valid before to a new history. It keeps the operations that it has decrypted.
func (d *Doc) readd(h *history, id commit.ID, from *source, decrypted map[int]*commit.Ops) error {
	b, c, err := from.decode(id)
	if err != nil {
		return err
	}
	parents := h.parents(c)
	if c.Envelope != nil {
		return d.readdPrivate(h, id, b, c, parents, decrypted)
	}
	ops, err := parseOps(c)
	if err != nil {
		return err
	}
	role := h.roleOf(c, parents)
	n := h.add(c.Author, parents)
	h.name(n, id)
	for _, g := range grants(c, n, role, ops) {
		h.grant(g)
	}
	h.undoes(n, ops)
	h.trackHorizons(d.id, n, parents, role, ops)
	return nil
}

// parents returns the numbers of a commit's parents, ascending. All must be applied.
func (h *history) parents(c *commit.Commit) []int {
	parents := make([]int, len(c.Parents))
	for i, p := range c.Parents {
		parents[i], _ = h.number(p.ID)
	}
	slices.Sort(parents)
	return parents
}

// unseen returns the commits of a version that are not ancestors of a commit with these parents.
func (h *history) unseen(version, parents []int) []causal.Span {
	unseen, _ := h.graph.Diff(version, parents)
	return unseen
}

// unseenCommits lists the commits in the spans of unseen.
func (h *history) unseenCommits(version, parents []int) (commits []int) {
	for _, s := range h.unseen(version, parents) {
		for n := s.First; n < s.End; n++ {
			commits = append(commits, n)
		}
	}
	return commits
}

// roleOf returns the role that a commit's author has in it.
func (h *history) roleOf(c *commit.Commit, parents []int) commit.Role {
	if len(parents) == 0 {
		return commit.Manage // of a document that did not exist before
	}
	if slices.Equal(parents, h.graph.Heads()) {
		return h.roleNow(c.Author)
	}
	return h.role(c.Author, parents)
}

// undoes records the commits that commit n undoes.
func (h *history) undoes(n int, ops *commit.Ops) {
	for _, op := range ops.Document {
		if op.Code == commit.OpUndo {
			h.undo(n, commit.ID(op.Data))
		}
	}
}

// grants returns the grants that commit n makes. Only a manager's operations on roles have an effect.
func grants(c *commit.Commit, n int, role commit.Role, ops *commit.Ops) []grant {
	var list []grant
	if c.Gen == 1 {
		list = append(list, grant{commit: n, index: -1, author: c.Author, role: commit.Manage})
	}
	for i, op := range ops.Document {
		if op.Code == commit.OpRole && role == commit.Manage {
			list = append(list, grant{commit: n, index: i, author: commit.Author(op.Data), role: commit.Role(op.Count)})
		}
	}
	return list
}

// origin returns the history and state that a replay starts from: the base's, or empty ones.
func (d *Doc) origin() (*history, *object, error) {
	if d.base == nil {
		return newHistory(), newRoot(), nil
	}
	if d.base.sealed != nil {
		h, root := d.openSealed()
		return h, root, nil
	}
	begun, err := restore(d.base.bytes, d.author, d.blocks)
	if err != nil {
		return nil, nil, err
	}
	return begun.history, begun.root, nil
}

// blank returns a replica with the same base and no commits.
func (d *Doc) blank() *Doc {
	b := New(d.id, d.author, d.blocks)
	b.base, b.judged, b.keys = d.base, d.judged, d.keys.clone()
	return b
}
