package docvalue_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

func jsonText(t *testing.T, v any) string {
	t.Helper()
	data, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func fromJSON(t *testing.T, text string) *docvalue.Node {
	t.Helper()
	n, err := docvalue.Decoder{}.Value([]byte(text))
	if err != nil {
		t.Fatalf("decode %s: %v", text, err)
	}
	return n
}

func runScript(root *docvalue.Node, ops string, u docvalue.Unit) (*docvalue.Node, error) {
	s, err := docvalue.Decoder{Unit: u}.Script([]byte(ops))
	if err != nil {
		return nil, err
	}
	return s.Apply(root)
}

const everyType = `{"$$$":{"$$text":"a"},"a":[null,true,1,1.0,"a",{"$bytes":""}],"big":{"$int":"-9223372036854775808"},` +
	`"bytes":{"$bytes":"aGk="},"c":{"$counter":"9007199254740992"},"f":1.0,"inf":{"$float":"-Infinity"},` +
	`"l":{"$list":[{"id":"b","value":{"$text":"x"}},{"id":"a","value":null}]},"m":{"$map":{"$id":{"$counter":2}}},"o":{},` +
	`"t":{"$tree":[{"id":"p","value":1},{"id":"c","parent":"p","value":[]},{"id":"a","value":1e+21}]},"text":{"$text":"a😀"}}`

func TestJSONKeepsEveryType(t *testing.T) {
	for text, want := range map[string]string{
		everyType: everyType, `9007199254740991`: `9007199254740991`, `9007199254740993`: `{"$int":"9007199254740993"}`,
		`{"$float":2}`: `2.0`, `-0.0`: `0.0`, `100000000000000000000`: `100000000000000000000.0`, `"\ud83d\ude00\\ud83d"`: `"😀\\ud83d"`,
	} {
		if got := jsonText(t, fromJSON(t, text).JSON()); got != want {
			t.Errorf("%s reads back as %s", text, got)
		}
	}
}

func TestJSONThatWouldChangeIsRefused(t *testing.T) {
	for _, text := range []string{
		``, `1 2`, `[1`, `{"a":1]`, `{"a":1,"a":2}`, `"\ud83d"`, `"\ude00\ud83d"`, "\"\xff\"", `1e999`, `12345678901234567891`, `[[]]`, `[{"$text":""}]`,
		`{"$text":1}`, `{"$text":"","a":1}`, `{"$other":1}`, `{"$$list":{}}`, `{"$bytes":"!"}`, `{"$float":"NaN"}`, `{"$counter":1.5}`,
		`{"$list":[1]}`, `{"$list":[{"id":"a"}]}`, `{"$list":[{"value":1,"vaule":1}]}`, `{"$list":[{"id":"a","value":1},{"id":"a","value":1}]}`,
		strings.Repeat(`{"a":`, 1000), `"` + strings.Repeat("x", docvalue.ScalarSizeMax+1) + `"`,
	} {
		if _, err := (docvalue.Decoder{}).Value([]byte(text)); !errors.Is(err, docvalue.ErrValue) {
			t.Errorf("%.60s: %v", text, err)
		}
	}
}

func TestAssigningThePlainFormChangesNothing(t *testing.T) {
	root := fromJSON(t, strings.Replace(everyType, "1,1.0", "1,2.0", 1))
	after, err := runScript(root, `[{"action":"assign","path":"/","value":`+jsonText(t, root.PlainJSON())+`}]`, "")
	if err != nil || !docvalue.Equal(root, after) {
		t.Errorf("got %s, %v", jsonText(t, after.JSON()), err)
	}
}

func TestScript(t *testing.T) {
	const start = `{"c":{"$counter":1},"l":{"$list":[{"id":"a","value":1},{"id":"b","value":2}]},"t":{"$text":"😀b"}}`
	for ops, want := range map[string]string{
		`{"action":"splice","path":["t"],"pos":2,"len":1,"text":"c"}`:              `"t":{"$text":"😀c"}`,
		`{"action":"splice","path":"/a~1b/~0","pos":0,"values":[1]}`:               `"a/b":{"~":[1]}`,
		`{"action":"move","path":["l","a"]}`:                                       `[{"id":"b","value":2},{"id":"a","value":1}]`,
		`{"action":"insert","path":["l","c"],"value":null}`:                        `"value":2},{"id":"c","value":null}]`,
		`{"action":"add","path":["c"],"delta":"-3"}`:                               `{"$counter":-2}`,
		`{"action":"assign","path":[],"value":{"c":5,"t":"x","$n":{"$text":"y"}}}`: `{"$$n":{"$$text":"y"},"c":{"$counter":5},"t":{"$text":"x"}}`,
	} {
		root, err := runScript(fromJSON(t, start), "["+ops+"]", docvalue.UTF16)
		if got := jsonText(t, root.JSON()); err != nil || !strings.Contains(got, want) {
			t.Errorf("%s: %s, %v", ops, got, err)
		}
	}
	for ops, want := range map[string]error{
		`{"action":"splice","path":["t"],"pos":1}`:            crdt.ErrPosition,
		`{"action":"splice","path":["t"],"text":"a"}`:         docvalue.ErrValue,
		`{"action":"splice","path":["t"],"pos":0,"length":1}`: docvalue.ErrValue,
		`{"action":"move","path":["l","a"],"index":-1}`:       docvalue.ErrValue,
		`{"action":"move","path":["l","x"]}`:                  docvalue.ErrNotFound,
		`{"action":"insert","path":[],"value":1}`:             docvalue.ErrValue,
		`{"action":"set","path":["a"]}`:                       docvalue.ErrValue,
		`{"action":"delete"}`:                                 docvalue.ErrValue,
		`null`:                                                docvalue.ErrValue,
	} {
		if _, err := runScript(fromJSON(t, start), "["+ops+"]", docvalue.UTF16); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", ops, err, want)
		}
	}
}

// An accepted value reads back the same, and the JSON of a script's effect has that effect.
func FuzzJSON(f *testing.F) {
	f.Add(everyType)
	f.Add(`[{"action":"move","path":["t","a"],"parent":"c"},{"action":"splice","path":"/text","pos":1,"text":"\ud83d\ude00"}]`)
	f.Add(`[{"action":"assign","path":["l"],"value":[{"id":"a","value":"y"},{"value":{}}]},{"action":"add","path":["c"],"delta":1}]`)
	f.Add(`[{"action":"insert","path":["t",""],"index":0,"value":{"$map":{}}},{"action":"delete","path":["t","p"]},{"action":"set","path":["o","a"],"value":[1]}]`)
	f.Fuzz(func(t *testing.T, text string) {
		if n, err := (docvalue.Decoder{}).Value([]byte(text)); err == nil {
			first := jsonText(t, n.JSON())
			if again := jsonText(t, fromJSON(t, first).JSON()); again != first {
				t.Fatalf("%s reads back as %s", first, again)
			}
		}
		root := fromJSON(t, everyType)
		after, err := runScript(root, text, docvalue.UTF16)
		if err != nil || holdsInvalid(after) {
			return
		}
		ops := []any{}
		for _, op := range docvalue.Diff(root, after) {
			ops = append(ops, op.JSON(docvalue.Bytes))
		}
		replayed, err := runScript(root, jsonText(t, ops), docvalue.Bytes)
		if got, want := jsonText(t, replayed.JSON()), jsonText(t, after.JSON()); err != nil || got != want {
			t.Fatalf("%s gives %s, %v; want %s", jsonText(t, ops), got, err, want)
		}
	})
}

// holdsInvalid reports whether writing a value would fail, as it does for a map under a reserved key.
func holdsInvalid(n *docvalue.Node) bool {
	for _, child := range n.All() {
		if holdsInvalid(child) {
			return true
		}
	}
	return n.Err() != nil
}
