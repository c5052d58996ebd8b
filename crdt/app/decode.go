package app

import (
	"bytes"
	"encoding"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// fits reports whether a converted node reads as the codec's type, apart from its members. Any other reads as zero.
func (c *codec) fits(n *docvalue.Node) bool {
	t := n.Type()
	switch c.form {
	case formScalar, formMarshaler, formText:
		return c.setScalar(n, reflect.New(c.t).Elem())
	case formCounter:
		return t == docvalue.Counter
	case formHandle:
		if c.of == docvalue.List || c.of == docvalue.Tree {
			return n.HasOrder()
		}
		return t == c.of || (c.of == docvalue.Map && t == docvalue.Object)
	case formStruct, formMap:
		return t == docvalue.Object || t == docvalue.Map
	case formPointer:
		return c.elem.fits(c.elem.convert(n))
	case formSlice:
		return t == docvalue.Array || n.HasOrder()
	}
	return !isNull(n)
}

func isNull(n *docvalue.Node) bool {
	if n == nil {
		return true
	}
	return n.Type() == docvalue.Scalar && n.Scalar() == nil
}

// value returns a node as a new value of the codec's type.
func (c *codec) value(n *docvalue.Node) reflect.Value {
	v := reflect.New(c.t).Elem()
	c.decode(n, v)
	return v
}

// decode sets v, which is zero.
func (c *codec) decode(n *docvalue.Node, v reflect.Value) {
	// Scalars are set at once. A node of another type leaves v zero, unless v is a handle or a struct.
	switch n = c.convert(n); {
	case c.form <= formText:
		c.setScalar(n, v)
		return
	case c.fits(n):
	case c.form == formHandle || c.form == formStruct: // collections need their codec, even if empty
		n = nil
	default:
		return
	}

	switch c.form {
	case formCounter:
		v.SetInt(n.Scalar().(int64))
	case formHandle:
		v.Addr().Interface().(binder).bind(n, c)
	case formStruct:
		_ = c.marshaler.unmarshal(n, v) // check reports it
		for _, f := range c.fields {
			member := v.FieldByIndex(f.index)
			member.SetZero()
			f.codec.decode(f.get(n), member)
		}
	case formPointer:
		v.Set(c.elem.value(n).Addr())
	case formSlice:
		elements := c.elements(n)
		if c.t.Kind() == reflect.Slice {
			v.Set(reflect.MakeSlice(c.t, len(elements), len(elements)))
		}
		for i, e := range elements[:min(len(elements), v.Len())] {
			c.elem.decode(e.Value, v.Index(i))
		}
	case formMap:
		v.Set(reflect.MakeMap(c.t))
		for key, member := range n.All() {
			if k, ok := c.key.parseKey(key); ok {
				v.SetMapIndex(k, c.elem.value(member))
			}
		}
	case formAny:
		v.Set(reflect.ValueOf(n.Plain()))
	}
}

// setScalar sets v if the node has a value of its type and range.
func (c *codec) setScalar(n *docvalue.Node, v reflect.Value) bool {
	x := n.Scalar()
	if n.Type() == docvalue.Text {
		x = n.String()
	}

	// Another version of the app may have stored a string as bytes, or the reverse.
	if b, ok := x.([]byte); ok && c.t.Kind() == reflect.String && utf8.Valid(b) {
		x = string(b)
	} else if s, ok := x.(string); ok && c.form == formScalar && isBytes(c.t) {
		x = []byte(s)
	}

	if c.form == formMarshaler {
		s, ok := x.(string)
		if ok {
			err := v.Addr().Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(s))
			ok = err == nil
		}
		if !ok {
			v.SetZero()
		}
		return ok
	}

	// Integers and floats read as each other, but a float with a fraction is no integer.
	switch x := x.(type) {
	case int64:
		return setInteger(x, v)
	case float64:
		if !v.CanFloat() {
			return x == math.Trunc(x) && math.Abs(x) < math.MaxInt64 && setInteger(int64(x), v)
		}
		if v.OverflowFloat(x) {
			return false
		}
		v.SetFloat(x)
	case []byte:
		if !isBytes(c.t) {
			return false
		}
		if c.t.Kind() == reflect.Array && len(x) != c.t.Len() {
			return false
		}
		v.Set(reflect.ValueOf(bytes.Clone(x)).Convert(c.t))
	default: // bool, string, Blob or nil
		if reflect.ValueOf(x).Kind() != c.t.Kind() {
			return false
		}
		v.Set(reflect.ValueOf(x).Convert(c.t))
	}
	return true
}

func setInteger(x int64, v reflect.Value) bool {
	switch {
	case v.CanFloat():
		v.SetFloat(float64(x))
	case v.CanInt() && !v.OverflowInt(x):
		v.SetInt(x)
	case v.CanUint() && x >= 0 && !v.OverflowUint(uint64(x)):
		v.SetUint(uint64(x))
	default:
		return false
	}
	return true
}

// parseKey returns the map key that formatKey turns into this text.
func (c *codec) parseKey(text string) (key reflect.Value, ok bool) {
	key = reflect.New(c.t).Elem()
	switch {
	case c.form == formMarshaler || c.t.Kind() == reflect.String:
		c.setScalar(docvalue.NewScalar(text), key)
	case key.CanInt():
		n, _ := strconv.ParseInt(text, 10, 64)
		key.SetInt(n)
	default:
		n, _ := strconv.ParseUint(text, 10, 64)
		key.SetUint(n)
	}
	again, err := c.formatKey(key)
	return key, err == nil && again == text
}

// mismatchesMax is how many values one check reports.
const mismatchesMax = 16

// check appends an error for each value below n that reads as zero because of its type.
func (c *codec) check(errs []error, n *docvalue.Node, path []string) []error {
	below := func(key string) []string { return append(slices.Clip(path), key) }
	switch n = c.convert(n); {
	case len(errs) >= mismatchesMax || isNull(n) || c.form == formAny:
	case !c.fits(n):
		found := string(n.Flat().Type())
		if v := n.Scalar(); v != nil {
			found = fmt.Sprintf("%T %.40q", v, fmt.Sprint(v))
		}
		return append(errs, fmt.Errorf("%s: %w: %s does not read as %s", docvalue.Describe(path), ErrMismatch, found, c.t))
	case c.isArray() && n.Len() > c.t.Len():
		return append(errs, fmt.Errorf("%s: %w: %d elements do not fit in %s", docvalue.Describe(path), ErrMismatch, n.Len(), c.t))
	case c.form == formPointer:
		return c.elem.check(errs, n, path)
	case c.form == formStruct:
		return c.checkFields(errs, n, path)
	case c.elem != nil:
		n = n.Flat()
		for i, e := range n.Elements() {
			if n.Type() == docvalue.Array {
				e.ID = strconv.Itoa(i)
			}
			errs = c.elem.check(errs, e.Value, below(e.ID))
		}
	}
	return errs
}

func (c *codec) checkFields(errs []error, n *docvalue.Node, path []string) []error {
	below := func(key string) []string { return append(slices.Clip(path), key) }
	if err := c.marshaler.unmarshal(n, reflect.New(c.t).Elem()); err != nil {
		errs = append(errs, fmt.Errorf("%s: %w: it does not read as %s: %w", docvalue.Describe(path), ErrMismatch, c.t, err))
	}
	for _, f := range c.fields {
		at := below(f.keyIn(n))
		for _, key := range f.hidden(n) {
			errs = append(errs, fmt.Errorf("%s: %w: %s hides it", docvalue.Describe(below(key)), ErrMismatch, docvalue.Describe(at)))
		}
		if f.isInline(n) {
			at = path
		}
		errs = f.codec.check(errs, f.get(n), at)
	}
	return errs[:min(len(errs), mismatchesMax)]
}
