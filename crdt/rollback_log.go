package crdt

import (
	"slices"
)

const (
	// rollbackLogMax is about how many bytes of what was taken away are kept for a document.
	rollbackLogMax = 1 << 20
	// lossSize and dotSize are about what a loss takes, and each of its dots besides its value, in bytes.
	lossSize, dotSize = 72, 32
)

// rollbackLog keeps what the newest commits have taken away from counters, registers, sets and maps, which
// know only what is there. So what one of these was a while ago can be told without applying all
// commits again. Texts and lists need it not: they have a log.
//
// Invariant: it has all that the commits from since on have taken away.
type rollbackLog struct {
	since  int
	losses []loss // in the order of who took them away
	size   int
	absent bool // it was not kept when the document was put away: see remember
}

// loss is dots that a commit has taken away.
type loss struct {
	spot
	by   int
	dots []dot
}

// spot is where dots are.
type spot struct {
	object  *object
	made    bool   // they made the object, and are not of its content
	element string // of a set
}

func (a *rollbackLog) put(l loss) {
	if l.by < a.since {
		return // others of this commit were too many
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

// after is what commits from the first on have taken away.
func (a *rollbackLog) after(first int) []loss {
	i, _ := slices.BinarySearchFunc(a.losses, first, func(l loss, first int) int { return l.by - first })
	return a.losses[i:]
}

// rememberedMax is the number of objects in the commits that remember covers. Consecutive undos then read the history
// once for that many objects.
const rememberedMax = 1 << 14

// remember extends the rollback log of a restored document back to commit first and some way beyond, unless the commits since
// then are about too many objects. It reads all commits, but applies only the operations on those objects.
func (d *Doc) remember(first int) error {
	h := d.history
	f := &rollback{doc: d, touched: new(writeSet), judge: h, version: h.graph.Heads(), from: d.source(nil), root: newRoot()}
	lost := rollbackLog{since: h.graph.Len()}
	for objects := 0; lost.since > 1 && objects < rememberedMax; lost.since-- {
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
	if err := f.repeatAll(&lost); err != nil {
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

// same is the object here that is one of another replica, or one like it if it is gone.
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
