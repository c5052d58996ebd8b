package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/crdt/pack"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// markRecord returns the stored form of a mark without its version.
func markRecord(clock, start, end int, name, value string) (b []byte) {
	for _, n := range []int{1, int(marks.AtEnd), clock, start, end} {
		b = pack.AppendUint(b, n)
	}
	return pack.AppendSized(pack.AppendSized(b, name), value)
}

// forge writes records for the present version, as a member with a modified program can.
func (d *bareDoc) forge(records ...[]byte) {
	version, err := d.Version()
	d.check(err)
	d.transact(func(tx *crdt.Tx) error {
		for i, b := range records {
			tx.Map(marks.KeyPrefix+"Body").Set(fmt.Sprint(i), append(b[:len(b):len(b)], version[0][:]...))
		}
		return nil
	})
}

func TestRichTextPassesOverInvalidMarks(t *testing.T) {
	d := newBareTeam(t, 1)[0]
	d.write(typing(fox, ""))
	d.forge(
		markRecord(0, 0, 3, "__proto__", "1"), markRecord(0, 0, 3, `a" onclick="b`, "1"), markRecord(0, 0, 3, "a", "<b>"),
		markRecord(0, 0, 3, "a", "1e999"), markRecord(0, 0, 3, "a", "\"\xff\""), markRecord(0, 3, 0, "a", "1"),
		markRecord(0, 0, 3, "a", `"`+strings.Repeat("x", marks.ValueSizeMax)+`"`), nil,
		markRecord(marks.ClockMax, 8, 1<<30, "bold", "true"),
	)
	d.showsMarkup("The fox [bold|jumped.]")
	d.write(formatting("jumped", "bold", nil))
	d.showsMarkup(fox)
}

func TestRichTextLimitsOverlappingMarks(t *testing.T) {
	testbed.SlowUnderRace(t)
	const n = 500
	d := newBareTeam(t, 1)[0]
	d.write(typing(strings.Repeat("x", n), ""))
	var records [][]byte
	for i := range n {
		records = append(records, markRecord(0, i, n, fmt.Sprintf("a%04d", n-i), "1"))
	}
	d.forge(records...)
	content := d.body().Delta()
	if got := len(content[len(content)-1].Attributes); got != marks.AttributesMax {
		t.Errorf("a character has %d attributes", got)
	}
	d.write(applying(`[{"retain":499},{"insert":"y"}]`), typing("z", "y"))
	text := d.body()
	if err := text.Format(Runes, 400, 1, "bold", true); !errors.Is(err, ErrValue) {
		t.Errorf("a format beyond the limit: %v", err)
	}
}

func TestRichTextRefusesInvalidDeltas(t *testing.T) {
	text, _ := NewRichText(Delta{{Insert: "😀", Attributes: Attributes{"bold": true}}})
	for delta, want := range map[string]error{
		`[{"retain":1},{"insert":"a"}]`:                 ErrPosition,
		`[{"insert":"a"},{"delete":3}]`:                 ErrPosition,
		`[{"retain":2},{"retain":2147483647}]`:          ErrPosition,
		`[{"retain":-1}]`:                               ErrValue,
		`[{"insert":"a","delete":2}]`:                   ErrValue,
		`[{"insert":1}]`:                                ErrValue,
		`[{"insert":{}}]`:                               ErrValue,
		`[{"action":"splice"}]`:                         ErrValue,
		`[{"insert":"a","attributes":{"__proto__":1}}]`: ErrValue,
		`[{"retain":2,"attributes":{"Embed:":1}}]`:      ErrValue,
	} {
		if err := applying(delta)(&text); !errors.Is(err, want) || Markup(text) != "[bold|😀]" {
			t.Errorf("%s gives %s and %v, want %v", delta, Markup(text), err, want)
		}
	}
}

// Any record and any delta leave a text that all replicas read alike, and can edit, undo and copy.
func FuzzRichText(f *testing.F) {
	f.Add(markRecord(1, 2, 9, "link", `"javascript:alert(1)"`), `[{"retain":3,"attributes":{"link":null}},{"delete":2}]`)
	f.Add(markRecord(marks.ClockMax, 0, 99, "Embed:", `{"image":1}`), `[{"retain":1},{"insert":{"video":"a"}},{"insert":"\ufffc"}]`)
	f.Add(markRecord(0, 0, 5, "header", "[1]"), `{"ops":[{"insert":"😀\n","attributes":{"header":2,"bold":true}}]}`)
	f.Fuzz(func(t *testing.T, record []byte, delta string) {
		team := newBareTeam(t, 2)
		ann, eve := team[0], team[1]
		ann.write(typing(fox, ""), bolding("fox"))
		eve.pull(ann)
		eve.forge(record[:min(len(record), 2*marks.ValueSizeMax)])
		deletion := ann.write(replacing("e f", ""))
		before := ann.body()
		ann.pull(eve)
		ann.write(func(t *RichText) error { _ = applying(delta)(t); return nil })
		ann.revertRich(deletion)
		ann.meet(eve)
		ann.showsMarkup(Markup(eve.body()))
		ann.showsMarkup(Markup(ann.reloaded()))
		_, err := json.Marshal(ann.body().Since(before))
		ann.check(err)
		_, _, err = ann.Fork(ann.key, crdt.Genesis{})
		ann.check(err)
	})
}
