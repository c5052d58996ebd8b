package commit

import (
	"encoding/binary"
	"fmt"
	"math"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/crdt/pack"
)

// A value is encoded as a type byte and its payload:
//
//	0 null   1 false   2 true
//	3 integer: zigzag varint
//	4 real: 8 bytes, big-endian IEEE 754; not NaN, of which there are many
//	5 string: length, UTF-8
//	6 bytes: length, bytes
//	7 blob: see Blob; version 1 rejects it, like any unknown byte
//
// Equal values have equal bytes, so that sets can compare them.
const (
	valueNull = iota
	valueFalse
	valueTrue
	valueInt
	valueReal
	valueString
	valueBytes
	valueBlob
)

// AppendValue appends a value: nil, bool, int, int64, float64, string, []byte or Blob.
func AppendValue(b []byte, v any) ([]byte, error) {
	switch v := v.(type) {
	case nil:
		return append(b, valueNull), nil
	case bool:
		if v {
			return append(b, valueTrue), nil
		}
		return append(b, valueFalse), nil
	case int:
		return binary.AppendVarint(append(b, valueInt), int64(v)), nil
	case int64:
		return binary.AppendVarint(append(b, valueInt), v), nil
	case float64:
		if math.IsNaN(v) {
			return b, fmt.Errorf("encode NaN: %w", ErrMalformed)
		}
		if v == 0 {
			v = 0 // there is no negative zero
		}
		return binary.BigEndian.AppendUint64(append(b, valueReal), math.Float64bits(v)), nil
	case string:
		if !utf8.ValidString(v) {
			return b, fmt.Errorf("encode a string that is not UTF-8: %w", ErrMalformed)
		}
		return pack.AppendSized(append(b, valueString), v), nil
	case []byte:
		return pack.AppendSized(append(b, valueBytes), v), nil
	case Blob:
		return v.append(b)
	}
	return b, fmt.Errorf("encode a value of type %T: %w", v, ErrMalformed)
}

// Value decodes data, which AppendValue, ParseOps or ParseEdit must have accepted, to nil, bool, int64,
// float64, string, []byte or Blob.
func Value(data []byte) any {
	switch data[0] {
	case valueFalse:
		return false
	case valueTrue:
		return true
	case valueInt:
		n, _ := binary.Varint(data[1:])
		return n
	case valueReal:
		return math.Float64frombits(binary.BigEndian.Uint64(data[1:]))
	case valueString, valueBytes:
		_, size := binary.Uvarint(data[1:])
		if data[0] == valueString {
			return string(data[1+size:])
		}
		return append([]byte{}, data[1+size:]...)
	case valueBlob:
		return blobOf(data[:blobSize(data)])
	}
	return nil
}

// Bytes returns the value in data, without copying, if it is a []byte.
func Bytes(data string) (s string, ok bool) {
	if data[0] != valueBytes {
		return "", false
	}
	at := 1
	for data[at] >= 0x80 { // of its length
		at++
	}
	return data[at+1:], true
}

// IsValue reports whether data encodes exactly one value other than a Blob: see IsBlob.
func IsValue(data []byte) bool { return len(data) > 0 && valueSize(data) == len(data) }

// Values splits the data of a list insertion into values.
func Values(data []byte) [][]byte {
	var values [][]byte
	for len(data) > 0 {
		n := valueSize(data)
		if n == 0 {
			n = blobSize(data)
		}
		values = append(values, data[:n:n])
		data = data[n:]
	}
	return values
}

// valueSize returns the size of the value that data begins with, or 0 if there is none or it is a Blob.
func valueSize(data []byte) int {
	if len(data) == 0 {
		return 0
	}

	// Every value has one encoding, so negative zero and padded varints are refused, as is NaN.
	switch data[0] {
	case valueNull, valueFalse, valueTrue:
		return 1
	case valueReal:
		if len(data) < 9 {
			return 0
		}
		bits := binary.BigEndian.Uint64(data[1:])
		f := math.Float64frombits(bits)
		negativeZero := f == 0 && bits != 0
		if math.IsNaN(f) || negativeZero {
			return 0
		}
		return 9
	case valueInt, valueString, valueBytes:
		n, size := binary.Uvarint(data[1:])
		padded := size > 1 && data[size] == 0
		if size <= 0 || padded {
			return 0
		}

		if data[0] == valueInt {
			return 1 + size
		}
		text := data[1+size:]
		if n > uint64(len(text)) {
			return 0
		}
		if data[0] == valueString && !utf8.Valid(text[:n]) {
			return 0
		}
		return 1 + size + int(n)
	}
	return 0
}
