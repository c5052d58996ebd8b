package app

import (
	"encoding"
	"fmt"
	"reflect"
	"runtime"
	"slices"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// A codec converts between one Go type and a document's values: see decode.go and encode.go.
type codec struct {
	t         reflect.Type
	form      form
	tag       docvalue.Tag
	formats   *Formats      // that the app has declared, or nil
	docType   string        // of a root: see Typed
	of        docvalue.Type // of a handle
	elem      *codec        // of a pointer, slice, map or collection
	key       *codec        // of a map
	fields    []field
	marshaler marshaler // of a struct that is more than its fields
}

// form is the way in which a type is stored.
type form int

const (
	formScalar    form = iota // bool, numbers, string, bytes, Blob
	formMarshaler             // a string, by encoding.TextMarshaler
	formText                  // a string with the option "text"
	formCounter
	formHandle // Text, List, Tree or Map
	formStruct
	formPointer
	formSlice // or array
	formMap
	formAny
)

// handle is a type of this package that wraps a node.
type handle interface {
	// describe returns the node's type, and the Go type of its items or nil.
	describe() (docvalue.Type, reflect.Type)
	// stored returns the node, and whether it stems from the document.
	stored() (n *docvalue.Node, isRead bool)
}

type binder interface {
	bind(n *docvalue.Node, own *codec)
}

// compile returns the codec of a type, or an error that names the part which a document cannot hold.
func compile(t reflect.Type, tag docvalue.Tag) (*codec, error) {
	k := compiler{tag, make(map[reflect.Type]*codec)}
	c, err := k.compile(t, t.String())
	if err != nil {
		return nil, err
	}
	for _, part := range k.known {
		part.embed()
	}
	return c, nil
}

// declare gives the app's formats to the codec and its parts.
func (c *codec) declare(formats *Formats) {
	if c == nil || c.formats == formats {
		return
	}
	c.formats = formats
	c.elem.declare(formats)
	for _, f := range c.fields {
		f.codec.declare(formats)
	}
}

type compiler struct {
	tag   docvalue.Tag
	known map[reflect.Type]*codec // ends the recursion of recursive types
}

func unsupported(t reflect.Type, path, rule string) error {
	return fmt.Errorf("%s: %w %s: %s", path, ErrType, t, rule)
}

func (k compiler) compile(t reflect.Type, path string) (c *codec, err error) {
	if c := k.known[t]; c != nil {
		return c, nil
	}

	// The codec is registered before it is complete, so that a recursive type refers to it and the recursion ends.
	c = &codec{t: t, tag: k.tag}
	k.known[t] = c

	// The first match decides: this package's own types and marshalers come before the kind of the type. The empty
	// cases keep the zero form, formScalar.
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[Blob]():
	case t == reflect.TypeFor[Counter]():
		c.form = formCounter
	case isHandle(t):
		var item reflect.Type
		c.form = formHandle
		c.of, item = reflect.Zero(t).Interface().(handle).describe()
		if item != nil {
			c.elem, err = k.compile(item, path+"[]")
		}
	case kind == reflect.Struct && t.ConvertibleTo(reflect.TypeFor[Blob]()):
		err = unsupported(t, path, "only app.Blob keeps an attachment; declare an alias of it")
	case isMarshaler(t) && !marshalsOnlyAPart(t):
		c.form = formMarshaler
	case kind >= reflect.Bool && kind <= reflect.Float64 && kind != reflect.Uintptr, kind == reflect.String, isBytes(t):
	case kind == reflect.Struct:
		err = k.compileStruct(c, path)
	case kind == reflect.Pointer && t.Elem().Kind() != reflect.Pointer:
		c.form = formPointer
		c.elem, err = k.compile(t.Elem(), path)
	case kind == reflect.Slice || kind == reflect.Array:
		c.form = formSlice
		c.elem, err = k.compile(t.Elem(), path+"[]")
	case kind == reflect.Map:
		c.form, err = formMap, k.addKeyAndElem(c, path)
	case kind == reflect.Interface && t.NumMethod() == 0:
		c.form = formAny
	default:
		err = unsupported(t, path, "a document holds booleans, numbers, strings, structs, maps, slices and pointers to these; skip a field with `doc:\"-\"`")
	}
	return c, err
}

// compileStruct completes the codec of a struct that is stored field by field.
func (k compiler) compileStruct(c *codec, path string) error {
	t := c.t
	c.form, c.marshaler = formStruct, marshalerOf(t)
	switch err := k.addFields(c, t, nil, path); {
	case err != nil:
		return err
	case c.storesAll():
		c.marshaler = noMarshaler
	case hasAmbiguousMarshaler(t):
		return unsupported(t, path, "it does not inherit the marshalers of all embedded structs; give those fields names")
	}
	if len(c.fields) == 0 && t.NumField() > 0 && !hasExportedFields(t) && c.marshaler == noMarshaler {
		return unsupported(t, path, "it has no exported fields, and no methods that marshal and unmarshal it as text, JSON or binary")
	}
	return nil
}

func isHandle(t reflect.Type) bool {
	return t.PkgPath() == reflect.TypeFor[Text]().PkgPath() && t.Implements(reflect.TypeFor[handle]())
}

func isMarshaler(t reflect.Type) bool {
	return implements[encoding.TextMarshaler, encoding.TextUnmarshaler](t)
}

// marshalsOnlyAPart reports whether a marshaler is a struct that inherits MarshalText from an embedded field, and is
// more than that field.
func marshalsOnlyAPart(t reflect.Type) bool {
	if t.Kind() != reflect.Struct || declares(t, "MarshalText") {
		return false
	}
	inherits, more := false, false
	for f := range t.Fields() {
		switch {
		case f.Anonymous && isMarshaler(f.Type):
			inherits, more = true, more || inherits || marshalsOnlyAPart(f.Type)
		case f.Anonymous && f.Type.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
			return true // a pointer, which is nil when UnmarshalText is called
		case !tagOf(f).skip:
			more = more || f.IsExported() || (f.Anonymous && hasExportedFields(f.Type))
		}
	}
	return inherits && more
}

// declares reports whether a method is the type's own. Package reflect does not say, but a promoted method has no
// source file.
func declares(t reflect.Type, method string) bool {
	return slices.ContainsFunc([]reflect.Type{t, reflect.PointerTo(t)}, func(t reflect.Type) bool {
		m, ok := t.MethodByName(method)
		if !ok {
			return false
		}
		file, _ := runtime.FuncForPC(m.Func.Pointer()).FileLine(m.Func.Pointer())
		return file != "<autogenerated>"
	})
}

func hasExportedFields(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
}

func isBytes(t reflect.Type) bool {
	return (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && t.Elem() == reflect.TypeFor[byte]()
}

func (k compiler) addKeyAndElem(c *codec, path string) (err error) {
	key := c.t.Key()
	if kind := key.Kind(); kind != reflect.String && (kind < reflect.Int || kind > reflect.Uint64) && (!isMarshaler(key) || marshalsOnlyAPart(key)) {
		return unsupported(c.t, path, "a key must be a string, an integer, or have its own MarshalText and UnmarshalText")
	}
	if c.key, err = k.compile(key, path); err == nil {
		c.elem, err = k.compile(c.t.Elem(), path+"[]")
	}
	return err
}

// isScalar reports whether the type's values are stored as scalars.
func (c *codec) isScalar() bool {
	if c.form == formPointer {
		return c.elem.isScalar()
	}
	return c.form <= formMarshaler
}
