package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// A correction makes the edits that one of the author's migrations needs after late commits have arrived. Only the
// author corrects a migration, so nothing is corrected twice.
type correction struct {
	*rollback
	tx     *Tx
	late   []int
	own    *migration
	rivals []*migration // concurrent, and of the same name
	theirs writeSet     // of the late commits that are concurrent with it, and no migrations
}

// correctMigrations returns the corrections of all migrations that the late commits cross.
func (d *Doc) correctMigrations(late []int) ([]edit, error) {
	h, f, tx := d.history, &rollback{doc: d, from: d.source(nil)}, newTx(d)
	tx.mark = correctionMark
	for _, own := range f.crossedMigrations(late) {
		c := &correction{rollback: f, tx: tx, late: late, own: own}
		concurrent := h.unseenCommits(h.graph.Heads(), own.commits[:1])
		concurrent = slices.DeleteFunc(concurrent, func(n int) bool { return h.graph.Contains([]int{n}, own.commits[0]) })
		c.rivals = slices.DeleteFunc(f.migrations(concurrent), func(m *migration) bool { return m.mark != own.mark || m.mark == correctionMark })
		for _, n := range late {
			if !h.graph.Contains([]int{n}, own.commits[0]) && f.markOf(n) == "" && !h.isVoid(h.graph.Heads(), n) {
				f.fail(c.theirs.load(f.from, n))
			}
		}
		for _, e := range own.effects {
			c.correct(*e)
		}
	}
	if f.err != nil {
		return nil, f.err
	}
	return tx.edits, tx.err
}

// pathOf returns the Tx's path of an object.
func (tx *Tx) pathOf(names []name) (p *path) {
	for _, n := range names {
		p = tx.path(p, n)
	}
	return p
}

// beside returns the path of another kind under the same key.
func beside(path []name, kind commit.Kind) []name {
	last := len(path) - 1
	return append(slices.Clone(path[:last]), name{path[last].key, kind})
}

func (c *correction) correct(e effect) {
	o := c.doc.root.descend(e.path)
	if !o.isThere() {
		return
	}
	switch content := o.content.(type) {
	case *register:
		if e.set && o.name.kind == commit.Register {
			c.register(o, content, e.path)
		}
	case *sum:
		if e.cleared {
			c.remnant(o, e.path)
		} else if c.winner(e.path) != nil && slices.ContainsFunc(content.dots, c.isOwn) {
			for _, n := range (amount{}).minus(e.added).parts() {
				c.tx.add(c.tx.pathOf(e.path), commit.Op{Code: commit.OpAdd, Delta: n})
			}
		}
	case *text, *list:
		if e.cleared && len(e.inserted) == 0 {
			c.remnant(o, e.path)
		} else if winner := c.winner(e.path); winner != nil {
			c.sequence(o, e, winner)
		}
	}
}

func (c *correction) isOwn(d dot) bool { return sortedHas(c.own.commits, d.commit) }

// winner returns the best rival that has added to an object, if it beats the author's migration and no earlier arrival did.
func (c *correction) winner(path []name) (best *migration) {
	h := c.doc.history
	for _, m := range c.rivals {
		e := m.on(path)
		switch addsNothing := e.added == (amount{}) && len(e.inserted) == 0; {
		case addsNothing || h.beats(c.own.commits[0], m.commits[0]):
		case m.last() < c.late[0]:
			return nil
		case best == nil || h.beats(m.commits[0], best.commits[0]):
			best = m
		}
	}
	return best
}

// edited returns the best value of a register, which may be nil, that stems from an ordinary edit. Another member's
// correction holds such a value too, but one correction does not yield to another.
func (c *correction) edited(o *object) (value string, ok bool) {
	if o == nil {
		return "", false
	}
	for _, d := range o.content.(*register).sorted(c.doc.history) {
		switch mark := c.markOf(d.commit); {
		case mark == "":
			return d.value, true
		case mark == correctionMark && mark != c.own.mark && !ok:
			value, ok = d.value, true
		}
	}
	return value, ok
}

// register makes a value of the migration yield to concurrent edits, as if they had followed it.
func (c *correction) register(o *object, r *register, path []name) {
	p := c.tx.pathOf(path)
	if !slices.ContainsFunc(r.dots, c.isOwn) || p.edited {
		return
	}
	value, edited := c.edited(o)
	if origin := c.origin(path); !edited && origin != nil {
		if value, ok := c.edited(c.doc.root.descend(origin)); ok {
			c.tx.clear(c.tx.pathOf(origin))
			c.tx.add(p, commit.Op{Code: commit.OpSet, Data: []byte(value)})
			return
		}
	}
	switch theirs := c.theirs.find(o); {
	case edited && value != r.winner(c.doc.history):
		c.tx.add(p, commit.Op{Code: commit.OpSet, Data: []byte(value)})
	case !edited && theirs != nil && theirs.cleared:
		c.tx.clear(p)
	}
}

// origin returns the path of the register that a conversion has moved into a map, as this one, or nil.
func (c *correction) origin(path []name) []name {
	if len(path) < 2 || (c.own.mark != migrationMark && c.own.mark != correctionMark) {
		return nil
	}
	origin := beside(path[:len(path)-1], commit.Register)
	if !c.own.on(origin).cleared {
		return nil
	}
	return origin
}

// remnant removes the concurrent edits of a counter or text that the migration has replaced by a register, which they
// would hide. Those of a counter are added to the register.
func (c *correction) remnant(o *object, path []name) {
	at := beside(path, commit.Register)
	value := c.doc.root.descend(at)
	if !c.own.on(at).set || !value.isThere() || !c.theirs.covers(path) || c.tx.pathOf(path).edited {
		return
	}
	v := value.content.view(c.doc.history)
	if counter, ok := o.content.(*sum); ok {
		if slices.ContainsFunc(counter.dots, func(d dot) bool { return c.markOf(d.commit) != "" }) {
			return // a conversion has written the whole sum
		}
		switch n := v.(type) {
		case int64:
			v = n + counter.total().int64()
		case float64:
			v = n + float64(counter.total().int64())
		}
	}
	c.tx.clear(c.tx.pathOf(path))
	c.tx.put(c.tx.pathOf(at), commit.OpSet, v)
}
