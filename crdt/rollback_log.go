package crdt

import (
	"slices"
)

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
	dots []dot
}

// spot is the location of some dots.
type spot struct {
	object  *object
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
		n += dotSize + len(l.dots[i].value)
	}
	return n
}

// after returns the losses of the commits from first on.
func (a *rollbackLog) after(first int) []loss {
	i, _ := slices.BinarySearchFunc(a.losses, first, func(l loss, first int) int { return l.by - first })
	return a.losses[i:]
}

// extensionObjectsMax is the number of objects in the commits that extendRollbackLog covers. Consecutive undos then
// read the history once for that many objects.
const extensionObjectsMax = 1 << 14

// extendRollbackLog extends the rollback log of a restored document back to commit first and some way beyond, unless
// the commits since then touch too many objects. It reads all commits, but applies only the operations on those
// objects.
func (d *Doc) extendRollbackLog(first int) error {
	h := d.history
	f := &rollback{doc: d, touched: new(writeSet), judge: h, version: h.graph.Heads(), from: d.source(nil), root: newRoot()}
	lost := rollbackLog{since: h.graph.Len()}
	for objects := 0; lost.since > 1 && objects < extensionObjectsMax; lost.since-- {
		_, ops, err := f.from.commit(h.ids[lost.since-1])
		if err != nil {
			return err
		}
		f.touched.add(ops)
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
		l.object = d.same(l.object) // or the copies would stay in memory
	}
	lost.absent = lost.since == since // else it is full, and cannot reach further back
	if lost.since < d.rollbackLog.since {
		d.rollbackLog = lost
	}
	d.rollbackLog.absent = lost.absent
	return nil
}

// same returns this replica's counterpart of another replica's object, or an empty stand-in if it is gone.
func (d *Doc) same(o *object) *object {
	if o.parent == nil {
		return d.root
	}
	parent := d.same(o.parent)
	if here := parent.child(o.name); here != nil {
		return here
	}
	return newObject(parent, o.name)
}
