package docvalue

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	// nestingMax bounds the recursion. An operation with the deepest valid value stays well below it.
	nestingMax = 2 * commit.DepthMax
	// jsonValuesMax bounds the memory of one parse: a value of two bytes takes about a hundred.
	jsonValuesMax = 2 << 20
)

// parseJSON is json.Unmarshal with json.Number, but refuses what that would silently change: repeated keys, and
// strings that are not Unicode.
func parseJSON(data []byte) (any, error) {
	if !utf8.Valid(data) || hasLoneSurrogate(data) {
		return nil, fmt.Errorf("%w: a string is not UTF-8, or has half of a surrogate pair", ErrValue)
	}
	p := parser{dec: json.NewDecoder(bytes.NewReader(data))}
	p.dec.UseNumber()
	v, err := p.value(0)
	if err != nil {
		return nil, err
	}
	if _, err := p.dec.Token(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: data follows the JSON value", ErrValue)
	}
	return v, nil
}

type parser struct {
	dec    *json.Decoder
	values int
}

func (p *parser) token() (json.Token, error) {
	t, err := p.dec.Token()
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return nil, fmt.Errorf("%w: not JSON: %w", ErrValue, err)
	}
	return t, nil
}

func (p *parser) value(depth int) (v any, err error) {
	p.values++
	if p.values > jsonValuesMax {
		return nil, fmt.Errorf("the JSON has more than %d values: %w", jsonValuesMax, crdt.ErrFull)
	}
	if depth > nestingMax {
		return nil, fmt.Errorf("%w: the JSON is nested more than %d deep", ErrValue, nestingMax)
	}
	switch v, err = p.token(); v {
	case json.Delim('{'):
		v, err = p.object(depth + 1)
	case json.Delim('['):
		v, err = p.array(depth + 1)
	default:
		return v, err
	}
	if err == nil {
		_, err = p.token() // the closing bracket
	}
	return v, err
}

func (p *parser) object(depth int) (members, error) {
	m := make(members)
	for p.dec.More() {
		t, err := p.token()
		if err != nil {
			return nil, err
		}
		key, _ := t.(string) // the decoder admits nothing else here
		if _, repeated := m[key]; repeated {
			return nil, fmt.Errorf("%w: the key %.80q occurs twice", ErrValue, key)
		}
		if m[key], err = p.value(depth); err != nil {
			return nil, err
		}
	}
	return m, nil
}

func (p *parser) array(depth int) ([]any, error) {
	list := []any{}
	for p.dec.More() {
		v, err := p.value(depth)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	return list, nil
}

// hasLoneSurrogate reports whether JSON has an escape such as \ud83d without its other half.
func hasLoneSurrogate(data []byte) bool {
	const size = len(`\ud83d`)
	unit := func(b []byte) rune {
		if len(b) < size || b[0] != '\\' || b[1] != 'u' {
			return 0
		}
		v, _ := strconv.ParseUint(string(b[2:size]), 16, 16) // the decoder reports other digits
		return rune(v)
	}

	// Skip from escape to escape, so that the second backslash of \\ does not count as the start of one.
	for {
		i := bytes.IndexByte(data, '\\')
		if i < 0 || i == len(data)-1 {
			return false
		}
		switch first := unit(data[i:]); {
		case !utf16.IsSurrogate(first):
			data = data[i+2:]
		case utf16.DecodeRune(first, unit(data[i+size:])) == utf8.RuneError:
			return true
		default:
			data = data[i+2*size:]
		}
	}
}

// fields reads the members of a JSON object, and keeps the first error.
type fields struct {
	rest members
	err  error
}

// fieldsOf takes ownership of v.
func fieldsOf(v any) *fields {
	m, ok := v.(members)
	if !ok {
		return &fields{err: fmt.Errorf("%w: a JSON object is required", ErrValue)}
	}
	return &fields{rest: m}
}

func (f *fields) fail(name, rule string) {
	if f.err == nil {
		f.err = fmt.Errorf("%w: %q %s", ErrValue, name, rule)
	}
}

func (f *fields) take(name string) (v any, ok bool) {
	v, ok = f.rest[name]
	delete(f.rest, name)
	return v, ok
}

func (f *fields) required(name string) any {
	v, ok := f.take(name)
	if !ok {
		f.fail(name, "is missing")
	}
	return v
}

// text returns an optional string.
func (f *fields) text(name string) string {
	v, _ := f.take(name)
	s, ok := v.(string)
	if !ok && v != nil {
		f.fail(name, "must be a string")
	}
	return s
}

// count returns an optional position or length.
func (f *fields) count(name string, absent int) int {
	v, _ := f.take(name)
	if v == nil {
		return absent
	}
	number, _ := v.(json.Number)
	n, err := strconv.ParseUint(string(number), 10, 31)
	if err != nil {
		f.fail(name, "must be an integer from 0 to 2147483647")
	}
	return int(n)
}

// end returns the first error. A member that was not read is one: it is probably misspelt.
func (f *fields) end() error {
	for name := range f.rest {
		f.fail(name, "is not a field here")
	}
	return f.err
}
