package crdt

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// A correction makes the edits that one object needs because of one marked changeset.
type correction struct {
	*rollback
	all    changesets
	tx     *Tx
	own    *changeset
	path   []name
	target *object // at path, or nil

	stretches []stretch // of a text or list, once they were needed
}

// pathOf returns the Tx's path of an object.
func (tx *Tx) pathOf(names []name) (p *path) {
	for _, n := range names {
		p = tx.path(p, n)
	}
	return p
}

func (c *correction) correct() {
	e, kind := c.own.on(c.path), c.path[len(c.path)-1].kind
	c.repairAs(revivalMark, c.revive)
	if c.own.void || !c.target.isThere() {
		return
	}
	switch {
	case kind == commit.Register && e.set:
		c.repairAs(correctionMark, c.register)
	case kind != commit.Counter && !c.target.name.ordered():
	case e.cleared && !e.adds():
		c.repairAs(correctionMark, c.remnant)
	case !c.own.isMigration():
	case c.own.isConversion() && c.winner() == nil && !c.withdrawn(c.own):
		c.repairAs(carryMark, c.carry)
	case kind == commit.Counter:
		c.repairAs(correctionMark, c.counter)
	default:
		c.repairAs(correctionMark, c.sequence)
	}
}

// repairAs marks the edits of repair, which it calls if they fall to this replica. Repairs read the state before the
// Tx, so an object that it has edited waits for the next review.
func (c *correction) repairAs(mark string, repair func()) {
	h := c.doc.history
	switch {
	case c.steward() != c.doc.author:
	case len(c.tx.pathOf(c.path).edits) > 0 || c.tx.pathOf(c.path).cleared:
		h.reviewed = 0
	default:
		c.tx.mark = c.markFor(mark, c.own)
		repair()
	}
}

// steward returns the one member that corrects the object, since two corrections would add up. It is the changeset's
// author or, once that may not write, the writer with the best concurrent or dependent edit, or else the least writer.
func (c *correction) steward() commit.Author {
	h := c.doc.history
	if author := h.authorOf(c.own.first()); h.mayCorrect(author) {
		return author
	}
	involved := c.all.changing(c.path, func(s *changeset) bool {
		return h.mayCorrect(h.authorOf(s.first())) && (c.concurrent(s, c.own) || c.buildsOnVoid(s, c.own))
	})
	if best := c.best(involved); best != nil {
		return h.authorOf(best.first())
	}
	least := c.doc.author
	for _, a := range h.authors {
		if h.mayCorrect(a) && slices.Compare(a[:], least[:]) < 0 {
			least = a
		}
	}
	return least
}

func (c *correction) markFor(mark string, s *changeset) string {
	return mark + ":" + c.doc.history.ids[s.first()].String()
}

// repairs returns the valid corrections, carries or revivals of a changeset that have changed the object.
func (c *correction) repairs(mark string, of *changeset) []*changeset {
	mark = c.markFor(mark, of)
	return c.all.changing(c.path, func(s *changeset) bool { return !s.void && s.mark == mark })
}

// withdrawn reports whether a correction has taken back a migration's additions to the object.
func (c *correction) withdrawn(m *changeset) bool { return len(c.repairs(correctionMark, m)) > 0 }

func (c *correction) saw(n int, s *changeset) bool {
	return c.doc.history.graph.Contains([]int{n}, s.first())
}

func (c *correction) concurrent(a, b *changeset) bool {
	return !c.saw(a.first(), b) && !c.saw(b.first(), a)
}

// crosses reports whether a changeset has valid ordinary edits that are concurrent with the corrected one.
func (c *correction) crosses(s *changeset) bool {
	return s.mark == "" && !s.void && c.concurrent(s, c.own)
}

// repeats reports whether a changeset is another run of the migration that has added to the object. Release 0.3.0
// converts a value without a mark.
func (c *correction) repeats(s *changeset) bool {
	switch e := s.on(c.path); {
	case s == c.own || !e.adds():
		return false
	case c.own.isConversion():
		return s.isConversion() || (s.mark == "" && s.replacesRegister(c.path))
	default:
		return s.mark == c.own.mark && (e.added != amount{} || len(e.inserted) > 0)
	}
}

// rivals returns the valid concurrent runs of the migration.
func (c *correction) rivals() []*changeset {
	return c.all.changing(c.path, func(s *changeset) bool { return !s.void && c.repeats(s) && c.concurrent(s, c.own) })
}

// best ranks changesets like the values of a register, after those without a mark, which no member withdraws. It
// returns nil for none.
func (c *correction) best(list []*changeset) (best *changeset) {
	for _, s := range list {
		switch {
		case best == nil, s.mark == "" && best.mark != "":
			best = s
		case s.mark != "" && best.mark == "":
		case c.doc.history.beats(s.first(), best.first()):
			best = s
		}
	}
	return best
}

// winner returns the best rival if it beats the migration, or else nil.
func (c *correction) winner() *changeset {
	if best := c.best(append(c.rivals(), c.own)); best != c.own {
		return best
	}
	return nil
}

func (c *correction) isOwn(d dot) bool { return c.own.has(d.commit) }

// counter takes back the migration's amount if a rival wins.
func (c *correction) counter() {
	corrections := c.repairs(correctionMark, c.own)
	loses := len(corrections) > 0 || c.winner() != nil
	if loses && slices.ContainsFunc(c.target.content.(*sum).dots, c.isOwn) {
		c.settle(amount{}, slices.Concat(corrections, c.repairs(carryMark, c.own), []*changeset{c.own}))
	}
}

// settle adds to the counter, so that these changesets and the addition contribute the wanted amount.
func (c *correction) settle(wanted amount, contributors []*changeset) {
	var has amount
	for _, d := range c.target.content.(*sum).dots {
		if slices.Contains(contributors, c.all.byCommit[d.commit]) {
			has.add(d.delta)
		}
	}
	if has == wanted {
		return
	}
	for _, n := range wanted.minus(has).parts() {
		c.tx.add(c.tx.pathOf(c.path), commit.Op{Code: commit.OpAdd, Delta: n})
	}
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
		case strings.HasPrefix(mark, correctionMark) && c.own.isMigration() && !ok:
			value, ok = d.value, true
		}
	}
	return value, ok
}

// register makes a value of the migration yield to concurrent edits, as if they had followed it.
func (c *correction) register() {
	r, p := c.target.content.(*register), c.tx.pathOf(c.path)
	if !slices.ContainsFunc(r.dots, c.isOwn) {
		return
	}
	value, edited := c.edited(c.target)
	if !edited && c.moveOrigin() {
		return
	}
	switch {
	case edited && value != r.winner(c.doc.history):
		c.tx.add(p, commit.Op{Code: commit.OpSet, Data: []byte(value)})
	case !edited && c.all.removes(c.path, c.crosses):
		c.tx.clear(p)
	}
}

// moveOrigin handles a register that a conversion has moved into a map. If its old place has a value, it moves that
// too, and reports true.
func (c *correction) moveOrigin() bool {
	isNamed := c.own.isMigration() && !c.own.isConversion()
	if len(c.path) < 2 || isNamed {
		return false
	}
	origin := beside(c.path[:len(c.path)-1], commit.Register)
	if !c.own.on(origin).cleared {
		return false
	}
	value, ok := c.edited(c.doc.root.descend(origin))
	if ok {
		c.tx.clear(c.tx.pathOf(origin))
		c.tx.add(c.tx.pathOf(c.path), commit.Op{Code: commit.OpSet, Data: []byte(value)})
	}
	return ok
}

// remnant removes the concurrent edits of a counter or text that the migration has replaced by a register, which they
// would hide. Those of a counter are added to the register.
func (c *correction) remnant() {
	at := beside(c.path, commit.Register)
	value := c.doc.root.descend(at)
	isUncleared := func(edit *changeset) bool {
		return c.crosses(edit) && !c.all.removes(c.path, func(s *changeset) bool { return !s.void && c.saw(s.first(), edit) })
	}
	if !c.own.on(at).set || !value.isThere() || len(c.all.changing(c.path, isUncleared)) == 0 {
		return
	}
	v := value.content.view(c.doc.history)
	if counter, ok := c.target.content.(*sum); ok {
		if slices.ContainsFunc(counter.dots, func(d dot) bool { return c.markOf(d.commit) != "" }) {
			return // a conversion has written the whole sum
		}
		switch n := v.(type) {
		case int64:
			v = n + counter.total().int64()
		case float64:
			v = n + float64(counter.total().int64())
		}
	} else if slices.ContainsFunc(c.target.made, func(d dot) bool { return c.saw(d.commit, c.own) && c.markOf(d.commit) != "" }) {
		return // it has been converted back
	}
	c.tx.clear(c.tx.pathOf(c.path))
	c.tx.put(c.tx.pathOf(at), commit.OpSet, v)
}
