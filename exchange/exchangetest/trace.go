package exchangetest

import (
	"encoding/binary"
	"reflect"
)

func (w *Network) trace(n *Node, action any) {
	if w.Trace != nil {
		w.record = binary.AppendUvarint(binary.AppendUvarint(w.record[:0], uint64(w.now)), uint64(n.Number))
		w.record = encode(w.record, reflect.ValueOf(&action).Elem())
		w.Trace.Write(w.record)
	}
}

// encode appends all that a value says, but for the bytes of blocks, for which their CIDs stand.
// Package fmt would spend most of a run on the text forms of CIDs and peer IDs.
func encode(buf []byte, v reflect.Value) []byte {
	switch kind := v.Kind(); {
	case v.CanInt():
		return binary.AppendVarint(buf, v.Int())
	case v.CanUint():
		return binary.AppendUvarint(buf, v.Uint())
	case !v.IsValid() || kind != reflect.Struct && v.IsZero():
		return append(buf, 0)
	case kind == reflect.String:
		return append(binary.AppendUvarint(buf, uint64(v.Len())), v.String()...)
	case kind == reflect.Interface:
		return encode(append(buf, v.Elem().Type().String()...), v.Elem())
	case kind == reflect.Struct:
		for i := range v.NumField() {
			buf = encode(buf, v.Field(i))
		}
	case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
		for i := range v.Len() {
			buf = encode(buf, v.Index(i))
		}
	}
	return append(buf, 1)
}
