package pagefiles

import (
	"fmt"

	"github.com/p2pnode/p2pnode/crdt"
)

// pageSizeMax bounds the JSON of a page in bytes, like that of any edit. Only its rehearsal shows whether a smaller one fits.
const pageSizeMax = 2 * crdt.TransactionSizeMax

var errPageSize = fmt.Errorf("a page holds at most %d MiB; split it, or make its content an attachment", crdt.TransactionSizeMax>>20)

// A pageMeter is a writer that fails once it has got more JSON than a page can hold. The size of a file does not show
// that, since it depends on the program that wrote it. So indentation counts for nothing, and an escape as one byte.
type pageMeter struct {
	size  int
	place jsonPlace
}

type jsonPlace int

const (
	betweenStrings jsonPlace = iota
	inString
	afterBackslash
)

func (m *pageMeter) Write(p []byte) (int, error) {
	for _, b := range p {
		m.size += m.step(b)
	}
	if m.size > pageSizeMax {
		return 0, errPageSize
	}
	return len(p), nil
}

// step passes a byte, and returns how much it adds to the size.
func (m *pageMeter) step(b byte) int {
	switch {
	case m.place == afterBackslash && b == 'u':
		const hexDigits = 4 // that follow, and will each add one
		m.place = inString
		return -hexDigits
	case m.place == afterBackslash:
		m.place = inString
		return 0
	case m.place == inString && b == '\\':
		m.place = afterBackslash
	case m.place == inString && b == '"':
		m.place = betweenStrings
	case m.place == betweenStrings && b == '"':
		m.place = inString
	case m.place == betweenStrings && b <= ' ':
		return 0
	}
	return 1
}
