package state

import "slices"

const (
	// rollbackLogMax is the approximate limit of a document's rollback log in bytes.
	rollbackLogMax = 1 << 20
	// lossSize and dotSize are the approximate sizes in bytes of a loss, and of each dot without its value.
	lossSize, dotSize = 72, 32
)

// rollbackLog keeps the dots that recent commits have removed from counters, registers, sets and maps, which store only
// their present state. A recent state can then be computed without replaying all commits. Texts and lists have logs of
// their own.
//
// Invariant: it has all dots that the commits from since on have removed.
type rollbackLog struct {
	since  int
	losses []loss // in the order of the removing commits
	size   int
	absent bool // the document was restored without it: see extendRollbackLog
}

// loss is the dots that a commit has removed from one spot.
type loss struct {
	spot
	by   int
	dots []Dot
}

// spot is the location of some dots.
type spot struct {
	object  *Object
	made    bool   // they are in object.made, and not in its content
	element string // of a set
}

func (a *rollbackLog) put(l loss) {
	if l.by < a.since {
		return // this commit has already overflowed the log
	}
	a.losses = append(a.losses, l)
	a.size += l.size()
	if a.size > rollbackLogMax {
		a.since = a.losses[len(a.losses)/2].by + 1
		a.losses = slices.Clone(a.after(a.since))
		a.size = 0
		for i := range a.losses {
			a.size += a.losses[i].size()
		}
	}
}

func (l *loss) size() int {
	n := lossSize + len(l.element)
	for i := range l.dots {
		n += dotSize + len(l.dots[i].Value)
	}
	return n
}

// after returns the losses of the commits from first on.
func (a *rollbackLog) after(first int) []loss {
	i, _ := slices.BinarySearchFunc(a.losses, first, func(l loss, first int) int { return l.by - first })
	return a.losses[i:]
}

// RollsBackTo returns the oldest commit from which a rollback needs no replay of the whole history.
func (st *State) RollsBackTo() int { return st.rollbackLog.since }

// ExtendLog precedes a Find that is likely to be repeated. If the state was restored without the rollback log that Find
// needs, it computes that log.
func (f *Rollback) ExtendLog() error {
	log := &f.state.rollbackLog
	if !log.absent || f.First >= log.since || f.Touched.OnlyOrdered() {
		return nil
	}
	return f.state.extendRollbackLog(f.from, f.First)
}

// extensionObjectsMax is the number of objects in the commits that extendRollbackLog covers. Consecutive undos then
// read the history once for that many objects.
const extensionObjectsMax = 1 << 14

// extendRollbackLog extends the rollback log of a restored document back to commit first and some way beyond, unless
// the commits since then touch too many objects. It reads all commits, but applies only the operations on those
// objects.
func (st *State) extendRollbackLog(from Commits, first int) error {
	h := st.history
	f := st.Rollback(from, h.Graph.Heads(), 0)
	f.Root = NewRoot()
	lost := rollbackLog{since: h.Graph.Len()}
	for objects := 0; lost.since > 1 && objects < extensionObjectsMax; lost.since-- {
		ops, err := f.from.Ops(lost.since - 1)
		if err != nil {
			return err
		}
		f.Touched.add(ops)
		objects += len(ops.Objects)
	}
	if lost.since > first {
		return nil
	}
	since := lost.since
	if err := f.replayAll(&lost); err != nil {
		return err
	}
	for i := range lost.losses {
		l := &lost.losses[i]
		l.object = st.same(l.object) // or the copies would stay in memory
	}
	lost.absent = lost.since == since // else it is full, and cannot reach further back
	if lost.since < st.rollbackLog.since {
		st.rollbackLog = lost
	}
	st.rollbackLog.absent = lost.absent
	return nil
}

// same returns this replica's counterpart of another replica's object, or an empty stand-in if it is gone.
func (st *State) same(o *Object) *Object {
	if o.Parent == nil {
		return st.Root
	}
	parent := st.same(o.Parent)
	if here := parent.Child(o.Name); here != nil {
		return here
	}
	return NewObject(parent, o.Name)
}
