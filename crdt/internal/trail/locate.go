package trail

import "math/bits"

// A Locator maps positions of one text or list to the horizon. Each call costs as much as the edits between its
// version and that of the previous call, so many cursors should come in the order of their versions.
type Locator struct {
	nodes  []Node
	runs   []Run
	starts []int   // see startsOf
	edited [][]int // the runs that each node affects

	version []int
	support []int // of each node: how many heads and children keep it in the version
	shown   []int // of each run: its length in the version
	sums    []int // a Fenwick tree over shown
	length  int   // the sum of shown
}

// Locator returns a Locator for a path. A path that the trail lacks was empty at the horizon.
func (t *Trail) Locator(path string) *Locator {
	runs := t.Sequences[path]
	l := &Locator{
		nodes:   t.Nodes,
		runs:    runs,
		starts:  startsOf(runs),
		edited:  make([][]int, len(t.Nodes)),
		support: make([]int, len(t.Nodes)),
		shown:   make([]int, len(runs)),
		sums:    make([]int, len(runs)+1),
	}
	for i, r := range runs {
		for _, e := range append([]Edit{r.Insert}, r.Deletes...) {
			for _, node := range []int{e.By, e.Voided, e.Restored} {
				if node != None {
					l.edited[node] = append(l.edited[node], i)
				}
			}
		}
	}
	return l
}

// Locate returns the cursor at the horizon that moves like one in a version. left means that a cursor sticks to the
// preceding element. Insertions go before the deleted elements of their gap, so a cursor whose element is deleted
// sticks to the next one from then on.
func (l *Locator) Locate(version []int, pos int, left bool) (newPos int, newLeft bool) {
	if left && pos <= 0 {
		return 0, true
	}
	l.moveTo(version)
	element := min(max(pos, 0), l.length)
	if left {
		element--
	}
	if element < 0 || element == l.length {
		return l.starts[len(l.runs)], false
	}
	i, offset := l.find(element)
	at := l.runs[i].follow(l.starts[i], offset)
	switch {
	case at == None:
		return l.starts[i], false
	case left:
		return at + 1, true
	}
	return at, false
}

func (l *Locator) has(node int) bool { return l.support[node] > 0 }

func (l *Locator) moveTo(version []int) {
	stale := make(map[int]bool)
	l.addSupport(version, 1, stale)
	l.addSupport(l.version, -1, stale)
	l.version = version
	for i := range stale {
		n := 0
		if l.runs[i].showsIn(l.has) {
			n = l.runs[i].N
		}
		l.resize(i, n-l.shown[i])
	}
}

// addSupport adds or removes heads, and notes the runs of the nodes that enter or leave the version.
func (l *Locator) addSupport(heads []int, by int, stale map[int]bool) {
	stack := append([]int(nil), heads...)
	for len(stack) > 0 {
		node := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		had := l.has(node)
		l.support[node] += by
		if l.has(node) == had {
			continue
		}
		stack = append(stack, l.nodes[node].Parents...)
		for _, i := range l.edited[node] {
			stale[i] = true
		}
	}
}

func (l *Locator) resize(run, by int) {
	l.shown[run] += by
	l.length += by
	for i := run + 1; i < len(l.sums); i += i & -i {
		l.sums[i] += by
	}
}

// find returns the run that holds an element of the version, and the element's offset in it.
func (l *Locator) find(element int) (run, offset int) {
	for step := 1 << bits.Len(uint(len(l.runs))); step > 0; step /= 2 {
		if next := run + step; next < len(l.sums) && l.sums[next] <= element {
			run = next
			element -= l.sums[next]
		}
	}
	return run, element
}
