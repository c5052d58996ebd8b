package docvalue_test

import (
	"errors"
	"testing"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// The empty string is both a valid key and the parent of the top level, so a search for ancestors must stop at it.
func TestMoveInAMapWithAnEmptyKey(t *testing.T) {
	m := docvalue.New(docvalue.Map).With("", docvalue.NewScalar(true)).With("a", docvalue.NewScalar(true))
	if _, err := m.Move("a", "", 0, 1); !errors.Is(err, docvalue.ErrNotFound) {
		t.Errorf("a move in a map returns %v, want %v", err, docvalue.ErrNotFound)
	}
}

func TestCopyStaysATreeWhenAMoveFlattensIt(t *testing.T) {
	nested := func(of docvalue.Type) *docvalue.Node {
		n := must.Get(docvalue.New(of).Insert("parent", "", 0, nil, 1))
		return must.Get(n.Insert("child", "parent", 0, nil, 1))
	}
	list, tree := nested(docvalue.List), nested(docvalue.Tree)
	flat := must.Get(tree.Move("child", "", 1, 1))

	got := must.Get(docvalue.Patch(list, docvalue.Diff(list, tree), 1))
	got = must.Get(docvalue.Patch(got, docvalue.Diff(tree, flat), 1))
	if got.Type() != docvalue.Tree || got.Count("") != 2 {
		t.Errorf("the copy is a %s with %d items at the top, want a tree with 2", got.Type(), got.Count(""))
	}
}
