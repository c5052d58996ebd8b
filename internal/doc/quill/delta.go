// Package quill reads and edits a text with its marks in the Delta format of the Quill editor. Lengths in a delta count
// UTF-16 code units.
//
// Invariant: the content of one text, composed with the Diff to another, is the content of that other.
package quill

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Attributes are formats by name. A value is anything that marshals as JSON, and reads as encoding/json decodes it into
// an interface. Nil and false remove a format.
type Attributes = map[string]any

// Op is one step of a delta. It has one of Insert, Embed, Retain and Delete.
type Op struct {
	Insert     string
	Embed      map[string]any // an object of length 1, such as {"image": URL}
	Retain     int
	Delete     int
	Attributes Attributes // all those of an insertion, or the changes of retained text
}

// Delta is a text's content, if it has only insertions, or else a change of it.
type Delta []Op

type opJSON struct {
	Insert     any        `json:"insert,omitempty"`
	Retain     int        `json:"retain,omitempty"`
	Delete     int        `json:"delete,omitempty"`
	Attributes Attributes `json:"attributes,omitempty"`
}

// MarshalJSON returns an array of Quill's operations.
func (d Delta) MarshalJSON() ([]byte, error) {
	ops := make([]opJSON, len(d))
	for i, op := range d {
		ops[i] = opJSON{Retain: op.Retain, Delete: op.Delete, Attributes: op.Attributes}
		if op.Embed != nil {
			ops[i].Insert = op.Embed
		} else if op.Insert != "" {
			ops[i].Insert = quoted(op.Insert)
		}
	}
	return json.Marshal(ops)
}

// UnmarshalJSON reads an array of Quill's operations, or an object that has it under "ops".
func (d *Delta) UnmarshalJSON(data []byte) error {
	// encoding/json would replace half of a surrogate pair, which an insertion may hold: see halves.go.
	data, halves := hideHalves(data)
	if _, err := docvalue.ParseUntyped(data); err != nil { // it bounds their number and depth
		return err
	}

	var wrapped struct{ Ops []opJSON }
	var into any = &wrapped.Ops
	if bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		into = &wrapped
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return fmt.Errorf("%w: not a Quill delta: %w", docvalue.ErrValue, err)
	}

	ops := make(Delta, len(wrapped.Ops))
	for i, op := range wrapped.Ops {
		ops[i] = Op{Retain: op.Retain, Delete: op.Delete, Attributes: op.Attributes}
		switch insert := op.Insert.(type) {
		case nil:
		case string:
			ops[i].Insert = halves.restore(insert)
		case map[string]any:
			ops[i].Embed = insert
		default:
			return fmt.Errorf("operation %d: %w: insert must be a string or an object", i, docvalue.ErrValue)
		}
	}
	if halves.left > 0 {
		return fmt.Errorf("%w: an attribute or embed has half of a surrogate pair", docvalue.ErrValue)
	}
	*d = ops
	return nil
}

func (op Op) check() error {
	actions := slices.DeleteFunc([]bool{op.Insert != "", op.Embed != nil, op.Retain != 0, op.Delete != 0}, func(has bool) bool { return !has })
	if len(actions) > 1 || op.Retain < 0 || op.Delete < 0 {
		return fmt.Errorf("%w: an operation has one of insert, retain and delete, and no negative length", docvalue.ErrValue)
	}
	if op.Embed != nil && len(op.Embed) != 1 {
		return fmt.Errorf("%w: an embed has exactly one key, which is its type", docvalue.ErrValue)
	}
	return nil
}

// stored returns the attributes and the embed of an operation as marks store them: sorted by name, with JSON values,
// and with "" for a removal.
func (op Op) stored() (list []marks.Attribute, err error) {
	all := op.Attributes
	if _, ok := all[marks.EmbedName]; ok {
		return nil, fmt.Errorf("%w: the attribute %q is reserved", docvalue.ErrValue, marks.EmbedName)
	}
	if op.Embed != nil {
		all = Attributes{marks.EmbedName: op.Embed}
		maps.Copy(all, op.Attributes)
	}

	for _, name := range slices.Sorted(maps.Keys(all)) {
		value, err := canonical(all[name])
		if err != nil {
			return nil, fmt.Errorf("%w: attribute %.80q: %w", docvalue.ErrValue, name, err)
		}
		if string(value) == "null" || string(value) == "false" {
			value = nil
		}
		list = append(list, marks.Attribute{Name: name, Value: string(value)})
	}
	return list, nil
}

// canonical returns the JSON that a value has once it is read back, so that a round trip changes no format.
func canonical(v any) ([]byte, error) {
	data, err := json.Marshal(v)
	if err != nil {
		return nil, err
	}
	var read any
	if err := json.Unmarshal(data, &read); err != nil {
		return nil, err
	}
	return json.Marshal(read)
}

// decoded returns the attributes that a delta shows, and the embed among them, if any.
func decoded(list []marks.Attribute) (attributes Attributes, embed map[string]any) {
	for _, a := range list {
		var v any
		_ = json.Unmarshal([]byte(a.Value), &v) // only "" fails, which means nil
		if a.Name == marks.EmbedName {
			embed, _ = v.(map[string]any)
			continue
		}
		if attributes == nil {
			attributes = make(Attributes, len(list))
		}
		attributes[a.Name] = v
	}
	return attributes, embed
}
