package docvalue

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"maps"
	"math"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// PlainJSON returns the value for [json.Marshal] without tags, as package crdt/app marshals it: a text is a string, a
// counter a number, a map an object, and a list or tree an array of items. Only an infinity keeps its tag.
func (n *Node) PlainJSON() any {
	switch n = n.Flat(); n.Type() {
	case Text:
		return n.String()
	case Array:
		return eachScalar(n.Values(), plainScalar)
	case Object, Map:
		return n.eachMember((*Node).PlainJSON)
	case List, Tree:
		return n.eachItem((*Node).PlainJSON)
	}
	return plainScalar(n.Scalar())
}

// plainScalar returns a scalar in the plain form.
func plainScalar(v any) any {
	if f, ok := v.(float64); ok && math.IsInf(f, 0) {
		return floatJSON(f)
	}
	return v
}

// Untyped is a value in the plain form. It takes its types from the value that it replaces, so a value can be read,
// changed and written back.
type Untyped struct{ json any }

// ParseUntyped reads a value in the plain form.
func ParseUntyped(data []byte) (Untyped, error) {
	v, err := parseJSON(data)
	return Untyped{v}, err
}

// IsObject reports whether the value is a JSON object.
func (u Untyped) IsObject() bool {
	_, ok := u.json.(members)
	return ok
}

// Like returns the value with the types of old. The JSON of an attachment anywhere in old stands for that attachment,
// and that of any other is refused.
func (u Untyped) Like(old *Node, tag Tag) (*Node, error) {
	r := retyper{Decoder{Tag: tag}, make(map[string]*Node)}
	for b := range old.Attachments() {
		r.attachments[printed(b)] = NewScalar(b)
	}
	v, err := r.decoder.node(r.retype(old, u.json))
	if err != nil {
		return nil, err
	}
	return v, checkMimics(old, v)
}

// A retyper turns parsed JSON in the plain form into the JSON form. It leaves malformed parts to the decoder.
type retyper struct {
	decoder     Decoder
	attachments map[string]*Node // by their JSON
}

// retype returns v with the types of old. Unchanged scalars become the nodes that they were.
func (r retyper) retype(old *Node, v any) any {
	if old.Type() == Scalar && printed(plainScalar(old.value)) == printed(v) {
		return old
	}
	switch v := v.(type) {
	case string:
		if old.Type() == Text || len(v) > ScalarSizeMax {
			return members{tagText: v}
		}
	case json.Number:
		if _, ok := integerOf(v); ok && old.Type() == Counter {
			return members{tagCounter: v}
		}
	case members:
		return r.object(old, v)
	case []any:
		return r.array(old.Flat(), v)
	}
	return v
}

// object retypes a JSON object, which may stand for a known attachment, a collection, or an object.
func (r retyper) object(old *Node, v members) any {
	if _, ok := v["attachment"].(string); ok && r.attachments[printed(v)] != nil {
		return r.attachments[printed(v)]
	}

	// JSON that spells out the storage of a collection names its own type. Any other takes that of the old value.
	t, items := storedItems(v)
	switch t {
	case List, Tree:
		return r.items(t, old, items)
	case Map:
		v = make(members)
		for _, it := range items {
			v[it.(members)["id"].(string)] = it.(members)["value"]
		}
	default:
		t = old.Type()
	}

	m := make(members, len(v))
	for key, member := range v {
		if t == Map {
			m[key] = r.retype(old.Get(key), member)
		} else {
			m[escapeKey(key)] = r.retype(old.Get(key), member)
		}
	}
	if t == Map {
		return members{tagMap: m}
	}
	return m
}

// array retypes a JSON array, which may stand for an array of scalars, or for the items of a list or tree.
func (r retyper) array(old *Node, v []any) any {
	// Plain JSON is ambiguous: bytes look like a string, and 1.0 like 1. An element that prints like an old one, or like
	// a known attachment, therefore becomes that.
	known := make(map[string]*Node)
	for _, v := range old.Values() {
		known[printed(plainScalar(v))] = &Node{kind: commit.Register, value: v}
	}
	values := eachScalar(v, func(v any) any {
		text := printed(v)
		if n := cmp.Or(known[text], r.attachments[text]); n != nil {
			return n
		}
		return v
	})

	t := old.Type()
	if t != List && t != Tree {
		return values
	}
	if !slices.ContainsFunc(values, func(v any) bool { return Untyped{v}.IsObject() }) && t == List {
		list, err := r.decoder.node(values) // bare scalars in place of items
		if err == nil {
			list, err = old.withScalars(list, r.decoder.Tag)
		}
		if err != nil {
			return NewInvalid(err)
		}
		return list
	}
	return r.items(t, old, v)
}

func (r retyper) items(t Type, old *Node, items []any) any {
	list := make([]any, len(items))
	for i, item := range items {
		given, _ := item.(members)
		id, _ := given["id"].(string)
		m := maps.Clone(given)
		if v, ok := m["value"]; ok {
			m["value"] = r.retype(old.Get(id), v)
		}
		list[i] = m
	}
	return members{"$" + string(t): list}
}

// storedItems reads the JSON of the maps that store a collection, as [PlainView] has them, and returns the items in
// the plain form. The type is Absent for any other object.
func storedItems(v members) (t Type, items []any) {
	// A collection has one key, "$list", "$map" or "$tree", apart from arrayKey.
	var key string
	for k := range v {
		if k == arrayKey {
			continue
		}
		if key != "" || collectionType(k) == Absent {
			return Absent, nil
		}
		key = k
	}
	stored, ok := v[key].(members)
	if !ok {
		return Absent, nil
	}

	// Each member must look like an item. Keep the registers that decide the order of the live ones.
	places := make(members)
	for id, item := range stored {
		given, _ := item.(members)
		if _, valued := given[valueKey]; !valued && given[liveKey] == nil && given[placeKey] == nil {
			return Absent, nil
		}
		if _, live := given[liveKey]; live {
			text, _ := given[placeKey].(string)
			at, _ := base64.StdEncoding.DecodeString(text) // readers accept a malformed place too
			places[id] = members{liveKey: true, placeKey: at}
		}
	}

	// Load those as a collection, so that the items get the order and the parents that readers would see.
	order := load(crdt.Keys{}, members{key: places})
	for id := range order.All() {
		parent, _, _ := order.Place(id)
		items = append(items, members{"id": id, "parent": parent, "value": stored[id].(members)[valueKey]})
	}
	return order.Type(), items
}

func printed(v any) string {
	data, _ := json.Marshal(v) // both forms are valid JSON
	return string(data)
}
