package docvalue_test

import (
	"errors"
	"testing"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// The empty string is both a valid key and the parent of the top level, so a search for ancestors must stop at it.
func TestMoveInAMapWithAnEmptyKey(t *testing.T) {
	m := docvalue.New(docvalue.Map).With("", docvalue.NewScalar(true)).With("a", docvalue.NewScalar(true))
	if _, err := m.Move("a", "", 0, 1); !errors.Is(err, docvalue.ErrNotFound) {
		t.Errorf("a move in a map returns %v, want %v", err, docvalue.ErrNotFound)
	}
}
