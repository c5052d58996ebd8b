package sequence_test

import (
	"cmp"
	"slices"
)

// letter is a character in the tree by which FugueMax is defined, as leaf is, with who knows of
// it: no version has to be computed, so texts can be long.
type letter struct {
	char          rune
	by            name
	parent        *letter // nil of a root
	onRight       bool    // of its parent
	depth         int
	right         *letter // right origin; nil at the end
	lefts, rights []*letter
	known, gone   uint8 // a bit of each author who knows of it, and who knows that it is deleted
}

// crowd is authors who write one text, each on a page of their own, and read those of others now
// and then.
type crowd struct {
	roots []*letter
	pages []page
}

// page is all letters that an author knows of.
type page struct {
	lines []line // none is empty
	shown int
}

// line is some letters that follow one another.
type line struct {
	letters []*letter
	gone    []bool
	shown   int
}

const lineMax = 512

// find is the place of the letter that is to be read at pos.
func (p *page) find(pos int) (i, at int) {
	for ; p.lines[i].shown <= pos; i++ {
		pos -= p.lines[i].shown
	}
	for ; pos > 0 || p.lines[i].gone[at]; at++ {
		if !p.lines[i].gone[at] {
			pos--
		}
	}
	return i, at
}

// put puts a letter at a place.
func (p *page) put(i, at int, x *letter, gone bool) {
	if len(p.lines) == 0 {
		p.lines = []line{{}}
	}
	l := &p.lines[i]
	l.letters, l.gone = slices.Insert(l.letters, at, x), slices.Insert(l.gone, at, gone)
	if !gone {
		l.shown++
		p.shown++
	}
	if len(l.letters) > lineMax {
		half := line{letters: slices.Clone(l.letters[lineMax/2:]), gone: slices.Clone(l.gone[lineMax/2:])}
		for _, gone := range half.gone {
			if !gone {
				half.shown++
			}
		}
		l.letters, l.gone, l.shown = l.letters[:lineMax/2], l.gone[:lineMax/2], l.shown-half.shown
		p.lines = slices.Insert(p.lines, i+1, half)
	}
}

// insert lets an author put a letter before what is at pos.
func (c *crowd) insert(who, pos int, char rune, by name) {
	p, bit := &c.pages[who], uint8(1)<<who
	x := &letter{char: char, by: by, known: bit, onRight: true}
	siblings, i, at := &c.roots, 0, 0
	if pos > 0 {
		i, at = p.find(pos - 1)
		x.parent = p.lines[i].letters[at]
		siblings = &x.parent.rights
		at++
	}
	if len(p.lines) == 0 {
	} else if at < len(p.lines[i].letters) {
		x.right = p.lines[i].letters[at]
	} else if i+1 < len(p.lines) {
		x.right = p.lines[i+1].letters[0]
	}
	if slices.ContainsFunc(*siblings, func(s *letter) bool { return s.known&bit != 0 }) {
		x.parent, x.onRight, siblings = x.right, false, &x.right.lefts
	}
	if x.parent != nil {
		x.depth = x.parent.depth + 1
	}
	place, _ := slices.BinarySearchFunc(*siblings, x, compareSiblings)
	*siblings = slices.Insert(*siblings, place, x)
	p.put(i, at, x, false)
}

// compareSiblings orders letters that hang on the same side of the same one.
func compareSiblings(a, b *letter) int {
	if a.onRight && a.right != b.right {
		// The one with the farther right origin comes first.
		if a.right == nil || b.right != nil && b.right.precedes(a.right) {
			return -1
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.by.agent, b.by.agent), a.by.seq-b.by.seq)
}

// precedes tells whether a comes before b, which is another one.
func (a *letter) precedes(b *letter) bool {
	var below *letter // what of the deeper one's ancestors, or itself, hangs on the other
	for ; a.depth > b.depth; a = a.parent {
		below = a
	}
	if a == b {
		return !below.onRight
	}
	for ; b.depth > a.depth; b = b.parent {
		below = b
	}
	if a == b {
		return below.onRight
	}
	for a.parent != b.parent {
		a, b = a.parent, b.parent
	}
	if a.onRight != b.onRight {
		return b.onRight
	}
	return compareSiblings(a, b) < 0
}

// delete lets an author delete n letters from pos on.
func (c *crowd) delete(who, pos, n int) {
	p := &c.pages[who]
	for range n {
		i, at := p.find(pos)
		l := &p.lines[i]
		l.gone[at] = true
		l.letters[at].gone |= 1 << who
		l.shown--
		p.shown--
	}
}

// read lets an author read another's page, and know what that one knows.
func (c *crowd) read(who, other int) {
	var p page
	l := line{}
	turn := func() {
		if len(l.letters) > 0 {
			p.lines = append(p.lines, l)
			p.shown += l.shown
		}
		l = line{make([]*letter, 0, lineMax+1), make([]bool, 0, lineMax+1), 0}
	}
	turn()
	for x := range c.all {
		x.known |= x.known >> other & 1 << who
		x.gone |= x.gone >> other & 1 << who
		if x.known>>who&1 == 0 {
			continue
		}
		gone := x.gone>>who&1 != 0
		l.letters, l.gone = append(l.letters, x), append(l.gone, gone)
		if !gone {
			l.shown++
		}
		if len(l.letters) == lineMax/2 {
			turn()
		}
	}
	turn()
	c.pages[who] = p
}

// all are the letters in order.
func (c *crowd) all(yield func(*letter) bool) {
	var visit func(list []*letter) bool
	visit = func(list []*letter) bool {
		for _, x := range list {
			if !visit(x.lefts) || !yield(x) || !visit(x.rights) {
				return false
			}
		}
		return true
	}
	visit(c.roots)
}

// text is what an author has on the page.
func (c *crowd) text(who int) string {
	var text []rune
	for _, l := range c.pages[who].lines {
		for i, x := range l.letters {
			if !l.gone[i] {
				text = append(text, x.char)
			}
		}
	}
	return string(text)
}
