package app

import (
	"reflect"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// convert returns a node that a related type has stored as the codec's type would store it, and any other unchanged.
// Only an edit that the stored kind cannot express writes the result.
func (c *codec) convert(n *docvalue.Node) *docvalue.Node {
	switch {
	case c.of == docvalue.Text && n.Type() == docvalue.Scalar:
		if s, ok := scalarAs[string](n); ok {
			return n.WithText(s)
		}
	case c.of == docvalue.List || c.of == docvalue.Tree:
		return n.AsItems()
	case c.form == formCounter && n.Type() == docvalue.Scalar:
		if sum, ok := scalarAs[int64](n); ok {
			return n.WithCount(sum)
		}
	case c.form == formMarshaler && n.Type() == docvalue.Object && c.fits(n.Get(c.t.Name())):
		return n.Get(c.t.Name()) // of a struct that embeds it
	case c.form == formStruct && n.Type() == docvalue.Scalar:
		for _, f := range c.fields {
			if c.t.FieldByIndex(f.index).Anonymous && f.codec.isScalar() && f.codec.fits(n) {
				return docvalue.New(docvalue.Object).With(f.key, n)
			}
		}
	}
	return n
}

func scalarAs[T any](n *docvalue.Node) (v T, ok bool) {
	ok = (&codec{t: reflect.TypeFor[T]()}).setScalar(n, reflect.ValueOf(&v).Elem())
	return v, ok
}

// inStoredKind returns the edited copy n of a converted node in the kind of the stored one, if that can express it.
func (c *codec) inStoredKind(stored, converted, n *docvalue.Node) *docvalue.Node {
	switch from, to := stored.Type(), n.Type(); {
	case from == docvalue.Object && c.form == formMarshaler && c.t.Kind() == reflect.Struct:
		return stored.With(c.t.Name(), n) // the other fields of the struct that embeds it stay
	case converted == nil || c.form == formPointer || c.form == formAny: // these have encoded their element
	case from == docvalue.Text && to == docvalue.Scalar:
		if s, ok := scalarAs[string](n); ok {
			return stored.WithText(s)
		}
	case from == docvalue.Counter && to == docvalue.Scalar:
		if sum, ok := scalarAs[int64](n); ok {
			return stored.WithCount(sum)
		}
	case from == docvalue.Scalar && c.form == formStruct:
		for key := range converted.All() {
			if docvalue.Equal(converted.With(key, n.Get(key)), n) { // only the embedded value has changed
				return n.Get(key)
			}
		}
	}
	return n
}
