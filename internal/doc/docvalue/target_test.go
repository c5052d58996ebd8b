package docvalue

import (
	"bytes"
	"crypto/ed25519"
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

// member is a replica with the commits that it has made.
type member struct {
	*crdt.Doc
	t      *testing.T
	key    ed25519.PrivateKey
	shelf  shelf
	blocks []block.Block
	head   crdt.Head
}

func newWriters(t *testing.T) (ann, bob *member) {
	key := func(n byte) ed25519.PrivateKey {
		return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
	}
	first, root, err := crdt.Create(key(1), crdt.Genesis{Members: map[commit.Author]commit.Role{commit.AuthorOf(key(2)): commit.Write}})
	if err != nil {
		t.Fatal(err)
	}
	s := shelf{root.ID: first}
	open := func(key ed25519.PrivateKey) *member {
		w := &member{crdt.New(root.ID, commit.AuthorOf(key), s), t, key, s, []block.Block{first}, root}
		w.pull(w)
		return w
	}
	return open(key(1)), open(key(2))
}

func (w *member) pull(from *member) {
	w.t.Helper()
	if _, err := w.Apply(from.blocks, []crdt.Head{from.head}); err != nil {
		w.t.Fatal(err)
	}
}

func (w *member) commit(f func(*crdt.Tx) error) {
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

func (w *member) target(tx *crdt.Tx, path ...string) (Target, error) {
	return NewTarget(tx, path, func(keys ...string) (any, bool, error) { v, ok := w.Get(keys...); return v, ok, nil })
}

func (w *member) assign(tx *crdt.Tx, value string, path ...string) error {
	target, err := w.target(tx, path...)
	if err != nil {
		return err
	}
	v, err := parseLike(target.Value(), value)
	if err != nil {
		return err
	}
	return target.Set(v, 1)
}

func (w *member) edit(want string) {
	w.t.Helper()
	w.commit(func(tx *crdt.Tx) error {
		target, err := w.target(tx, "body")
		return errors.Join(err, target.Set(New(Text).WithText(want), 1))
	})
	w.has(want)
}

func (w *member) has(want string) {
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

func (w *member) set(value string, path ...string) {
	w.t.Helper()
	old, _ := w.Get(path...)
	w.commit(func(tx *crdt.Tx) error { return w.assign(tx, value, path...) })
	if got, ok := w.Get(path...); !ok || printed(got) != value {
		w.t.Errorf("set %s over %s: got %s", value, printed(old), printed(got))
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

func TestAStringBeyondTheLimitBecomesAText(t *testing.T) {
	ann, _ := newWriters(t)
	for size, want := range map[int]commit.Kind{ScalarSizeMax: commit.Register, ScalarSizeMax + 1: commit.Text} {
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
	if ann.set(printed(ann.View())); ann.head != head {
		t.Error("the same value made a commit")
	}
	ann.set(`{"due":1,"likes":2,"seen":["ann"],"tags":["a","b","c"],"title":"Tea"}`)
	bob.set(`{"due":2,"likes":2,"seen":["ann"],"tags":["b"],"title":"Milk","x":0}`)
	bob.commit(func(tx *crdt.Tx) error { tx.Counter("likes").Add(1); return nil })
	ann.pull(bob)
	if got, want := printed(ann.View()), `{"due":2,"likes":3,"seen":["ann"],"tags":["b","c"],"title":"Tea"}`; got != want {
		t.Errorf("merged into %s, want %s", got, want)
	}
	if err := ann.Update(func(tx *crdt.Tx) error { return ann.assign(tx, `"z"`, "tags", "0") }); !errors.Is(err, ErrInArray) {
		t.Errorf("set inside a list: %v", err)
	}
}

func TestAListOfScalarsActsAsAnArray(t *testing.T) {
	ann, bob := newWriters(t)
	tree := func(w *member) *Node { return Apply(nil, w.Content()) }
	days := NewScalarList(false).WithSlots(make([]Item, 3))
	ann.commit(Edit{Draft: New(Object).With("days", days)}.Write)
	bob.pull(ann)
	before := tree(ann)
	ann.commit(func(tx *crdt.Tx) error { return ann.assign(tx, `[true,false,true]`, "days") })
	draft, err := Patch(before, []Op{{Action: Splice, Path: []string{"days"}, Unit: Runes, Len: Offset{Runes: 1}, Values: []any{true}}}, 2)
	if err != nil {
		t.Fatal(err)
	}
	bob.commit(Edit{Base: before, Draft: draft, Now: before}.Write)
	ann.pull(bob)
	for _, form := range []any{tree(ann).JSON(), tree(ann).PlainJSON(), PlainView(ann.View())} {
		if got := printed(form); got != `{"days":[true,false,true]}` {
			t.Errorf("merged into %s", got)
		}
	}
	if ops := Diff(before, tree(bob)); len(ops) != 1 || ops[0].Action != Splice {
		t.Errorf("the change is %v, want one splice", ops)
	}
	if err := ann.Update(func(tx *crdt.Tx) error { return ann.assign(tx, `true`, "days", "1") }); !errors.Is(err, ErrInArray) {
		t.Errorf("set inside it: %v", err)
	}
}
