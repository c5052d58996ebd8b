package app

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// A field is a member of a struct, or of a struct that it embeds.
type field struct {
	key   string   // of a new value
	keys  []string // all that may hold the value, the preferred one first
	index []int
	id    bool // it identifies the struct in a slice
	codec *codec

	// Releases up to 0.3.0 stored a struct that is embedded by pointer under its name. Such values stay there.
	embedding embedding
	within    string // the name of the struct that promotes the field, or ""
}

// embedding says where the members of a field's struct are stored.
type embedding int

const (
	nested   embedding = iota // under the field's key
	embedded                  // the field is an embedded pointer, and compile has yet to decide
	inline                    // among the members of the struct that embeds it, as in JSON
)

// A tagError is an ErrType for a mistake in a tag, which no marshaler makes up for.
type tagError struct{ error }

func (e tagError) Unwrap() error { return e.error }

// A fieldTag is the meaning of a field's doc and json tags.
type fieldTag struct {
	key     string // or ""
	options []string
	skip    bool
	// misread means that a stored value may lie under the field's name: releases up to 0.3.0 passed over a json key beside a doc tag.
	misread bool
}

func tagOf(f reflect.StructField) fieldTag {
	json := f.Tag.Get("json")
	jsonKey, _, _ := strings.Cut(json, ",")
	doc, ours := f.Tag.Lookup("doc")
	if !ours {
		return fieldTag{key: jsonKey, skip: json == "-"}
	}
	parts := strings.Split(doc, ",")
	tag := fieldTag{key: parts[0], options: parts[1:], skip: doc == "-"}
	if tag.key == "" && json != "-" && jsonKey != "" {
		tag.key, tag.misread = jsonKey, jsonKey != f.Name
	}
	return tag
}

// addFields adds the fields of a struct, which is c's type or embedded in it at index.
func (k compiler) addFields(c *codec, t reflect.Type, index []int, path string) error {
	for f := range t.Fields() {
		tag, path := tagOf(f), path+"."+f.Name
		if !tag.skip && isUnreachable(f) {
			return unsupported(f.Type, path, "it is embedded and unexported, and so cannot be set; give the field an exported name, or skip it with `doc:\"-\"`")
		}
		isStruct := f.Anonymous && f.Type.Kind() == reflect.Struct
		if tag.skip || (!f.IsExported() && !isStruct) {
			continue
		}

		// A struct with a marshaler may have fields that a document cannot hold. So their types are compiled on a copy
		// of the known codecs, which is kept only if the field is.
		trial := k
		if c.marshaler != noMarshaler {
			trial.known = maps.Clone(k.known) // a failure leaves unfinished codecs behind
		}
		next := field{index: slices.Concat(index, f.Index)}
		var err error
		next.codec, err = trial.compile(f.Type, path)

		// The fields of an embedded struct are promoted, as in JSON, unless it is exported and has a key or a form of
		// its own.
		switch {
		case !f.IsExported() || (err == nil && isStruct && tag.key == "" && next.codec.form == formStruct):
			err = k.addFields(c, f.Type, next.index, path)
		case err != nil && c.marshaler != noMarshaler && !errors.As(err, new(tagError)):
			continue // the marshaler stores it
		case err == nil:
			err = c.addField(next, f, tag, path)
		}
		if err != nil {
			return err
		}

		if c.marshaler != noMarshaler {
			maps.Copy(k.known, trial.known)
		}
	}
	return nil
}

// addField adds a field with the keys and options of its tags.
func (c *codec) addField(next field, f reflect.StructField, tag fieldTag, path string) error {
	next.key = cmp.Or(tag.key, f.Name)
	next.keys = []string{next.key}
	if tag.misread {
		next.keys = []string{f.Name, next.key}
	}

	if len(next.index) > 1 {
		next.within = c.t.Field(next.index[0]).Name
	}
	if f.Anonymous && tag.key == "" && len(tag.options) == 0 && next.codec.form == formPointer {
		next.embedding = embedded
	}

	for _, option := range tag.options {
		switch earlier, isRename := strings.CutPrefix(option, "was="); {
		case isRename && earlier != "":
			next.key, next.keys = earlier, append(next.keys, earlier) // the oldest key is the one that all versions read
		case option == "text" && f.Type.Kind() == reflect.String:
			next.codec = &codec{t: f.Type, form: formText}
		case option == "counter" && f.Type.Kind() == reflect.Int64:
			next.codec = &codec{t: f.Type, form: formCounter}
		case option == "id" && next.codec.form <= formMarshaler:
			next.id = true
		case option != "":
			return tagError{unsupported(f.Type, path, fmt.Sprintf(`the option %q does not apply; "text" suits a string, "counter" an int64, "id" a string or number, and "was=KEY" any field`, option))}
		}
	}

	for _, key := range next.keys {
		if c.fieldOf(key) != nil {
			return tagError{unsupported(c.t, path, fmt.Sprintf("two fields have the key %q", key))}
		}
	}
	c.fields = append(c.fields, next)
	return nil
}

// isUnreachable reports whether a field promotes data that package reflect cannot set.
func isUnreachable(f reflect.StructField) bool {
	switch {
	case !f.Anonymous || f.IsExported():
		return false
	case f.Type.Kind() == reflect.Pointer:
		return hasExportedFields(f.Type) || isMarshaler(f.Type.Elem()) || marshalerOf(f.Type.Elem()) != noMarshaler
	}
	return !hasExportedFields(f.Type) && isMarshaler(f.Type)
}

// fieldOf returns the field that has a key, or nil.
func (c *codec) fieldOf(key string) *field {
	for i, f := range c.fields {
		if slices.Contains(f.keys, key) {
			return &c.fields[i]
		}
	}
	return nil
}

// embed decides where the fields of embedded structs are, once all codecs are complete. If any two keys would be equal,
// the structs of embedded pointers stay nested.
func (c *codec) embed() {
	unique := c.addKeys(make(map[string]bool))
	for i := range c.fields {
		f := &c.fields[i]
		if f.promotes() && unique {
			f.embedding = inline
		}
		if f.within != "" && c.fieldOf(f.within) != nil {
			f.within = ""
		}
	}
}

// promotes reports whether the field is an embedded pointer to a struct that is stored field by field.
func (f field) promotes() bool {
	return f.embedding != nested && f.codec.elem.form == formStruct && f.codec.elem.marshaler == noMarshaler && len(f.codec.elem.fields) > 0
}

// addKeys adds the keys of a struct and of those that it embeds, and reports whether all are new.
func (c *codec) addKeys(seen map[string]bool) bool {
	for _, f := range c.fields {
		for _, key := range f.keys {
			if seen[key] {
				return false
			}
			seen[key] = true
		}
		if f.promotes() && !f.codec.elem.addKeys(seen) {
			return false
		}
	}
	return true
}

// keyIn returns the key under which a struct's node has the field, or will get it. An empty value, as another version
// writes it with its struct, hides no other.
func (f field) keyIn(n *docvalue.Node) string {
	if len(f.keys) == 1 {
		return f.key
	}
	found := f.key
	for _, key := range slices.Backward(f.keys) {
		if v := n.Get(key); v != nil && (!isEmpty(v) || isEmpty(n.Get(found))) {
			found = key
		}
	}
	return found
}

func isEmpty(n *docvalue.Node) bool {
	switch n.Type() {
	case docvalue.Scalar, docvalue.Object:
		return false
	case docvalue.Counter:
		return n.Scalar() == int64(0)
	}
	return n.Len() == 0
}

// holder returns the node that has the field: the struct's own, or that of the struct which promotes it.
func (f field) holder(n *docvalue.Node) *docvalue.Node {
	if f.within == "" || n.Get(f.keyIn(n)) != nil || n.Get(f.within).Type() != docvalue.Object {
		return n
	}
	return n.Get(f.within)
}

// get returns the field's value in a struct's node.
func (f field) get(n *docvalue.Node) *docvalue.Node {
	n = f.holder(n)
	v := n.Get(f.keyIn(n))
	if v == nil && f.embedding == inline && f.codec.elem.hasFieldsIn(n) {
		return n
	}
	return v
}

func (c *codec) hasFieldsIn(n *docvalue.Node) bool {
	return slices.ContainsFunc(c.fields, func(f field) bool { return f.get(n) != nil })
}

// isInline reports whether the members of the field's struct belong into this node.
func (f field) isInline(n *docvalue.Node) bool {
	return f.embedding == inline && f.holder(n).Get(f.key) == nil
}

// set returns a struct's node in which get finds v. It removes the values under other keys that would show instead.
func (f field) set(n, v *docvalue.Node) *docvalue.Node {
	if holder := f.holder(n); holder != n {
		return n.With(f.within, f.set(holder, v))
	}
	key := f.keyIn(n)
	n = n.WithField(key, v)
	for other := f.keyIn(n); other != key && n.Get(other) != nil; other = f.keyIn(n) {
		n = n.With(other, nil)
	}
	if v != nil {
		return n
	}
	if f.holder(n) != n && f.get(n) != nil {
		return f.set(n, nil)
	}
	if f.embedding == inline {
		for _, promoted := range f.codec.elem.fields {
			n = promoted.set(n, nil)
		}
	}
	return n
}

// hidden returns the keys under which other versions of the app have stored values that the field does not show.
func (f field) hidden(n *docvalue.Node) (keys []string) {
	for _, key := range f.keys {
		if v := n.Get(key); !isEmpty(v) && !docvalue.Equal(v, n.Get(f.keyIn(n))) {
			keys = append(keys, key)
		}
	}
	if f.embedding == inline && !f.isInline(n) {
		for _, promoted := range f.codec.elem.fields {
			if !isEmpty(promoted.get(n)) {
				keys = append(keys, promoted.keyIn(n))
			}
		}
	}
	return keys
}

// storedPath returns a path in which each key of a field is the one that holds its value.
func (c *codec) storedPath(n *docvalue.Node, path []string) []string {
	path = slices.Clone(path)
	for i := 0; i < len(path) && c != nil; i++ {
		if c.form == formPointer {
			c = c.elem
		}
		if f := c.fieldOf(path[i]); f != nil {
			path[i], c = f.keyIn(n), f.codec
		} else {
			c = c.elem
		}
		n = n.Get(path[i])
	}
	return path
}
