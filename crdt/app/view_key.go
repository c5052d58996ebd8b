package app

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt/replica"
)

// Key is the parts by which a row is sorted, the most significant first. A part is a bool, a number, a string, a [Text] or
// a [time.Time], or one of these in [Desc]. Numbers of all types compare by value, and strings by their bytes. Rows with
// equal keys are sorted by their pages' IDs, so all devices show one order.
type Key []any

// Desc reverses the order of a part of a [Key]. A [Range.Prefix] must wrap that part too.
func Desc(part any) any { return descending{part} }

type descending struct{ part any }

// A part is one of these tags and bytes that sort as its value does. No part begins with another, so the parts of a key can
// be joined, and a part's order is reversed by inverting its bits.
const (
	tagBool = iota + 1
	tagNumber
	tagTime
	tagString
)

func (k Key) append(b []byte) (_ []byte, err error) {
	for _, part := range k {
		if b, err = appendPart(b, part); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func appendPart(b []byte, part any) ([]byte, error) {
	switch part := part.(type) {
	case descending:
		ascending, err := appendPart(nil, part.part)
		return appendInverted(b, ascending), err
	case time.Time:
		return binary.BigEndian.AppendUint32(appendSigned(append(b, tagTime), part.Unix()), uint32(part.Nanosecond())), nil
	case Text:
		return appendPart(b, part.String())
	}

	switch v := reflect.ValueOf(part); {
	case v.Kind() == reflect.Bool && v.Bool():
		return append(b, tagBool, 1), nil
	case v.Kind() == reflect.Bool:
		return append(b, tagBool, 0), nil
	case v.Kind() == reflect.String:
		return append(append(append(b, tagString), strings.ReplaceAll(v.String(), "\x00", "\x00\xff")...), 0, 1), nil
	case v.CanInt():
		rest := v.Int() & restMask
		return appendNumber(b, float64(v.Int()-rest), float64(rest)), nil
	case v.CanUint():
		rest := v.Uint() & restMask
		return appendNumber(b, float64(v.Uint()-rest), float64(rest)), nil
	case v.CanFloat() && !math.IsNaN(v.Float()):
		return appendNumber(b, v.Float(), 0), nil
	}
	return nil, fmt.Errorf("%w: a key holds booleans, numbers but NaN, strings and times, and no %T", ErrValue, part)
}

func appendInverted(b, part []byte) []byte {
	for _, c := range part {
		b = append(b, ^c)
	}
	return b
}

// spans returns the keys of a range. It has one span for each direction in which the view may sort the part of Min and Max.
func (r Range) spans() ([]replica.Span, error) {
	prefix, err := r.Prefix.append(nil)
	if err != nil || (r.Min == nil && r.Max == nil) {
		return []replica.Span{{First: prefix, Last: prefix}}, err
	}

	var bounds [2][]byte
	for i, value := range []any{r.Min, r.Max} {
		if d, ok := value.(descending); ok {
			value = d.part
		}
		if value == nil {
			continue
		}
		if bounds[i], err = appendPart(nil, value); err != nil {
			return nil, err
		}
	}

	// Without a bound, the tag of the other one covers all values of its kind.
	least, greatest := bounds[0], bounds[1]
	if least == nil {
		least = greatest[:min(1, len(greatest))]
	}
	if greatest == nil {
		greatest = least[:min(1, len(least))]
	}
	switch {
	case len(least) == 0:
	case least[0] != greatest[0]:
		return nil, fmt.Errorf("%w: Min is %s and Max is %s; give both the type of the key's part", ErrValue, describeTag(least[0]), describeTag(greatest[0]))
	case bounds[1] != nil && bytes.Compare(least, greatest) > 0:
		return nil, fmt.Errorf("%w: Min is greater than Max; swap them, even for a part in Desc, and set Reverse for the opposite order", ErrValue)
	}
	return []replica.Span{
		{First: slices.Concat(prefix, least), Last: slices.Concat(prefix, greatest)},
		{First: appendInverted(slices.Clone(prefix), greatest), Last: appendInverted(slices.Clone(prefix), least)},
	}, nil
}

// checkTypes fails if a range without rows has a part whose tag no row has there. The rows that share the most with the
// range are its neighbours, so they stand for all.
func (r Range) checkTypes(neighbours [][]byte) error {
	var prefix []byte
	for i, part := range r.Prefix {
		encoded, _ := appendPart(nil, part) // spans has checked all parts
		if other, ok := otherTag(neighbours, prefix, encoded[0]); ok {
			return fmt.Errorf("%w: Prefix[%d] is %s, but the view's keys have %s there; write the part as the view's function does",
				ErrValue, i, describeTag(encoded[0]), describeTag(other))
		}
		prefix = append(prefix, encoded...)
	}

	for _, bound := range []any{r.Min, r.Max} {
		encoded, err := appendPart(nil, bound)
		if err != nil { // it is absent
			continue
		}
		if other, ok := otherTag(neighbours, prefix, encoded[0], ^encoded[0]); ok {
			return fmt.Errorf("%w: Min or Max is %s, but the view's keys have %s after Prefix; give a bound of that type, or a longer Prefix",
				ErrValue, describeTag(encoded[0]), describeTag(other))
		}
	}
	return nil
}

// otherTag returns a tag that follows a prefix in some places, unless one of the wanted tags does too.
func otherTag(places [][]byte, prefix []byte, wanted ...byte) (other byte, ok bool) {
	for _, place := range places {
		if rest, found := bytes.CutPrefix(place, prefix); found {
			if slices.Contains(wanted, rest[0]) {
				return 0, false
			}
			other = cmp.Or(other, rest[0]) // zero ends a key
		}
	}
	return other, other != 0
}

func describeTag(tag byte) string {
	if tag > tagString {
		return describeTag(^tag) + " in Desc"
	}
	return [...]string{tagBool: "a bool", tagNumber: "a number", tagTime: "a time", tagString: "a string"}[tag]
}

// restMask covers the low bits of a 64-bit integer. Without them it is an exact float64.
const restMask = 1<<11 - 1

// appendNumber appends the sum of two floats, as the nearest float and what that lacks, so that large integers keep their order.
func appendNumber(b []byte, high, low float64) []byte {
	sum := high + low // which also turns -0 into 0
	var lack int64
	if low != 0 {
		lack = int64(high - sum + low)
	}

	bits := math.Float64bits(sum) ^ 1<<63
	if sum < 0 {
		bits = ^math.Float64bits(sum)
	}
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint64(append(b, tagNumber), bits), uint16(lack+1<<15))
}

func appendSigned(b []byte, n int64) []byte { return binary.BigEndian.AppendUint64(b, uint64(n)^1<<63) }
