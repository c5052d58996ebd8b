package app

import (
	"reflect"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// convert returns a node that a related type has stored as the codec's type would store it, and any other unchanged.
// Every member computes the same result, and the first edit of the value writes it.
func (c *codec) convert(n *docvalue.Node) *docvalue.Node {
	switch {
	case c.of == docvalue.Text && n.Type() == docvalue.Scalar:
		if s, ok := scalarAs[string](n); ok {
			return n.WithText(s)
		}
	case c.of == docvalue.List || c.of == docvalue.Tree:
		return n.As(c.of)
	case c.form == formSlice && n.HasTree():
		return n.As(docvalue.List)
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

// Each member who converts an integer field to a counter adds the integer to it. An object beside the field records
// that, so that readers count it once.
const (
	startPrefix = "$start:" // and the field's key
	startAdded  = "added"   // a counter: the sum that the conversions have added
	startOnce   = "once"    // a register: the sum after one of them
)

// start returns the record of a field's conversions in a struct's node.
func (f field) start(n *docvalue.Node) (added, once int64) {
	record := n.Get(startPrefix + f.key)
	added, _ = record.Get(startAdded).Scalar().(int64)
	once, _ = record.Get(startOnce).Scalar().(int64)
	return added, once
}

// get returns the field's value in a struct's node.
func (f field) get(n *docvalue.Node) *docvalue.Node {
	v := n.Get(f.key)
	if v.Type() != docvalue.Counter {
		return v
	}
	added, once := f.start(n)
	return v.WithCount(v.Scalar().(int64) - added + once)
}

// set returns a struct's node in which get finds v. It corrects a counter's own sum too, for other readers.
func (f field) set(n, v *docvalue.Node) *docvalue.Node {
	if v.Type() != docvalue.Counter {
		return n.With(f.key, v)
	}
	added, once := f.start(n)
	if old := n.Get(f.key); old.Type() == docvalue.Scalar {
		integer, _ := scalarAs[int64](old)
		once = added + integer
	}
	if added != once {
		record := n.Get(startPrefix + f.key)
		record = record.With(startAdded, record.Get(startAdded).WithCount(once))
		n = n.With(startPrefix+f.key, record.With(startOnce, docvalue.NewScalar(once)))
	}
	return n.With(f.key, v)
}
