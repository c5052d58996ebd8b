package docvalue

import (
	"cmp"
	"fmt"
	"strings"
)

// assign is the action that sets a value in the plain form. Only a [Script] has it.
const assign Action = "assign"

// atEnd is the index of an operation that names none.
const atEnd = -1

// JSON returns the operation for [json.Marshal], with its positions in one unit. [Decoder.Script] reads it.
func (op Op) JSON(u Unit) any {
	out := struct {
		Action Action   `json:"action"`
		Path   []string `json:"path"`
		Pos    *int     `json:"pos,omitempty"`
		Len    *int     `json:"len,omitempty"`
		Text   string   `json:"text,omitempty"`
		Values []any    `json:"values,omitempty"`
		Parent string   `json:"parent,omitempty"`
		Index  *int     `json:"index,omitempty"`
		Delta  any      `json:"delta,omitempty"`
		Value  *any     `json:"value,omitempty"`
	}{Action: op.Action, Path: append([]string{}, op.Path...), Text: op.Text, Values: eachScalar(op.Values, scalarJSON), Parent: op.Parent}
	switch op.Action {
	case Splice:
		out.Pos, out.Len = new(op.Pos.In(u)), new(op.Len.In(u))
	case Add:
		out.Delta = integerJSON(op.Delta)
	case Insert, Move:
		out.Index = &op.Index
	}
	if op.Value != nil {
		out.Value = new(op.Value.JSON())
	}
	return out
}

// Script is a list of operations from JSON. They may leave the ID and the index of an item open.
type Script struct {
	decoder Decoder
	steps   []step
}

type step struct {
	Op
	plain Untyped // the value of assign
}

// Script reads a JSON array of operations.
func (d Decoder) Script(data []byte) (Script, error) {
	v, err := parseJSON(data)
	if err != nil {
		return Script{}, err
	}
	list, ok := v.([]any)
	if !ok {
		return Script{}, fmt.Errorf("%w: the operations must be a JSON array", ErrValue)
	}
	s := Script{decoder: Decoder{Tag: d.Tag}, steps: make([]step, len(list))}
	for i, v := range list {
		if s.steps[i], err = d.step(fieldsOf(v)); err != nil {
			return Script{}, fmt.Errorf("operation %d: %w", i, err)
		}
	}
	return s, nil
}

// step reads one operation. f collects the errors of its fields, and reports those that the action does not take.
func (d Decoder) step(f *fields) (s step, err error) {
	s.Action = Action(f.text("action"))
	s.Path = f.path()
	s.Unit = d.Unit

	switch s.Action {
	case Delete:
	case assign:
		s.plain = Untyped{f.required("value")}
	case Set:
		s.Value, err = d.node(f.required("value"))
	case Add:
		var ok bool
		s.Delta, ok = integerOf(f.required("delta"))
		if !ok {
			f.fail("delta", "must be an integer of 64 bits")
		}
	case Splice:
		err = d.splice(&s.Op, f)
	case Insert, Move:
		s.Parent, s.Index = f.text("parent"), f.count("index", atEnd)
		if last := len(s.Path) - 1; last < 0 {
			f.fail("path", `must end with the item's ID, or with "" for a new one`)
		} else if s.Action == Insert {
			s.Path[last] = cmp.Or(s.Path[last], NewID())
			s.Value, err = d.node(f.required("value"))
		}
	default:
		f.fail("action", "must be set, assign, delete, splice, add, insert or move")
	}
	return s, cmp.Or(f.err, err, f.end())
}

func (d Decoder) splice(op *Op, f *fields) (err error) {
	pos, n := f.count("pos", -1), f.count("len", 0)
	if pos < 0 {
		f.fail("pos", "is missing")
	}
	op.Pos = Offset{pos, pos, pos}
	op.Len = Offset{n, n, n}
	op.Text = f.text("text")

	switch v, _ := f.take("values"); v := v.(type) {
	case nil:
	case []any:
		op.Values, err = d.scalars(v)
	default:
		f.fail("values", "must be an array")
	}
	return err
}

// path reads an array of keys, or a JSON Pointer in which "/" is the root too.
func (f *fields) path() (path []string) {
	const rule = `must be an array of strings, or a JSON Pointer such as "/title"`
	switch v := f.required("path").(type) {
	case []any:
		for _, element := range v {
			key, ok := element.(string)
			path = append(path, key)
			if !ok {
				f.fail("path", rule)
			}
		}
	case string:
		if v == "" || v == "/" {
			return nil
		}
		if v[0] != '/' {
			f.fail("path", rule)
		}
		for key := range strings.SplitSeq(v[1:], "/") {
			path = append(path, strings.ReplaceAll(strings.ReplaceAll(key, "~1", "/"), "~0", "~"))
		}
	default:
		f.fail("path", rule)
	}
	return path
}

// IDs returns the ID of the item of each insertion.
func (s Script) IDs() (ids []string) {
	for _, step := range s.steps {
		if step.Action == Insert {
			ids = append(ids, step.Path[len(step.Path)-1])
		}
	}
	return ids
}

// Replaced applies the function [Replaced] to the path of each set or assign, given the roots before and after the
// script. It returns the first result other than "".
func (s Script) Replaced(before, after *Node) (what string) {
	for _, step := range s.steps {
		if what == "" && (step.Action == Set || step.Action == assign) {
			old, _ := before.Find(step.Path...)
			v, _ := after.Find(step.Path...)
			what = Replaced(old, v)
		}
	}
	return what
}

// Replaced returns "map" or "list" if v is a string or text in place of one, and otherwise "". The usual cause is
// malformed JSON.
func Replaced(old, v *Node) string {
	if _, isString := v.Scalar().(string); isString || v.Type() == Text {
		switch old.Type() {
		case Object, Map:
			return "map"
		case Array, List, Tree:
			return "list"
		}
	}
	return ""
}

// Apply returns a root after the operations. It may be called more than once.
func (s Script) Apply(root *Node) (*Node, error) {
	for i, step := range s.steps {
		op, err := s.complete(step, root)
		if err == nil {
			root, err = Patch(root, []Op{op}, s.decoder.Tag)
		}
		if err == nil {
			err = root.Err()
		}
		if err != nil {
			return nil, fmt.Errorf("operation %d: %w", i, err)
		}
	}
	return root, nil
}

// complete fills in the parts of a step that depend on the document: the types of an assigned value, or an open index.
func (s Script) complete(step step, root *Node) (op Op, err error) {
	if step.Value != nil {
		old, _ := root.Find(step.Path...)
		if err := checkMimics(old, step.Value); err != nil {
			return op, fmt.Errorf("%s %s: %w", step.Action, Describe(step.Path), err)
		}
	}

	switch op = step.Op; {
	case op.Action == assign:
		old, _ := root.Find(op.Path...)
		op.Action = Set
		if op.Value, err = step.plain.Like(old, s.decoder.Tag); err != nil {
			return op, fmt.Errorf("%s %s: %w", assign, Describe(op.Path), err)
		}
	case op.Index == atEnd:
		last := len(op.Path) - 1
		items, _ := root.Find(op.Path[:last]...)
		op.Index = items.Count(op.Parent)
		if parent, _, ok := items.Place(op.Path[last]); ok && parent == op.Parent {
			// The item is one of the children that were counted.
			op.Index--
		}
	}
	return op, nil
}
