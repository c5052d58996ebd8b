package app

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// A marshaler is a pair of methods that store the part of a struct that its fields do not, such as unexported ones. Its
// output lies beside the fields, under this key, so these still merge one by one and every release reads them.
type marshaler string

const (
	noMarshaler     marshaler = ""
	jsonMarshaler   marshaler = "$json"
	binaryMarshaler marshaler = "$binary"
)

func implements[A, B any](t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[A]()) && p.Implements(reflect.TypeFor[B]())
}

// ownMarshaler returns the marshaler that a type declares itself.
func ownMarshaler(t reflect.Type) marshaler {
	switch {
	case implements[json.Marshaler, json.Unmarshaler](t) && declares(t, "MarshalJSON"):
		return jsonMarshaler
	case implements[encoding.BinaryMarshaler, encoding.BinaryUnmarshaler](t) && declares(t, "MarshalBinary"):
		return binaryMarshaler
	}
	return noMarshaler
}

// embeddedMarshalers returns the marshalers of the structs that a struct embeds and stores as its own fields.
func embeddedMarshalers(t reflect.Type) (list []marshaler) {
	for f := range t.Fields() {
		tag := tagOf(f)
		if !f.Anonymous || tag.skip || tag.key != "" || isMarshaler(f.Type) || isHandle(f.Type) || f.Type == reflect.TypeFor[Blob]() {
			continue
		}
		if m := marshalerOf(f.Type); m != noMarshaler {
			list = append(list, m)
		}
	}
	return list
}

// marshalerOf returns a struct's own marshaler, or else the one that it inherits.
func marshalerOf(t reflect.Type) marshaler {
	if t.Kind() != reflect.Struct {
		return noMarshaler
	}
	own, inherited := ownMarshaler(t), embeddedMarshalers(t)
	if own == noMarshaler && len(inherited) > 0 {
		return inherited[0]
	}
	return own
}

// hasAmbiguousMarshaler reports whether a struct embeds a marshaler that its own methods do not call.
func hasAmbiguousMarshaler(t reflect.Type) bool {
	switch inherited := embeddedMarshalers(t); {
	case len(inherited) == 0 || ownMarshaler(t) != noMarshaler:
		return false
	case len(inherited) > 1:
		return true
	case inherited[0] == jsonMarshaler:
		return !implements[json.Marshaler, json.Unmarshaler](t)
	}
	return !implements[encoding.BinaryMarshaler, encoding.BinaryUnmarshaler](t)
}

// storesAll reports whether the codec has all fields of its struct, and of those that it embeds.
func (c *codec) storesAll() bool {
	var count func(t reflect.Type) int
	count = func(t reflect.Type) (n int) {
		for f := range t.Fields() {
			switch {
			case f.Name == "_" || f.Tag.Get("doc") == "-":
			case f.Anonymous && f.Type.Kind() == reflect.Struct && c.promotesFrom(f):
				n += count(f.Type)
			default:
				n++
			}
		}
		return n
	}
	return count(c.t) == len(c.fields)
}

// promotesFrom reports whether an embedded struct is no field of the codec itself.
func (c *codec) promotesFrom(embedded reflect.StructField) bool {
	for _, f := range c.fields {
		if f.codec.t == embedded.Type && c.t.FieldByIndex(f.index).Anonymous {
			return false
		}
	}
	return true
}

// marshal calls the marshaler. It turns a panic into an error, since it is also called for values that the app never made.
func (m marshaler) marshal(v reflect.Value) (data []byte, err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("the marshaler panics: %v", r)
		}
	}()
	if m == jsonMarshaler {
		return json.Marshal(addressable(v).Addr().Interface())
	}
	return addressable(v).Addr().Interface().(encoding.BinaryMarshaler).MarshalBinary()
}

// unmarshal sets a zero struct to the marshaler's output in its node, if there is any. After an error it is still zero.
func (m marshaler) unmarshal(n *docvalue.Node, v reflect.Value) (err error) {
	if m == noMarshaler || n.Get(string(m)) == nil {
		return nil
	}
	data, _ := scalarAs[[]byte](n.Get(string(m)))
	if m == jsonMarshaler {
		err = json.Unmarshal(data, v.Addr().Interface())
	} else {
		err = v.Addr().Interface().(encoding.BinaryUnmarshaler).UnmarshalBinary(data)
	}
	if err != nil {
		v.SetZero()
	}
	return err
}

// marshaled returns the output of a struct's marshaler, or nil if the stored fields alone give the same.
func (c *codec) marshaled(v reflect.Value) *docvalue.Node {
	if c.marshaler == noMarshaler {
		return nil
	}
	fields := reflect.New(c.t).Elem()
	for _, f := range c.fields {
		fields.FieldByIndex(f.index).Set(v.FieldByIndex(f.index))
	}
	if reflect.DeepEqual(fields.Interface(), v.Interface()) {
		return nil
	}
	data, err := c.marshaler.marshal(v)
	if err != nil {
		return docvalue.NewInvalid(fmt.Errorf("%s: %w: %w", c.t, ErrValue, err))
	}
	if without, err := c.marshaler.marshal(fields); err == nil && bytes.Equal(without, data) {
		return nil
	}
	if c.marshaler == jsonMarshaler {
		return docvalue.NewScalar(string(data))
	}
	return docvalue.NewScalar(data)
}
