package crdt

import "slices"

const (
	// atticMax is about how many bytes of what was taken away are kept for a document.
	atticMax = 1 << 20
	// lossSize and dotSize are about what a loss takes, and each of its dots besides its value, in bytes.
	lossSize, dotSize = 72, 32
)

// attic keeps what the newest commits have taken away from counters, registers, sets and maps, which
// know only what is there. So what one of these was a while ago can be told without applying all
// commits again. Texts and lists need it not: they have a log.
//
// Invariant: it has all that the commits from since on have taken away.
type attic struct {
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

func (a *attic) put(l loss) {
	if l.by < a.since {
		return // others of this commit were too many
	}
	a.losses = append(a.losses, l)
	a.size += l.size()
	if a.size > atticMax {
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
func (a *attic) after(first int) []loss {
	i, _ := slices.BinarySearchFunc(a.losses, first, func(l loss, first int) int { return l.by - first })
	return a.losses[i:]
}

// remember fills the attic of a document that was restored from a snapshot, by applying all commits
// again, once.
func (d *Doc) remember() error {
	past := d.blank()
	if err := past.rebuild(d.history.ids, d.source(nil), nil); err != nil {
		return err
	}
	d.attic = past.attic
	for i := range d.attic.losses {
		l := &d.attic.losses[i]
		l.object = d.same(l.object) // or the other document would stay in memory
	}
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
