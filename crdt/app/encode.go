package app

import (
	"cmp"
	"encoding"
	"encoding/base64"
	"fmt"
	"math"
	"reflect"
	"strconv"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// zeros says which zero values are written where the document has none. Concurrent edits of different fields merge
// because a struct's zero fields are not.
type zeros int

const (
	omitZeros  zeros = iota
	writeShape       // only empty texts, counters, collections and arrays, which tell other programs the type
	writeZero        // this value, and then the shape of its members
)

// nestingMax ends the encoding of a cyclic value. A document's limit on depth is lower.
const nestingMax = 128

// An encoder turns a Go value into a node. It starts from the node that the value was decoded from, and returns that
// node wherever the value is unchanged. So unknown fields, and values of other types, survive an edit.
//
// An invalid value becomes an invalid node, which fails the edit with its path.
type encoder struct {
	nesting  int
	items    int          // the scalars that have become items: see scalarItemsMax
	shared   bool         // another member may be creating the same struct, as a field of an existing one
	adopting bool         // the value stems from a collection that the app has built: see adopt
	matching bool         // the nodes are only compared, and must not differ by a passage through JSON
	cyclic   reflect.Type // where nestingMax was reached; the rest is then skipped
}

func encode(c *codec, base *docvalue.Node, v reflect.Value) *docvalue.Node {
	var e encoder
	n := e.encode(c, base, v, writeZero)
	if e.cyclic != nil {
		return docvalue.NewInvalid(fmt.Errorf("%s: %w: it is cyclic, or nested too deeply", e.cyclic, ErrValue))
	}
	return n
}

// encode returns the node that the document should hold for v, where it now holds base, which may be nil. It returns
// base itself if v is unchanged, and nil if a zero value stays absent.
func (e *encoder) encode(c *codec, base *docvalue.Node, v reflect.Value, z zeros) *docvalue.Node {
	if e.nesting == nestingMax {
		e.cyclic = c.t
	}
	if e.cyclic != nil {
		return base
	}
	e.nesting++
	defer func() { e.nesting-- }()
	stored, converted := base, c.convert(base)
	if !c.fits(converted) {
		isOmitted := z == omitZeros || (z == writeShape && !e.hasShape(c))
		if c.isZero(v) && (base != nil || isOmitted) {
			return base
		}
		base, converted = nil, nil
	}
	n := e.encodeForm(c, converted, v, z)
	if converted != base && docvalue.Equal(n, converted) {
		return base
	}
	if err := n.Err(); err != nil && c.form <= formHandle {
		return docvalue.NewInvalid(fmt.Errorf("%s: %w", c.t, err))
	}
	return c.inStoredKind(stored, converted, n)
}

// hasShape reports whether a zero value is written with its struct.
func (e *encoder) hasShape(c *codec) bool {
	if c.form == formCounter || c.of == docvalue.Text {
		return !e.shared // it would hide a number or string that another version of the app writes concurrently
	}
	return c.form == formHandle || c.form == formStruct || (c.isArray() && c.cells() <= min(shapeCellsMax, scalarItemsMax-e.items))
}

// isZero reports whether v equals the decoding of an absent node.
func (c *codec) isZero(v reflect.Value) bool {
	switch c.form {
	case formHandle:
		n, _ := v.Interface().(handle).stored()
		return n == nil
	case formStruct:
		for _, f := range c.fields {
			if !f.codec.isZero(v.FieldByIndex(f.index)) {
				return false
			}
		}
		return c.marshaled(v) == nil
	}
	if c.isArray() {
		for i := range v.Len() {
			if !c.elem.isZero(v.Index(i)) {
				return false
			}
		}
		return true
	}
	return v.IsZero()
}

// encodeForm encodes a value against a base that is nil or fits.
func (e *encoder) encodeForm(c *codec, base *docvalue.Node, v reflect.Value, z zeros) *docvalue.Node {
	// Members of an existing struct may be created by others concurrently, which limits the empty values to write: see
	// hasShape. The setting holds only below this value.
	defer func(shared bool) { e.shared = shared }(e.shared)
	if c.form == formSlice || c.form == formMap {
		e.shared = false
	} else if c.form == formStruct && base != nil {
		e.shared = true
	}

	switch c.form {
	case formCounter:
		return base.WithCount(v.Int())
	case formHandle:
		n, isRead := v.Interface().(handle).stored()
		if isBuilt := !isRead || e.adopting; isBuilt && base != nil && c.elem != nil {
			return e.adopt(c, base, n)
		}
		return cmp.Or(n, docvalue.New(c.of))
	case formStruct:
		return e.encodeStruct(c, base, v, z)
	case formSlice:
		return e.encodeElements(c, base, v)
	case formMap:
		return e.encodeMap(c, base, v)
	case formPointer, formAny:
		return e.encodeIndirect(c, base, v, z)
	}

	// The other forms are scalars and texts. One that still equals its base keeps that node, and so causes no edit.
	x, err := c.scalar(v)
	if err != nil {
		return docvalue.NewInvalid(err)
	}
	if b, ok := x.(Blob); ok && e.matching {
		x = Blob{Root: b.Root, Size: b.Size, Name: b.Name}
	}

	if base != nil {
		if was, _ := c.scalar(c.value(base)); reflect.DeepEqual(was, x) {
			return base
		}
	}

	if s, ok := x.(string); ok && c.form == formText {
		return base.WithText(s)
	}
	if x == nil && z != writeZero {
		return nil
	}
	return docvalue.NewScalar(x)
}

// scalar returns a value as package crdt stores it.
func (c *codec) scalar(v reflect.Value) (any, error) {
	switch {
	case c.form == formMarshaler:
		text, err := addressable(v).Addr().Interface().(encoding.TextMarshaler).MarshalText()
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrValue, err)
		}
		return string(text), nil
	case v.CanInt():
		return v.Int(), nil
	case v.CanUint() && v.Uint() > math.MaxInt64:
		return nil, fmt.Errorf("%w: %d exceeds the largest integer, %d", ErrValue, v.Uint(), int64(math.MaxInt64))
	case v.CanUint():
		return int64(v.Uint()), nil
	case v.CanFloat():
		return v.Float(), nil
	case v.Kind() == reflect.Bool:
		return v.Bool(), nil
	case v.Kind() == reflect.String:
		return v.String(), nil
	case isBytes(c.t):
		return append([]byte{}, addressable(v).Bytes()...), nil
	case v.IsZero(): // no attachment
		return nil, nil
	}
	return v.Interface(), nil
}

func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}

func (e *encoder) encodeStruct(c *codec, base *docvalue.Node, v reflect.Value, z zeros) *docvalue.Node {
	n, members := base, omitZeros
	if base == nil {
		members = writeShape
	}
	for _, f := range c.fields {
		if f.isInline(base) {
			n = e.encodeInline(f, n, v.FieldByIndex(f.index))
			continue
		}
		old := f.get(base)
		// An unchanged list is set too: it may end with a hidden array, which earlier releases see only once it is written.
		if member := e.encode(f.codec, old, v.FieldByIndex(f.index), members); member != old || old.HasOrder() {
			n = f.set(n, member)
		}
	}
	if c.marshaler != noMarshaler {
		if rest := c.marshaled(v); !docvalue.Equal(rest, c.marshaled(c.value(base))) {
			n = n.With(string(c.marshaler), rest)
		}
	}
	if n == nil && z == writeZero {
		return docvalue.New(docvalue.Object)
	}
	return n
}

// encodeInline adds the fields of an embedded pointer to the node of the struct that embeds it.
func (e *encoder) encodeInline(f field, n *docvalue.Node, v reflect.Value) *docvalue.Node {
	if v.IsNil() {
		return f.set(n, nil)
	}
	c := f.codec.elem
	n = e.encodeStruct(c, n, v.Elem(), omitZeros)
	for _, first := range c.fields {
		if first.embedding != inline && !c.hasFieldsIn(n) { // without any field, the pointer would read as nil
			n = first.set(n, e.encode(first.codec, nil, v.Elem().FieldByIndex(first.index), writeZero))
		}
	}
	return n
}

// encodeIndirect encodes a pointer or an interface by the value that it holds. An interface has no fixed type, so the
// codec comes from its dynamic one.
func (e *encoder) encodeIndirect(c *codec, base *docvalue.Node, v reflect.Value, z zeros) *docvalue.Node {
	switch {
	case v.IsNil() && z == writeZero:
		return docvalue.New(docvalue.Scalar)
	case v.IsNil():
		return nil
	case c.form == formPointer:
		return e.encode(c.elem, base, v.Elem(), writeZero)
	case base != nil && reflect.DeepEqual(base.Plain(), v.Interface()), isJSONOf(base.Scalar(), v.Interface()):
		return base
	}
	if e.matching {
		x, differs := throughJSON(v.Interface())
		if n := docvalue.NewScalar(x); differs && n.Err() == nil {
			return n
		}
	}
	if b, ok := docvalue.AttachmentIn(v.Interface()); ok && !base.MimicsAttachment() {
		return docvalue.NewScalar(b)
	}
	dynamic, err := compile(v.Elem().Type(), c.tag)
	if err != nil {
		return docvalue.NewInvalid(err)
	}
	if _, wasBytes := base.Scalar().([]byte); !dynamic.fits(base) || wasBytes != isBytes(dynamic.t) {
		base = nil
	}
	return e.encode(dynamic, base, v.Elem(), writeZero)
}

// isJSONOf reports whether encoding/json has turned a stored scalar into v, which has another type.
func isJSONOf(stored, v any) bool {
	x, differs := throughJSON(stored)
	return differs && v == x
}

// throughJSON returns a scalar as encoding/json decodes it into an interface, if that changes its type.
func throughJSON(scalar any) (_ any, differs bool) {
	switch scalar := scalar.(type) {
	case int:
		return float64(scalar), true
	case int64:
		return float64(scalar), true
	case []byte:
		return base64.StdEncoding.EncodeToString(scalar), true
	}
	return nil, false
}

func (e *encoder) encodeMap(c *codec, base *docvalue.Node, v reflect.Value) *docvalue.Node {
	n := base
	if base == nil {
		// Entries with members are items, so that a deletion takes the members that are edited concurrently.
		n = docvalue.New(docvalue.Map)
		if c.holdsScalars() {
			n = docvalue.New(docvalue.Object)
		}
	}
	keys := make(map[string]bool, v.Len())
	for k, member := range v.Seq2() {
		key, err := c.key.formatKey(k)
		if err != nil {
			return docvalue.NewInvalid(err)
		}
		n, keys[key] = n.With(key, e.encode(c.elem, base.Get(key), member, writeZero)), true
	}
	for key := range base.All() {
		if keys[key] {
			continue
		}
		if _, visible := c.key.parseKey(key); visible {
			n = n.With(key, nil)
		}
	}
	return n
}

func (c *codec) formatKey(key reflect.Value) (string, error) {
	switch {
	case c.form == formMarshaler || key.Kind() == reflect.String:
		text, err := c.scalar(key)
		s, _ := text.(string)
		return s, err
	case key.CanInt():
		return strconv.FormatInt(key.Int(), 10), nil
	}
	return strconv.FormatUint(key.Uint(), 10), nil
}
