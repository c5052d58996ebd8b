package control

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/docvalue"
)

// marshalable returns a document's value with tags in place of its infinities, which JSON lacks.
func marshalable(v any) any {
	switch v := v.(type) {
	case map[string]any:
		members := make(map[string]any, len(v))
		for key, member := range v {
			members[key] = marshalable(member)
		}
		return members
	case []any:
		elements := make([]any, len(v))
		for i, element := range v {
			elements[i] = marshalable(element)
		}
		return elements
	}
	return docvalue.PlainScalar(v)
}

// parseValue reads JSON as a document holds it: scalars, arrays of scalars, and objects of any of these.
// It refuses what would be read back as something else.
func parseValue(text string) (any, error) {
	r := valueReader{text, json.NewDecoder(strings.NewReader(text))}
	r.dec.UseNumber()
	first, err := r.token()
	if err != nil {
		return nil, err
	}
	v, err := r.value(first, nil)
	if err != nil {
		return nil, err
	}
	if _, err := r.dec.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("more than one JSON value")
	}
	return v, nil
}

// valueReader reads JSON by tokens, since json.Unmarshal hides repeated keys.
type valueReader struct {
	text string
	dec  *json.Decoder
}

// token returns a delimiter, or a scalar as a document holds it.
func (r valueReader) token() (json.Token, error) {
	start := r.dec.InputOffset()
	t, err := r.dec.Token()
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, fmt.Errorf("not JSON: %w", err)
	}
	switch t := t.(type) {
	case json.Number:
		return number(t)
	case string:
		if replaced(r.text[start:r.dec.InputOffset()], t) {
			return nil, errors.New("a string is not valid Unicode")
		}
	}
	return t, nil
}

// value reads the value at path that begins with first.
func (r valueReader) value(first json.Token, path []string) (any, error) {
	switch first {
	case json.Delim('{'):
		return r.object(path)
	case json.Delim('['):
		return r.array(path)
	}
	return first, nil
}

func (r valueReader) object(path []string) (any, error) {
	members := make(map[string]any)
	for {
		t, err := r.token()
		key, isKey := t.(string)
		if err != nil || !isKey { // the decoder admits nothing but a key or the end
			return members, err
		}
		below := append(slices.Clip(path), key)
		if _, repeated := members[key]; repeated {
			return nil, fmt.Errorf("the key %s occurs twice", Pointer(below))
		}
		if len(below) > commit.DepthMax {
			return nil, fmt.Errorf("objects are nested more than %d deep", commit.DepthMax)
		}
		if t, err = r.token(); err == nil {
			members[key], err = r.value(t, below)
		}
		if err != nil {
			return nil, err
		}
	}
}

func (r valueReader) array(path []string) (any, error) {
	elements := []any{}
	for {
		t, err := r.token()
		if err != nil || t == json.Delim(']') {
			return elements, err
		}
		if t == json.Delim('{') {
			if v, err := r.object(append(slices.Clip(path), strconv.Itoa(len(elements)))); err == nil && isAttachment(v) {
				elements = append(elements, v)
				continue
			}
		}
		if _, nested := t.(json.Delim); nested {
			return nil, fmt.Errorf("%s/%d is an object or array inside an array, but lists hold only "+
				"strings, numbers, booleans and null: use an object with a key for each element", Pointer(path), len(elements))
		}
		elements = append(elements, t)
	}
}

// isAttachment reports whether v looks like the JSON of a commit.Blob, the only object that a list can hold.
func isAttachment(v any) bool {
	members, _ := v.(map[string]any)
	_, ok := members["attachment"].(string)
	return ok
}

// number is a JSON number as an int64, or as the float64 that is written by the same decimal number.
func number(n json.Number) (any, error) {
	if i, err := n.Int64(); err == nil {
		return i, nil
	}
	f, err := n.Float64()
	if err != nil {
		return nil, fmt.Errorf("number %s is too large: store it as a string", n)
	}
	if kept := strconv.FormatFloat(f, 'g', -1, 64); decimalOf(n.String()) != decimalOf(kept) {
		return nil, fmt.Errorf("number %s would be rounded to %s: store it as a string", n, kept)
	}
	return f, nil
}

// decimal is a decimal number: the same for all ways to write it.
type decimal struct {
	negative bool
	digits   string // without zeros at either end
	power    int    // of ten, by which they count; 0 for 0
}

// decimalOf reads a JSON number of which the exponent is not absurd: it is that of a float64.
func decimalOf(text string) (d decimal) {
	text, d.negative = strings.CutPrefix(text, "-")
	mantissa, exponent, _ := strings.Cut(strings.ToLower(text), "e")
	d.power, _ = strconv.Atoi(exponent) // 0 without one
	whole, part, _ := strings.Cut(mantissa, ".")
	all := strings.TrimRight(whole+part, "0")
	d.power += len(whole) - len(all)
	if d.digits = strings.TrimLeft(all, "0"); d.digits == "" {
		return decimal{}
	}
	return d
}

// replaced reports whether decoding a JSON text has put a replacement character in the place of something else.
func replaced(text, decoded string) bool {
	const mark = string(utf8.RuneError)
	return strings.Count(decoded, mark) > strings.Count(text, mark)+strings.Count(strings.ToLower(text), `\ufffd`)
}
