package sequence

import "slices"

// pageSize is how many elements change their item by one write, so that a long item can be split often.
const pageSize = 1 << 10

// owners maps elements to the items that hold them.
type owners struct {
	each  []int32 // by element; stale in a page that one item holds
	pages []int32 // by page: the item that holds all of it, or none
}

// of returns the item of an element, or none.
func (o *owners) of(e int32) int32 {
	if int(e) >= len(o.each) {
		return none
	}
	if whole := o.pages[e/pageSize]; whole != none {
		return whole
	}
	return o.each[e]
}

// set gives n elements to an item.
func (o *owners) set(first, n, item int32) {
	end := first + n
	o.grow(int(end))
	for first < end {
		page := first / pageSize
		count := min(pageSize-first%pageSize, end-first)
		if count == pageSize {
			o.pages[page] = item
		} else {
			o.expand(page)
			fill(o.each[first:first+count], item)
		}
		first += count
	}
}

func (o *owners) grow(size int) {
	if old := len(o.each); old < size {
		o.each = slices.Grow(o.each, size-old)[:size]
		fill(o.each[old:], none)
	}
	for len(o.pages)*pageSize < size {
		o.pages = append(o.pages, none)
	}
}

// expand notes a page's item for each of its elements.
func (o *owners) expand(page int32) {
	if whole := o.pages[page]; whole != none {
		fill(o.each[page*pageSize:][:pageSize], whole)
		o.pages[page] = none
	}
}

func fill(elements []int32, item int32) {
	for i := range elements {
		elements[i] = item
	}
}
