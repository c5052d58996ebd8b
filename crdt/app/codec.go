package app

import (
	"cmp"
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/docvalue"
)

// A codec converts between one Go type and a document's values: see decode.go and encode.go.
type codec struct {
	t      reflect.Type
	form   form
	tag    docvalue.Tag
	of     docvalue.Type // of a handle
	elem   *codec        // of a pointer, slice, map or collection
	key    *codec        // of a map
	fields []field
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

type field struct {
	key   string
	index []int
	id    bool // it identifies the struct in a slice
	codec *codec
}

// handle is a type of this package that wraps a node.
type handle interface {
	// describe returns the node's type, and the Go type of its items or nil.
	describe() (docvalue.Type, reflect.Type)
	stored() *docvalue.Node
}

type binder interface {
	bind(n *docvalue.Node, items *codec)
}

// compile returns the codec of a type, or an error that names the part which a document cannot hold.
func compile(t reflect.Type, tag docvalue.Tag) (*codec, error) {
	return compiler{tag, make(map[reflect.Type]*codec)}.compile(t, t.String())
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
	c = &codec{t: t, tag: k.tag}
	k.known[t] = c
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[Blob]():
	case t == reflect.TypeFor[Counter]():
		c.form = formCounter
	case t.PkgPath() == reflect.TypeFor[Text]().PkgPath() && t.Implements(reflect.TypeFor[handle]()):
		var item reflect.Type
		c.form = formHandle
		if c.of, item = reflect.Zero(t).Interface().(handle).describe(); item != nil {
			c.elem, err = k.compile(item, path+"[]")
		}
	case isMarshaler(t):
		c.form = formMarshaler
	case kind >= reflect.Bool && kind <= reflect.Float64 && kind != reflect.Uintptr, kind == reflect.String, isBytes(t):
	case kind == reflect.Struct:
		c.form, err = formStruct, k.addFields(c, t, nil, path)
		if err == nil && len(c.fields) == 0 && t.NumField() > 0 && !slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported) {
			err = unsupported(t, path, "it has no exported fields, and no MarshalText and UnmarshalText")
		}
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

func isMarshaler(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[encoding.TextMarshaler]()) && p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

func isBytes(t reflect.Type) bool {
	return (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && t.Elem() == reflect.TypeFor[byte]()
}

func (k compiler) addKeyAndElem(c *codec, path string) (err error) {
	key := c.t.Key()
	if kind := key.Kind(); kind != reflect.String && (kind < reflect.Int || kind > reflect.Uint64) && !isMarshaler(key) {
		return unsupported(c.t, path, "a key must be a string, an integer, or have MarshalText and UnmarshalText")
	}
	if c.key, err = k.compile(key, path); err == nil {
		c.elem, err = k.compile(c.t.Elem(), path+"[]")
	}
	return err
}

// addFields adds the fields of a struct, which is c's type or embedded in it at index.
func (k compiler) addFields(c *codec, t reflect.Type, index []int, path string) error {
	for f := range t.Fields() {
		tag, ours := f.Tag.Lookup("doc")
		if !ours {
			tag, _, _ = strings.Cut(f.Tag.Get("json"), ",")
		}
		key, option, _ := strings.Cut(tag, ",")
		embedded := f.Anonymous && f.Type.Kind() == reflect.Struct
		if tag == "-" || !f.IsExported() && !embedded {
			continue
		}
		next, path := field{key: cmp.Or(key, f.Name), index: slices.Concat(index, f.Index)}, path+"."+f.Name
		var err error
		switch next.codec, err = k.compile(f.Type, path); {
		case !f.IsExported() || err == nil && embedded && key == "" && next.codec.form == formStruct:
			if err = k.addFields(c, f.Type, next.index, path); err == nil {
				continue
			}
		case err != nil:
		case slices.ContainsFunc(c.fields, func(o field) bool { return o.key == next.key }):
			err = unsupported(c.t, path, fmt.Sprintf("two fields have the key %q", next.key))
		case option == "text" && f.Type.Kind() == reflect.String:
			next.codec = &codec{t: f.Type, form: formText}
		case option == "id" && next.codec.form <= formMarshaler:
			next.id = true
		case option != "":
			err = unsupported(f.Type, path, fmt.Sprintf(`the option %q does not apply; "text" suits a string, and "id" a string or number`, option))
		}
		if err != nil {
			return err
		}
		c.fields = append(c.fields, next)
	}
	return nil
}

// isScalar reports whether the type's values are stored as scalars.
func (c *codec) isScalar() bool {
	if c.form == formPointer {
		return c.elem.isScalar()
	}
	return c.form <= formMarshaler
}
