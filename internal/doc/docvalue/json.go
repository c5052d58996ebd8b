package docvalue

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// The JSON form of a value keeps its type and its item IDs:
//
//	null, true, "a", 1, 1.0   a scalar; a float always has a fraction or an exponent
//	{"$int":"…"}              an integer that a float64 cannot be trusted with
//	{"$float":"Infinity"}     or "-Infinity"
//	{"$bytes":"…"}            in base64
//	{"$attachment":{…}}       root, name and size, never the key
//	{"$text":"…"}
//	{"$delta":[…]}            a text with formats, as a Quill delta; only from RichJSON
//	{"$counter":1}            a large sum is a string
//	[…]                       an array of scalars
//	{…}                       an object; a key that begins with $ gets a second one
//	{"$map":{…}}              by ID
//	{"$list":[…]}             items with id and value
//	{"$tree":[…]}             items with id, parent (absent at the top level) and value, depth first
//
// The plain form has no tags, so it is easier to read but needs a value to be assigned to: see json_plain.go.
const (
	tagInt        = "$int"
	tagFloat      = "$float"
	tagBytes      = "$bytes"
	tagAttachment = "$attachment"
	tagDelta      = "$delta"
	tagText       = "$" + string(Text)
	tagCounter    = "$" + string(Counter)
	tagMap        = "$" + string(Map)
	tagList       = "$" + string(List)
	tagTree       = "$" + string(Tree)
)

// safeIntegerMax is JavaScript's Number.MAX_SAFE_INTEGER. Many JSON parsers round larger integers.
const safeIntegerMax = 1<<53 - 1

// members is a JSON object.
type members = map[string]any

type jsonItem struct {
	ID     string `json:"id"`
	Parent string `json:"parent,omitempty"`
	Value  any    `json:"value"`
}

// JSON returns the value in the JSON form, for [json.Marshal].
func (n *Node) JSON() any { return n.RichJSON(nil) }

// RichJSON is JSON with the formats of texts. delta returns the form of a text that has any; nil omits them.
func (n *Node) RichJSON(delta func(text *Node) any) any {
	form := func(child *Node) any { return child.RichJSON(delta) }
	n = n.Flat()
	switch t := n.Type(); t {
	case Text:
		if delta != nil && !n.Marks().IsZero() {
			return members{tagDelta: delta(n)}
		}
		return members{tagText: n.String()}
	case Counter:
		return members{tagCounter: integerJSON(n.value.(int64))}
	case Array:
		return eachScalar(n.Values(), scalarJSON)
	case Map:
		return members{tagMap: n.eachMember(form)}
	case List, Tree:
		return members{"$" + string(t): n.eachItem(form)}
	case Object:
		m := make(members)
		for key, v := range n.All() {
			m[escapeKey(key)] = form(v)
		}
		return m
	}
	return scalarJSON(n.Scalar())
}

func escapeKey(key string) string {
	if strings.HasPrefix(key, "$") {
		return "$" + key
	}
	return key
}

func (n *Node) eachMember(form func(*Node) any) members {
	m := make(members)
	for key, v := range n.All() {
		m[key] = form(v)
	}
	return m
}

func (n *Node) eachItem(form func(*Node) any) []jsonItem {
	items := make([]jsonItem, 0, n.Len())
	for id, v := range n.All() {
		items = append(items, jsonItem{id, n.items().index.place(id).parent, form(v)})
	}
	return items
}

func eachScalar[T any](values []any, form func(any) T) []T {
	list := make([]T, len(values))
	for i, v := range values {
		list[i] = form(v)
	}
	return list
}

func scalarJSON(v any) any {
	switch v := v.(type) {
	case int64:
		if text, large := integerJSON(v).(string); large {
			return members{tagInt: text}
		}
	case float64:
		return floatJSON(v)
	case []byte:
		return members{tagBytes: append([]byte{}, v...)} // nil would be null
	case commit.Blob:
		return members{tagAttachment: members{"root": v.Root.String(), "name": v.Name, "size": v.Size}}
	}
	return v
}

func integerJSON(v int64) any {
	if v < -safeIntegerMax || v > safeIntegerMax {
		return strconv.FormatInt(v, 10)
	}
	return v
}

func floatJSON(v float64) any {
	switch {
	case math.IsInf(v, 1):
		return members{tagFloat: "Infinity"}
	case math.IsInf(v, -1):
		return members{tagFloat: "-Infinity"}
	}
	text, _ := json.Marshal(v) // a document holds no NaN
	if !strings.ContainsAny(string(text), ".e") {
		text = append(text, ".0"...)
	}
	return json.Number(text)
}
