package app

import (
	"bytes"
	"encoding/json"
	"flag"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

var richLoro = flag.String("rich.loro", "", "compare rich text with Loro, which npm has installed in this `folder`")

// A richRun is a history of three replicas. Its model knows only which characters each author has formatted.
type richRun struct {
	Steps   []richStep
	formats []richFormat
	typed   map[rune]richEvent
	final   RichText
}

// A richEvent is a step's bit, and the bits of the steps that its author had seen.
type richEvent struct{ self, seen uint64 }

func (e richEvent) follows(o richEvent) bool { return e.seen&o.self != 0 }

type richFormat struct {
	richEvent
	name                  string
	value                 any
	before, inside, after string
	implied               bool // by typing, where the marks alone would give the text another value
}

func (y *typist) run(t *testing.T) *richRun {
	team := newBareTeam(t, 3)
	slices.SortFunc(team, func(a, b *bareDoc) int { // as Loro orders its peers
		x, y := commit.AuthorOf(a.key), commit.AuthorOf(b.key)
		return bytes.Compare(x[:], y[:])
	})
	r := &richRun{typed: make(map[rune]richEvent)}
	var seen [3]uint64
	do := func(s richStep) {
		d, e := team[s.By], richEvent{1 << len(r.Steps), seen[s.By]}
		if old := d.body(); s.From != s.By {
			d.pull(team[s.From])
		} else if d.write(s.apply) != nil {
			r.note(s, e, old, d.body())
		} else {
			return
		}
		seen[s.By] |= e.self | seen[s.From]
		r.Steps = append(r.Steps, s)
	}
	do(richStep{Insert: y.word(20)})
	do(richStep{By: 1})
	do(richStep{By: 2})
	for range 24 {
		by := y.IntN(3)
		s := y.step(team[by].body())
		s.By, s.From = by, by
		if y.IntN(3) == 0 {
			s.From = y.IntN(3)
		}
		do(s)
	}
	meetAll(team...)
	r.final = team[0].body()
	team[1].showsMarkup(Markup(r.final))
	team[2].showsMarkup(Markup(r.final))
	return r
}

func (r *richRun) note(s richStep, e richEvent, old, new RichText) {
	text, typed := []rune(new.String()), []rune(s.Insert)
	add := func(end int, name string, value any) {
		r.formats = append(r.formats, richFormat{e, name, value, string(text[:s.Pos]), string(text[s.Pos:end]), string(text[end:]), s.Name == ""})
	}
	if s.Name != "" {
		add(s.Pos+s.Count, s.Name, s.Value)
		return
	}
	for _, c := range typed {
		r.typed[c] = e
	}
	attributes, _ := new.Attributes(Runes, s.Pos)
	for _, span := range marks.Changes(old.node.Marks().Moved(marks.Splice{Pos: s.Pos, Old: s.Count, New: len(typed)}), new.node.Marks()) {
		for _, a := range span.Attributes {
			add(s.Pos+len(typed), a.Name, attributes[a.Name])
		}
	}
}

// The situations of a character and an attribute.
const (
	settled       = "inside or outside of all ranges"
	conflicting   = "concurrent formats with different values"
	atEdge        = "typed at the edge of a range that the author had seen"
	atUnseenEdge  = "typed at the edge of a concurrent range"
	atDeletedEdge = "typed where the edge of a range is deleted"
	atParagraph   = "typed at the start of the paragraph"
)

// covers reports whether a format has the character between two texts. Where it returns atDeletedEdge, that depends on
// the order of deleted characters, which the model lacks.
func (f richFormat) covers(left string, c rune, right string) (covers bool, situation string) {
	if strings.ContainsAny(string(c)+right, f.before) || strings.ContainsAny(left+string(c), f.after) {
		return false, settled
	}
	started, continues := strings.ContainsAny(left+string(c), f.inside), strings.ContainsAny(string(c)+right, f.inside)
	if started && continues {
		return true, settled
	}
	fixed := f.name == "link" || f.name == "comment:a"
	unlinks := fixed && f.value == nil
	has := func(text, edge string, last bool) bool {
		runes := []rune(edge)
		if last {
			slices.Reverse(runes)
		}
		return edge == "" || strings.ContainsRune(text, runes[0])
	}
	switch {
	case has(left, f.inside, true) && has(right, f.after, false):
		return !fixed || unlinks, atEdge
	case has(left, f.before, true) && has(right, f.inside, false):
		return unlinks, atEdge
	}
	return false, atDeletedEdge
}

// allowed returns the values that Peritext allows for an attribute of the final text's character.
func (r *richRun) allowed(text []rune, pos int, name string) (values []any, situation string) {
	var sure, possible []richFormat
	situations := make(map[string]bool)
	for _, f := range r.formats {
		if f.name != name {
			continue
		}
		covers, how := f.covers(string(text[:pos]), text[pos], string(text[pos+1:]))
		if covers {
			sure = append(sure, f)
		}
		if covers || how == atDeletedEdge {
			possible = append(possible, f)
		}
		switch {
		case covers && f.implied && f.before == "":
			how = atParagraph
		case covers && f.implied:
			how = atDeletedEdge
		case how == atEdge && !r.typed[text[pos]].follows(f.richEvent):
			how = atUnseenEdge
		}
		situations[how] = true
	}
	if len(sure) == 0 {
		values = append(values, nil)
	}
	for _, f := range possible {
		overridden := slices.ContainsFunc(sure, func(later richFormat) bool { return later.follows(f.richEvent) })
		if !overridden && !slices.Contains(values, f.value) {
			values = append(values, f.value)
		}
	}
	situations[conflicting] = len(values) > 1
	for _, how := range []string{atParagraph, atDeletedEdge, conflicting, atUnseenEdge, atEdge} {
		if situations[how] {
			return values, how
		}
	}
	return values, settled
}

// eachValue calls f for each attribute of each character of a text that has the final characters.
func (r *richRun) eachValue(t RichText, f func(text []rune, pos int, name string, value any)) {
	text := []rune(t.String())
	for pos := range text {
		attributes, _ := t.Attributes(Runes, pos)
		for _, name := range []string{"bold", "color", "link", "comment:a"} {
			f(text, pos, name, attributes[name])
		}
	}
}

func TestRichTextFollowsPeritext(t *testing.T) {
	testbed.SlowUnderRace(t)
	var runs []*richRun
	eachRichHistory(t, '!', func(y *typist) {
		r := y.run(t)
		r.eachValue(r.final, func(text []rune, pos int, name string, value any) {
			if values, how := r.allowed(text, pos, name); !slices.Contains(values, value) {
				t.Fatalf("%c (%s) has %s=%v, want one of %v in %s after %+v", text[pos], how, name, value, values, Markup(r.final), r.Steps)
			}
		})
		runs = append(runs, r)
	})
	if *richLoro != "" {
		compareWithLoro(t, runs)
	}
}

func compareWithLoro(t *testing.T, runs []*richRun) {
	input, _ := json.Marshal(runs)
	cmd := exec.CommandContext(t.Context(), "node", "testdata/loro.mjs", *richLoro)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), os.Stderr
	output, err := cmd.Output()
	var theirs []struct {
		Text    *RichText
		Skipped []string // the attributes of formats that changed nothing there
	}
	if err == nil {
		err = json.Unmarshal(output, &theirs)
	}
	if err != nil {
		t.Fatal(err)
	}
	counts := make(map[string]int)
	for seed, r := range runs {
		loro := theirs[seed].Text
		if loro == nil || loro.String() != r.final.String() {
			continue
		}
		counts["histories with equal texts"]++
		if Markup(*loro) == Markup(r.final) {
			counts["histories with equal formats too"]++
		}
		r.eachValue(*loro, func(text []rune, pos int, name string, value any) {
			counts["values compared"]++
			if ours, _ := r.final.Attributes(Runes, pos); ours[name] == value {
				return
			}
			_, how := r.allowed(text, pos, name)
			if how == settled && slices.Contains(theirs[seed].Skipped, name) {
				how = "after an earlier difference, Loro had a format already and skipped it"
			}
			counts["values that differ: "+how]++
			if how == settled {
				t.Errorf("seed %d: %s of %c differs without a known reason:\n%s\n%s", seed, name, text[pos], Markup(r.final), Markup(*loro))
			}
		})
	}
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%8d %s", counts[what], what)
	}
}
