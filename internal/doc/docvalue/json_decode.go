package docvalue

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/ranked"
)

// Decoder reads values and operations in the JSON form.
type Decoder struct {
	Tag  Tag  // of the positions of new items
	Unit Unit // of the positions in texts
	// Attachment returns the attachment with a root, since JSON lacks its key. version is one that holds it, or "".
	// Nil refuses all attachments.
	Attachment func(root, version string) (commit.Blob, error)
	// Delta returns the text that the JSON of a Quill delta makes. Nil refuses all of them.
	Delta func(data []byte) (*Node, error)
}

// Value decodes one value.
func (d Decoder) Value(data []byte) (*Node, error) {
	v, err := parseJSON(data)
	if err != nil {
		return nil, err
	}
	return d.node(v)
}

// node converts parsed JSON in the JSON form to a value.
func (d Decoder) node(v any) (*Node, error) {
	switch v := v.(type) {
	case *Node: // from retype
		return v, v.Err()
	case []any:
		values, err := d.scalars(v)
		if err != nil {
			return nil, err
		}
		return New(Array).SpliceValues(0, 0, values...)
	case members:
		for key, content := range v {
			if len(v) == 1 && isTag(key) {
				return d.tagged(key, content)
			}
		}
		return d.members(New(Object), v)
	case json.Number:
		number, err := parseNumber(string(v))
		return NewScalar(number), err
	}
	n := NewScalar(v)
	return n, n.Err()
}

func isTag(key string) bool { return strings.HasPrefix(key, "$") && !strings.HasPrefix(key, "$$") }

func (d Decoder) scalars(list []any) ([]any, error) {
	values := make([]any, len(list))
	for i, v := range list {
		n, err := d.node(v)
		if err == nil && n.Type() != Scalar {
			err = fmt.Errorf("%w: an object or array inside an array, which holds only scalars and unchanged attachments; "+
				"use an object with a key for each element, or a %s in the action set", ErrValue, tagList)
		}
		if err != nil {
			return nil, fmt.Errorf("element %d: %w", i, err)
		}
		values[i] = n.value
	}
	return values, nil
}

// members fills an empty object or map.
func (d Decoder) members(n *Node, m members) (*Node, error) {
	escaped := n.Type() == Object
	names := slices.Sorted(maps.Keys(m))
	if escaped && !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "$") }) {
		return d.plainObject(names, m)
	}

	for _, name := range names {
		key := name
		if escaped && isTag(key) {
			return nil, fmt.Errorf("%w: the tag %.80q must be alone in its object; as a key it needs a second $", ErrValue, key)
		} else if escaped {
			key = strings.TrimPrefix(key, "$")
		}
		v, err := d.node(m[name])
		if err == nil {
			n = n.With(key, v)
			err = n.Err()
		}
		if err != nil {
			return nil, fmt.Errorf("key %.80q: %w", key, err)
		}
	}
	return n, nil
}

// plainObject builds an object in one pass, where With would copy a path of the tree for each key. The keys are sorted. None
// begins with $, so none is escaped or reserved.
func (d Decoder) plainObject(keys []string, m members) (*Node, error) {
	values := make([]*Node, len(keys))
	for i, key := range keys {
		var err error
		if values[i], err = d.node(m[key]); err == nil {
			err = values[i].Err()
		}
		if err != nil {
			return nil, fmt.Errorf("key %.80q: %w", key, err)
		}
	}
	children := ranked.Sorted(len(keys), func(i int) (name, *Node) { return name{keys[i], values[i].kind}, values[i] })
	return &Node{kind: commit.Map, children: children}, nil
}

// tagged decodes an object whose only key is a tag, such as {"$text":"…"}.
func (d Decoder) tagged(tag string, content any) (n *Node, err error) {
	text, isString := content.(string)
	list, isArray := content.([]any)
	object, isObject := content.(members)
	sum, isInteger := integerOf(content)

	switch {
	case tag == tagText && isString:
		n = New(Text).WithText(text)
	case tag == tagDelta && isArray && d.Delta != nil:
		data, _ := json.Marshal(list) // it was parsed from JSON
		return d.Delta(data)
	case tag == tagCounter && isInteger:
		n = New(Counter).WithCount(sum)
	case tag == tagInt && isInteger:
		n = NewScalar(sum)
	case tag == tagFloat:
		n = floatOf(content)
	case tag == tagBytes && isString:
		data, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, fmt.Errorf("%w: %s must be base64: %w", ErrValue, tag, err)
		}
		n = NewScalar(data)
	case tag == tagAttachment:
		return d.attachment(content)
	case tag == tagMap && isObject:
		return d.members(New(Map), object)
	case (tag == tagList || tag == tagTree) && isArray:
		return d.items(New(collectionType(tag)), list)
	default:
		return nil, fmt.Errorf("%w: the tag %.80q is unknown, or its content has the wrong type; as a key it needs a second $", ErrValue, tag)
	}
	return n, n.Err()
}

// items fills an empty list or tree.
func (d Decoder) items(n *Node, list []any) (*Node, error) {
	isList := n.Type() == List
	for i, item := range list {
		f := fieldsOf(item)
		id, parent, content := f.text("id"), f.text("parent"), f.required("value")
		v, err := d.node(content)
		if err == nil && isList && parent != "" {
			err = fmt.Errorf("parent %q: %w", parent, ErrNotFound)
		}
		if err = cmp.Or(f.end(), err); err == nil {
			n, err = n.Insert(cmp.Or(id, NewID()), parent, n.Count(parent), v, d.Tag)
		}
		if err != nil {
			return nil, fmt.Errorf("item %d: %w", i, err)
		}
	}
	return n, nil
}

// attachment finds an attachment by its root. Only its name can change.
func (d Decoder) attachment(content any) (*Node, error) {
	f := fieldsOf(content)
	_, renamed := f.rest["name"]
	root, name, version := f.text("root"), f.text("name"), f.text("version")
	f.take("size")
	if err := f.end(); err != nil {
		return nil, fmt.Errorf("%s: %w", tagAttachment, err)
	}

	if d.Attachment == nil {
		return nil, fmt.Errorf("attachment %.80q: %w", root, ErrNotFound)
	}
	b, err := d.Attachment(root, version)
	if err != nil {
		return nil, err
	}
	if renamed {
		b.Name = name
	}
	n := NewScalar(b)
	return n, n.Err()
}

// integerOf reads an int64 from a number or a string.
func integerOf(v any) (int64, bool) {
	text, _ := v.(string)
	if number, ok := v.(json.Number); ok {
		text = string(number)
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil
}

func floatOf(v any) *Node {
	number, _ := v.(json.Number)
	switch f, err := number.Float64(); {
	case err == nil:
		return newFloat(f)
	case v == "Infinity":
		return NewScalar(math.Inf(1))
	case v == "-Infinity":
		return NewScalar(math.Inf(-1))
	}
	return NewInvalid(fmt.Errorf(`%w: %s must be a number, "Infinity" or "-Infinity"`, ErrValue, tagFloat))
}

func newFloat(f float64) *Node {
	if f == 0 {
		f = 0 // a document has no negative zero
	}
	return NewScalar(f)
}

// floatDigits is the number of digits with which C and others print a float64.
const floatDigits = 17

// parseNumber returns an int64 or a float64, and refuses a number that would lose digits. A float64 is exact enough if
// its shortest form is the given number. A number with a fraction or an exponent may also be its form with floatDigits.
func parseNumber(text string) (any, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, nil
	}

	f, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return nil, fmt.Errorf("%w: number %.80s is too large: store it as a string", ErrValue, text)
	}

	given, kept := decimalOf(text), strconv.FormatFloat(f, 'g', -1, 64)
	if given != decimalOf(kept) && (!strings.ContainsAny(text, ".eE") || given != decimalOf(strconv.FormatFloat(f, 'g', floatDigits, 64))) {
		return nil, fmt.Errorf("%w: number %.80s would be rounded to %s: round it, or store it as a string", ErrValue, text, kept)
	}
	return newFloat(f).value, nil
}

// decimal is the normal form of a decimal number, in which 1.50 and 15e-1 are equal.
type decimal struct {
	negative bool
	digits   string // without zeros at either end
	power    int    // the number is digits × 10^power; 0 for the number 0
}

// decimalOf reads a JSON number. Its exponent must be in the range of a float64.
func decimalOf(text string) (d decimal) {
	text, d.negative = strings.CutPrefix(text, "-")
	mantissa, exponent, _ := strings.Cut(strings.ToLower(text), "e")
	d.power, _ = strconv.Atoi(exponent) // 0 without one
	whole, part, _ := strings.Cut(mantissa, ".")
	all := strings.TrimRight(whole+part, "0")
	d.power += len(whole) - len(all)
	d.digits = strings.TrimLeft(all, "0")
	if d.digits == "" {
		return decimal{}
	}
	return d
}
