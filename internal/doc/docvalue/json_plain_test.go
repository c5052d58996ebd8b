package docvalue

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
)

func parseLike(old *Node, text string) (*Node, error) {
	u, err := ParseUntyped([]byte(text))
	if err != nil {
		return nil, err
	}
	return u.Like(old, 1)
}

// What is set is what is read, or it is refused.
func TestParseValue(t *testing.T) {
	for text, want := range map[string]string{
		`null`: `null`, `true`: `true`, `"a"`: `"a"`, `"\ufffd"`: `"�"`, `"�"`: `"�"`, `"\ud834\udd1e"`: `"𝄞"`,
		`0`: `0`, `-5`: `-5`, `321588685835436831`: `321588685835436831`, `9223372036854775807`: `9223372036854775807`,
		`0.1`: `0.1`, `1.10`: `1.1`, `1.0`: `1`, `-0.0`: `0`, `0.10000000000000001`: `0.1`, `1e2`: `100`, `1234E+12`: `1234000000000000`, `0.00012e-3`: `1.2e-7`,
		`12345678901234567000`: `12345678901234567000`, `5e-324`: `5e-324`,
		`[]`: `[]`, `{}`: `{}`, ` [1, "a", null] `: `[1,"a",null]`, `{"b": {"": [true]}, "a": 321588685835436831}`: `{"a":321588685835436831,"b":{"":[true]}}`,
	} {
		v, err := parseLike(nil, text)
		got, _ := json.Marshal(v.PlainJSON())
		if err != nil || string(got) != want {
			t.Errorf("%s becomes %s, not %s: %v", text, got, want, err)
		}
	}
	for _, text := range []string{
		`9223372036854775809`, `12345678901234567890`, `0.12345678901234567890`, `3.14159265358979323846`, `1e999`, `-1e999`, `1e-999`,
		`"\ud834"`, `"a\udd1eb"`, "\"\xff\"", ``, `1 2`, `abc`, `01`,
		`[[1]]`, `{"a":[{}]}`, `{"a":1,"a":2}`, `[12345678901234567890]`, `{"\ud834":1}`, `[1,]`, `[1`, `{"a":1,}`, `{"a"}`, `{"a":}`, `{1:2}`, `{"a":1]`, `}`, `{}{}`,
		strings.Repeat(`{"a":`, nestingMax+1) + `1` + strings.Repeat(`}`, nestingMax+1),
	} {
		if v, err := parseLike(nil, text); err == nil {
			t.Errorf("%s becomes %v", text, v)
		}
	}
	long := "0." + strings.Repeat("0", 300) + "1e301"
	if v, err := parseLike(nil, long); err != nil || v.Scalar() != 1.0 {
		t.Errorf("1 in many digits becomes %v, %v", v, err)
	}
}

func TestCopiedAttachmentBecomesNoMap(t *testing.T) {
	const file = `{"attachment":"bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku","name":"a.txt","size":7}`
	parsed, _ := parseJSON([]byte(file))
	blob, _ := AttachmentIn(parsed)
	blob.Key[0] = 1
	earlierCopy, _ := Decoder{}.node(parsed)
	root := New(Object).With("file", NewScalar(blob)).With("copy", earlierCopy).With("map", New(Object)).With("list", New(List))

	for op, want := range map[string]error{
		`"assign","path":"/new","value":FILE`:                   ErrValue,
		`"assign","path":"/map","value":FILE`:                   ErrValue,
		`"assign","path":"/new","value":{"a":{"b":FILE}}`:       ErrValue,
		`"assign","path":"/new","value":[FILE]`:                 ErrValue,
		`"assign","path":"/list","value":[{"value":FILE}]`:      ErrValue,
		`"set","path":"/file","value":FILE`:                     ErrValue,
		`"insert","path":"/list/","value":FILE`:                 ErrValue,
		`"assign","path":"/","value":{"moved":FILE}`:            nil,
		`"assign","path":"/copy","value":FILE`:                  nil,
		`"assign","path":"/new","value":{"attachment":"a.txt"}`: nil,
	} {
		script, err := Decoder{Tag: 1}.Script([]byte(`[{"action":` + strings.ReplaceAll(op, "FILE", file) + `}]`))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := script.Apply(root); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", op, err, want)
		}
	}
}
