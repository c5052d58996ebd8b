package docedit

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// shelf keeps the blocks of all writers.
type shelf map[commit.ID]block.Block

func (s shelf) Block(id commit.ID) (block.Block, error) {
	if b, ok := s[id]; ok {
		return b, nil
	}
	return block.Block{}, block.ErrNotFound
}

// writer is a replica with the commits that it has made.
type writer struct {
	*crdt.Doc
	t      *testing.T
	key    ed25519.PrivateKey
	shelf  shelf
	blocks []block.Block
	head   crdt.Head
}

func newWriters(t *testing.T) (ann, bob *writer) {
	key := func(n byte) ed25519.PrivateKey {
		return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
	}
	first, root, err := crdt.Create(key(1), crdt.Genesis{Members: map[commit.Author]commit.Role{commit.AuthorOf(key(2)): commit.Write}})
	if err != nil {
		t.Fatal(err)
	}
	s := shelf{root.ID: first}
	open := func(key ed25519.PrivateKey) *writer {
		w := &writer{crdt.New(root.ID, commit.AuthorOf(key), s), t, key, s, []block.Block{first}, root}
		w.pull(w)
		return w
	}
	return open(key(1)), open(key(2))
}

func (w *writer) pull(from *writer) {
	w.t.Helper()
	if _, err := w.Apply(from.blocks, []crdt.Head{from.head}); err != nil {
		w.t.Fatal(err)
	}
}

func (w *writer) commit(f func(*crdt.Tx) error) {
	w.t.Helper()
	if err := w.Transact(f); err != nil {
		w.t.Fatal(err)
	}
	for {
		b, head, err := w.Seal(w.key, 0)
		if err != nil {
			w.t.Fatal(err)
		}
		if b.Size() == 0 {
			return
		}
		w.blocks, w.head, w.shelf[head.ID] = append(w.blocks, b), head, b
	}
}

func (w *writer) edit(want string) {
	w.t.Helper()
	w.commit(func(tx *crdt.Tx) error { return SetText(tx, []string{"body"}, want) })
	w.has(want)
}

func (w *writer) has(want string) {
	w.t.Helper()
	v, _ := w.Get("body")
	if got, isText := v.(string); !isText || got != want {
		at := 0
		for at < min(len(got), len(want)) && got[at] == want[at] {
			at++
		}
		at = max(0, at-40)
		w.t.Errorf("from byte %d the %T is %.120q, want %.120q", at, v, got[at:], want[at:])
	}
}

func (w *writer) set(value string, path ...string) {
	w.t.Helper()
	var v any
	if err := json.Unmarshal([]byte(value), &v); err != nil {
		w.t.Fatal(err)
	}
	old, _ := w.Get(path...)
	w.commit(func(tx *crdt.Tx) error { return Set(tx, path, old, v) })
	if got, ok := w.Get(path...); !ok || encode(got) != value {
		w.t.Errorf("set %s over %s: got %s", value, encode(old), encode(got))
	}
}

func TestConcurrentEditsMerge(t *testing.T) {
	var lines strings.Builder
	for i := range 5000 {
		fmt.Fprintf(&lines, "line %d is old\n", i)
	}
	long := lines.String()
	change := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(long) }
	for name, test := range map[string]struct{ base, hers, his, want string }{
		"far apart": {long, change(" 2 is old", " 2 is hers", " 4998 is old", " 4998 is hers"), change(" 5 is old", " 5 is his", " 95 is old", " 95 is his"),
			change(" 2 is old", " 2 is hers", " 4998 is old", " 4998 is hers", " 5 is old", " 5 is his", " 95 is old", " 95 is his")},
		"every line":       {long, change("old", "new"), change("line", "row"), change("old", "new", "line", "row")},
		"line ends":        {long, change("\n", "\r\n"), change(" 7 is", " 7 was"), change("\n", "\r\n", " 7 is", " 7 was")},
		"one line":         {"Monday at noon", "Friday at midnight", "Monday around noon", "Friday around midnight"},
		"before a word":    {"it is old", "it is new", "it is very old", "it is very new"},
		"after a word":     {"it is old\n", "it is new\n", "it is old indeed\n", "it is new indeed\n"},
		"ends of one word": {"abc", "Xabc", "abcY", "XabcY"},
		"no spaces":        {"今日は晴れです", "明日は晴れでした", "今日は雨です", "明日は雨でした"},
		"added and gone":   {"- a\n- b\n- c\n", "- a\n- x\n- b\n- c\n", "- a\n- c\n", "- a\n- x\n- c\n"},
		"both halves gone": {"a\nb\n", "a\n", "b\n", ""},
	} {
		t.Run(name, func(t *testing.T) {
			for _, edits := range [][2]string{{test.hers, test.his}, {test.his, test.hers}} {
				ann, bob := newWriters(t)
				ann.edit(test.base)
				bob.pull(ann)
				ann.edit(edits[0])
				bob.edit(edits[1])
				ann.pull(bob)
				ann.has(test.want)
			}
		})
	}
}

func TestSetOverATextMerges(t *testing.T) {
	ann, bob := newWriters(t)
	ann.edit("one two three")
	bob.pull(ann)
	ann.set(`"1 two 3"`, "body")
	bob.set(`{"body":"one 2 three"}`)
	ann.pull(bob)
	ann.has("1 2 3")
}

func TestAStringBeyondOneCommitBecomesAText(t *testing.T) {
	ann, _ := newWriters(t)
	for size, want := range map[int]commit.Kind{crdt.ValueSizeMax("a", "b"): commit.Register, crdt.ValueSizeMax("a", "b") + 1: commit.Text} {
		ann.set(`{}`)
		ann.set(`{"b":"`+strings.Repeat("x", size)+`"}`, "a")
		ann.commit(func(tx *crdt.Tx) error {
			if kind, _ := tx.Map("a").Kind("b"); kind != want {
				t.Errorf("a string of %d bytes has kind %v, want %v", size, kind, want)
			}
			return nil
		})
	}
}

func TestEveryKindReplacesEveryOther(t *testing.T) {
	values := []string{`null`, `1`, `"a"`, `""`, `[]`, `[1,"b",null]`, `["b",2]`, `{}`, `{"a":1}`, `{"":{"x":[]},"a":{}}`}
	for _, first := range values {
		ann, _ := newWriters(t)
		for _, second := range values {
			ann.set(first, "body")
			ann.set(second, "body")
			for _, text := range []string{"", "text", ""} {
				ann.edit(text)
				ann.set(second, "body")
			}
		}
	}
}

func TestSetChangesOnlyWhatDiffers(t *testing.T) {
	ann, bob := newWriters(t)
	ann.set(`{"due":1,"tags":["a","b"],"title":"Milk","x":0}`)
	ann.commit(func(tx *crdt.Tx) error { tx.Counter("likes").Add(2); tx.Members("seen").Add("ann"); return nil })
	bob.pull(ann)
	head := ann.head
	if ann.set(encode(ann.View())); ann.head != head {
		t.Error("the same value made a commit")
	}
	ann.set(`{"due":1,"likes":2,"seen":["ann"],"tags":["a","b","c"],"title":"Tea"}`)
	bob.set(`{"due":2,"likes":2,"seen":["ann"],"tags":["b"],"title":"Milk","x":0}`)
	bob.commit(func(tx *crdt.Tx) error { tx.Counter("likes").Add(1); return nil })
	ann.pull(bob)
	if got, want := encode(ann.View()), `{"due":2,"likes":3,"seen":["ann"],"tags":["b","c"],"title":"Tea"}`; got != want {
		t.Errorf("merged into %s, want %s", got, want)
	}
	if err := ann.Update(func(tx *crdt.Tx) error { return Set(tx, []string{"tags", "0"}, nil, "z") }); !errors.Is(err, ErrInList) {
		t.Errorf("set inside a list: %v", err)
	}
}
