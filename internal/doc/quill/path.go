package quill

import (
	"fmt"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// TextAt returns the text or string at a path as a text, or nil if there is no value.
func TextAt(root *docvalue.Node, path []string) (*docvalue.Node, error) {
	v, _ := root.Find(path...)
	if s, ok := v.Scalar().(string); ok {
		return v.WithText(s), nil
	}
	if v != nil && v.Type() != docvalue.Text {
		return nil, fmt.Errorf("text %s: %w: the value has type %s", docvalue.Describe(path), docvalue.ErrNotFound, v.Type())
	}
	return v, nil
}

// ApplyAt returns a root after a delta of the text at a path, and whether that text differs. A missing text is created.
func (e Editor) ApplyAt(root *docvalue.Node, path []string, delta Delta, tag docvalue.Tag) (_ *docvalue.Node, changed bool, _ error) {
	old, err := TextAt(root, path)
	if err != nil {
		return nil, false, err
	}
	text, err := e.Apply(old, delta)
	if err != nil {
		return nil, false, fmt.Errorf("edit %s: %w", docvalue.Describe(path), err)
	}
	draft, err := docvalue.Patch(root, []docvalue.Op{{Action: docvalue.Set, Path: path, Value: text}}, tag)
	return draft, !docvalue.Equal(old, text), err
}
