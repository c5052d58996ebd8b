package repair

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/marker"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Of two runs that have written the same, every release withdraws the one that loses as a register's value would. An
// update leaves that rule alone, so one run survives whichever releases meet. It adds the difference between that
// run's result and the result of the run with the newer content.
//
// Only the stewards of ranked runs write updates, also for the runs of earlier releases. A write that may be repeated
// falls to each of them. An addition or insertion falls to one, and the others take theirs back.

// An update makes the edits that the steward of one ranked run owes.
type update struct {
	*ranking
	own  *changeset
	runs []*changeset // the valid ones that are concurrent with own, and own

	parents  map[string]bool         // see hasAdoptedChildren
	sorted   map[*changeset][]string // the keys of each reading
	restored map[string]bool         // the texts and lists that restoreElements has handled, by PathKey
	deferred bool                    // an object waits for the next Run
}

// newUpdate returns nil unless the run has rivals, and falls to this replica.
func (r *ranking) newUpdate(own *changeset) *update {
	steward := r.AuthorOf(own.first())
	if !r.mayCorrect(steward) {
		steward = r.leastWriter()
	}
	if !own.isRanked || own.void || own.endsLine() || steward != r.Author || len(r.all.runs[own.marker]) < 2 {
		return nil
	}

	return &update{
		ranking:  r,
		own:      own,
		runs:     r.all.runsBeside(r.Doc, own),
		sorted:   make(map[*changeset][]string),
		restored: make(map[string]bool),
	}
}

// on returns the correction of one object for a run.
func (u *update) on(run *changeset, path []Name) *correction {
	return &correction{ranking: u.ranking, own: run, path: path, target: u.Object(path)}
}

// run updates each object that any of the runs has changed.
func (u *update) run() {
	seen := make(map[string]bool)
	var items, registers, sequences [][]Name

	// Counters, and the withdrawals that earlier releases leave undone, are handled at once. The other objects are
	// collected for the steps below, each once.
	for _, run := range u.runs {
		for _, e := range run.effects {
			kind := e.path[len(e.path)-1].Kind
			isSequence := kind == commit.Text || kind == commit.List
			if isSequence && !run.isRanked {
				u.complete(run, e.path)
			}
			if seen[state.PathKey(e.path)] {
				continue
			}
			seen[state.PathKey(e.path)] = true

			switch {
			case isLiveKey(e.path) && e.set:
				items = append(items, e.path[:len(e.path)-1])
			case kind == commit.Register && e.set:
				registers = append(registers, e.path)
			case kind == commit.Counter && e.counted:
				u.counter(e.path)
			case isSequence:
				sequences = append(sequences, e.path)
			}
		}
	}

	for _, path := range registers { // after the texts, whose withdrawal moves marks
		u.register(path)
	}
	u.items(items)
	u.removals()
	for _, path := range sequences {
		u.reinstate(path)
	}
}

// complete finishes the withdrawal of a run whose author has an earlier release, which does only a part of it.
func (u *update) complete(run *changeset, path []Name) {
	c := u.on(run, path)
	if !c.target.isThere() {
		return
	}

	// That release merges an equal copy itself, and would take deletions in it for a user's.
	if winner := c.winner(); winner != nil && !c.withdrawn(run) && run.on(path).text() == winner.on(path).text() {
		return
	}

	c.isHelping = true
	c.repair(marker.Correction, c.sequence)
	u.deferred = u.deferred || c.deferred
}

// write adds an edit that does not depend on the other edits of its object.
func (u *update) write(prefix string, path []Name, op commit.Op) {
	u.Begin(path, u.markerFor(prefix, u.own))
	u.Add(path, op)
}

// isUpdated reports whether an update for any of the runs has changed an object.
func (u *update) isUpdated(path []Name) bool {
	return len(u.all.changing(path, u.isUpdate)) > 0
}

func (u *update) isUpdate(s *changeset) bool {
	return !s.void && slices.ContainsFunc(u.runs, func(run *changeset) bool { return s.marker == u.markerFor(updatePrefix, run) })
}

// isEdit reports whether a changeset has valid edits of a user.
func isEdit(s *changeset) bool { return s.marker == "" && !s.void }

// current returns the runs whose outcome for an object stands, and the others. outcome identifies that of a run. Runs with
// one outcome stand or fall together, so a rival must be newer than all of them.
func (u *update) current(runs []*changeset, path []Name, outcome func(*changeset) any) (current, outdated []*changeset) {
	for _, run := range runs {
		isOutdatedBy := func(rival *changeset) bool {
			for _, like := range runs {
				if outcome(like) == outcome(run) && !u.isNewer(rival, like, path, rival.on(path).words(), like.on(path).words()) {
					return false
				}
			}
			return true
		}
		if slices.ContainsFunc(runs, func(rival *changeset) bool { return outcome(rival) != outcome(run) && isOutdatedBy(rival) }) {
			outdated = append(outdated, run)
		} else {
			current = append(current, run)
		}
	}
	if len(current) == 0 { // the evidence goes round in a circle
		return runs, nil
	}
	return current, outdated
}

// actor returns the run whose steward makes an edit that must count once. An outdated run comes first: its device has
// just come online, while the other may be away.
func (u *update) actor(outdated []*changeset) *changeset {
	isRanked := func(s *changeset) bool { return s.isRanked }
	if run := u.best(where(outdated, isRanked)); run != nil {
		return run
	}
	return u.best(where(u.runs, isRanked))
}

// register gives a register the value that the current runs have left in it, unless a user has edited it.
func (u *update) register(path []Name) {
	runs := u.all.writersOf(u.runs, path)
	current, outdated := u.current(runs, path, func(s *changeset) any { return s.on(path).value })
	if len(outdated) == 0 && !u.isUpdated(path) {
		return
	}

	// The leader is the best current run, preferably one that has set the register.
	leader := u.best(where(current, func(s *changeset) bool { return s.on(path).set }))
	if leader == nil {
		leader = u.best(current)
	}
	c := u.on(leader, path)
	_, edited := c.edited(c.target)
	isLater := func(s *changeset) bool { return isEdit(s) && !u.saw(leader.first(), s) }
	if edited || u.all.removes(path, isLater) {
		return
	}

	// If the leader has neither set nor removed the register, the value that it has read stands.
	wanted := leader.on(path).value
	if wanted == "" && !leader.removes(path) {
		wanted = u.reading(leader)[state.PathKey(path)].Data
	}
	u.setRegister(updatePrefix, path, wanted)
}

// setRegister gives a register a value, or none for "", unless it has that.
func (u *update) setRegister(prefix string, path []Name, value string) {
	o := u.Object(path)
	switch {
	case value == "" && o.hasValue():
		u.write(prefix, path, commit.Op{Code: commit.OpClear})
	case value != "" && (!o.hasValue() || o.winner() != value):
		u.write(prefix, path, commit.Op{Code: commit.OpSet, Data: []byte(value)})
	}
}

// counter makes a counter show the current run's amount. Corrections leave that of the run with the best rank, so one
// steward adds the difference, and any other takes back what it has added.
func (u *update) counter(path []Name) {
	adds := func(s *changeset) bool { return s.on(path).added != state.Sum{} }
	runs := u.all.writersOf(u.runs, path)
	standing := u.best(where(runs, adds))
	c := u.on(u.own, path)
	if standing == nil || !c.target.isThere() || !slices.ContainsFunc(c.target.Dots, func(d Dot) bool { return standing.has(d.Commit) }) {
		return // nothing was added, or a user has removed it
	}

	var wanted state.Sum
	current, outdated := u.current(runs, path, func(s *changeset) any { return s.on(path).added })
	if u.actor(outdated) == u.own {
		if leader := u.best(where(current, adds)); leader != nil {
			wanted = leader.on(path).added
		}
		wanted = wanted.Minus(standing.on(path).added)
	}
	u.settle(updatePrefix, path, wanted)
}

// settle makes the steward's repairs with one marker contribute an amount to a counter.
func (u *update) settle(prefix string, path []Name, wanted state.Sum) {
	c := u.on(u.own, path)
	if c.target == nil {
		c.target = &Object{Kind: commit.Counter}
	}
	u.Begin(path, u.markerFor(prefix, u.own))
	c.settle(wanted, c.repairs(prefix, u.own))
}

func where[T any](list []T, wanted func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return !wanted(v) })
}
