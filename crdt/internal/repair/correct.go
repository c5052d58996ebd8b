package repair

import (
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/receipt"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// A correction makes the edits that one object needs because of one marked changeset.
type correction struct {
	*ranking
	own    *changeset
	path   []Name
	target *Object // at path, or nil

	stretches []stretch // of a text or list, once they were needed
	isHelping bool      // another member is the steward, and runs an earlier release
	deferred  bool      // it waits for the next Run
}

// correct chooses the repair by the object's kind, and by what the changeset has done to it.
func (c *correction) correct() {
	e := c.own.on(c.path)
	kind := c.path[len(c.path)-1].Kind

	// A void changeset needs a revival at most, and so does one whose object is gone. A twin is merged again instead.
	if !c.own.mergesTwin() {
		c.repairAs(marker.Revival, c.revive)
	}
	if c.own.void || !c.target.isThere() {
		return
	}

	_, isRecord := receipt.TwinAt(c.path)
	switch {
	case c.own.mergesTwin() && (isRecord || e.adds()):
		c.repairAs(marker.Correction, c.correctMerge)
		c.helpWithdraw()
	case kind == commit.Register && e.set:
		c.repairAs(marker.Correction, c.register)
	case kind != commit.Counter && !c.target.ordered(): // a map, or a register that it has only cleared
	case e.cleared && !e.adds(): // it has removed a counter, text or list
		c.repairAs(marker.Correction, c.remnant)
	case !c.own.isMigration(): // it is a repair itself
		c.repairAs(marker.Correction, c.orphan)
	case c.own.isConversion() && c.winner() == nil && !c.withdrawn(c.own): // a conversion that stands
		c.repairAs(marker.Carry, c.carry)
	case kind == commit.Counter:
		c.repairAs(marker.Correction, c.counter)
	case c.own.endsLine() && c.hasUndoneEnd(): // see UndoneLineEnds
	default:
		c.repairAs(marker.Correction, c.sequence)
	}
}

// repairAs calls repair if this replica is the steward, and gives its edits a marker. Repairs read the state before all
// edits, so an object that has been edited already waits for the next Run.
func (c *correction) repairAs(prefix string, repair func()) {
	if c.steward() == c.Author {
		c.repair(prefix, repair)
	}
}

func (c *correction) repair(prefix string, repair func()) {
	ready := c.Begin(c.path, c.markerFor(prefix, c.own))
	if !ready {
		c.deferred = true
		return
	}
	repair()
}

// steward returns the one member that corrects the object, since two corrections would add up. It is the changeset's
// author or, once that may not write, the writer with the best concurrent or dependent edit, or else the least writer.
func (c *correction) steward() commit.Author {
	if author := c.AuthorOf(c.own.first()); c.mayCorrect(author) {
		return author
	}

	involved := c.all.changing(c.path, func(s *changeset) bool {
		return c.mayCorrect(c.AuthorOf(s.first())) && (c.concurrent(s, c.own) || c.buildsOnVoid(s, c.own))
	})
	if best := c.best(involved); best != nil {
		return c.AuthorOf(best.first())
	}
	return c.leastWriter()
}

func (d *Doc) leastWriter() commit.Author {
	return slices.MinFunc(d.Writers, func(a, b commit.Author) int { return slices.Compare(a[:], b[:]) })
}

// markerFor returns the marker of a repair of s. The prefix says which repair it is.
func (d *Doc) markerFor(prefix string, s *changeset) string {
	return prefix + ":" + d.IDs[s.first()].String()
}

// repairs returns the valid corrections, carries or revivals of a changeset that have changed the object.
func (c *correction) repairs(prefix string, of *changeset) []*changeset {
	wanted := c.markerFor(prefix, of)
	return c.all.changing(c.path, func(s *changeset) bool { return !s.void && s.marker == wanted })
}

// withdrawn reports whether a correction has taken back a migration's additions to the object.
func (c *correction) withdrawn(m *changeset) bool { return len(c.repairs(marker.Correction, m)) > 0 }

// saw reports whether commit n follows a changeset. One that was void for n and has its effect by now, as after a repeat,
// counts as concurrent.
func (d *Doc) saw(n int, s *changeset) bool {
	return d.Graph.Contains([]int{n}, s.first()) && (s.void || !d.IsVoid([]int{n}, s.first()))
}

func (d *Doc) concurrent(a, b *changeset) bool {
	return !d.saw(a.first(), b) && !d.saw(b.first(), a)
}

// crosses reports whether a changeset has valid ordinary edits that are concurrent with the corrected one.
func (c *correction) crosses(s *changeset) bool {
	return s.marker == "" && !s.void && c.concurrent(s, c.own)
}

// repeats reports whether a changeset is another run of the migration that has added to the object. Release 0.3.0
// converts a value without a marker.
func (c *correction) repeats(s *changeset) bool {
	switch e := s.on(c.path); {
	case s == c.own || !e.adds():
		return false
	case c.own.isConversion():
		return s.isConversion() || (s.marker == "" && s.replacesRegister(c.path))
	default:
		return s.marker == c.own.marker && (e.added != state.Sum{} || len(e.inserted) > 0)
	}
}

// rivals returns the valid concurrent runs of the migration.
func (c *correction) rivals() []*changeset {
	return c.all.changing(c.path, func(s *changeset) bool { return !s.void && c.repeats(s) && c.concurrent(s, c.own) })
}

// best returns the changeset that would win as a register's value, or nil for none. One without a marker beats all that
// have one, because no member withdraws it.
func (d *Doc) best(list []*changeset) (best *changeset) {
	for _, s := range list {
		switch {
		case best == nil, s.marker == "" && best.marker != "":
			best = s
		case s.marker != "" && best.marker == "":
		case d.Beats(s.first(), best.first()):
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

func (c *correction) isOwn(d Dot) bool { return c.own.has(d.Commit) }

// counter takes back the migration's amount if a rival wins.
func (c *correction) counter() {
	corrections := c.repairs(marker.Correction, c.own)
	loses := len(corrections) > 0 || c.winner() != nil
	if loses && slices.ContainsFunc(c.target.Dots, c.isOwn) {
		c.settle(state.Sum{}, slices.Concat(corrections, c.repairs(marker.Carry, c.own), []*changeset{c.own}))
	}
}

// settle adds to the counter, so that these changesets and the addition contribute the wanted amount.
func (c *correction) settle(wanted state.Sum, contributors []*changeset) {
	var has state.Sum
	for _, d := range c.target.Dots {
		if slices.Contains(contributors, c.all.byCommit[d.Commit]) {
			has.Add(d.Delta)
		}
	}
	if has == wanted {
		return
	}
	for _, n := range wanted.Minus(has).Parts() {
		c.Add(c.path, commit.Op{Code: commit.OpAdd, Delta: n})
	}
}

// edited returns the best value of a register, which may be nil, that stems from an ordinary edit. Another member's
// correction holds such a value too, but one correction does not yield to another.
func (c *correction) edited(o *Object) (value string, ok bool) {
	if o == nil {
		return "", false
	}
	for _, d := range o.Dots {
		switch m := c.MarkOf(d.Commit); {
		case m == "":
			return d.Value, true
		case strings.HasPrefix(m, marker.Correction) && c.own.isMigration() && !ok:
			value = d.Value
			ok = true
		}
	}
	return value, ok
}

// register makes a value of the migration yield to concurrent edits, as if they had followed it.
func (c *correction) register() {
	if !slices.ContainsFunc(c.target.Dots, c.isOwn) {
		return
	}

	value, edited := c.edited(c.target)
	if !edited && c.moveOrigin() {
		return
	}

	switch {
	case edited && value != c.target.winner():
		c.Add(c.path, commit.Op{Code: commit.OpSet, Data: []byte(value)})
	case !edited && c.all.removes(c.path, c.isUnanswered):
		c.clear(c.path)
	}
}

// isUnanswered reports whether a removal crosses the migration, and no other run or repair has set the register after it.
func (c *correction) isUnanswered(removal *changeset) bool {
	answers := func(run *changeset) bool { return !run.void && run.on(c.path).set && c.saw(run.first(), removal) }
	isLater := func(d Dot) bool { return c.saw(d.Commit, removal) }
	return c.crosses(removal) && !slices.ContainsFunc(c.all.runs[c.own.marker], answers) && !slices.ContainsFunc(c.target.Dots, isLater)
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

	value, ok := c.edited(c.Object(origin))
	if ok {
		c.clear(origin)
		c.Add(c.path, commit.Op{Code: commit.OpSet, Data: []byte(value)})
	}
	return ok
}

// remnant removes the concurrent edits of a counter or text that the migration has replaced by a register, which they
// would hide. Those of a counter are added to the register.
func (c *correction) remnant() {
	at := beside(c.path, commit.Register)
	value := c.Object(at)
	isUncleared := func(edit *changeset) bool {
		return c.crosses(edit) && !c.all.removes(c.path, func(s *changeset) bool { return !s.void && c.saw(s.first(), edit) })
	}
	if !c.own.on(at).set || !value.hasValue() || len(c.all.changing(c.path, isUncleared)) == 0 {
		return
	}

	// Clearing a counter must not lose the concurrent additions, which are all that is left in it.
	v := commit.Value([]byte(value.winner()))
	if c.target.Kind == commit.Counter {
		if slices.ContainsFunc(c.target.Dots, func(d Dot) bool { return c.MarkOf(d.Commit) != "" }) {
			return // a conversion has written the whole sum
		}
		switch n := v.(type) {
		case int64:
			v = n + c.target.total().Int64()
		case float64:
			v = n + float64(c.target.total().Int64())
		}
	} else if slices.ContainsFunc(c.target.Made, func(d Dot) bool { return c.saw(d.Commit, c.own) && c.MarkOf(d.Commit) != "" }) {
		return // it has been converted back
	}

	c.clear(c.path)
	data, _ := commit.AppendValue(nil, v) // it has the type of a stored value
	c.Add(at, commit.Op{Code: commit.OpSet, Data: data})
}

// orphan clears a counter or text of which a concurrent removal has left only repairs. They would bring the key back,
// or hide the register that has replaced it.
func (c *correction) orphan() {
	if len(c.target.Made) > 0 || !c.all.removes(c.path, c.crosses) {
		return
	}

	isEdit := func(n int) bool { return !marker.IsRepair(c.MarkOf(n)) }
	var hasEdits bool
	if c.target.Kind == commit.Counter {
		hasEdits = slices.ContainsFunc(c.target.Dots, func(d Dot) bool { return isEdit(d.Commit) })
	} else {
		hasEdits = len(c.passages(isEdit)) > 0
	}
	if !hasEdits {
		c.clear(c.path)
	}
}
