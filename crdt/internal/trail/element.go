package trail

// Element returns the number of elements at the horizon that precede one of a version, and whether that one is deleted.
// Unlike Locate it does not follow an undo's copies. An element beyond the version's end is the end at the horizon.
func (l *Locator) Element(version []int, element int) (pos int, deleted bool) {
	l.moveTo(version)
	if element >= l.length {
		return l.starts[len(l.runs)], false
	}
	i, offset := l.find(element)
	if !l.runs[i].Survives() {
		return l.starts[i], true
	}
	return l.starts[i] + offset, false
}
