package bridge_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/chromium"
)

var (
	typingRuns = flag.Int("runs", 2, "runs of TestTypingAtOnePlace")
	firstSeed  = flag.Uint64("seed", 1, "seed of the first run")
	keyPause   = flag.Duration("pace", 0, "mean time between two keys of one person; people take about 180ms")
)

// TestTypingAtOnePlace has two or three people edit directly behind the same "[". Ann and Cy are tabs of one device.
// Words look alike, such as "(a1aa)" and "(b1aa)", so that a comparison of texts would confuse them.
//
// A seed fixes the keys and the faults, but not which messages they overtake.
func TestTypingAtOnePlace(t *testing.T) {
	testbed.Long(t)
	b := chromium.Start(t)
	first := newDevice(t, nil)
	second := newDevice(t, first)
	pages := []page{first.newPage(b), second.newPage(b), first.newPage(b)}
	pages[0].Call("Browser.grantPermissions", object{"permissions": []string{"clipboardReadWrite", "clipboardSanitizedWrite"}})

	for seed := *firstSeed; seed < *firstSeed+uint64(*typingRuns); seed++ {
		t.Log("seed", seed)
		start := fmt.Sprint(seed, "[]")
		first.replace(start)
		for _, p := range pages {
			p.See("area.value", start)
		}

		random := rand.New(rand.NewPCG(seed, 0))
		var people []*person
		for i, p := range pages[:2+seed%2] {
			people = append(people, newPerson(p, 'a'+rune(i), random))
		}
		play(people, random)

		var want []string
		for _, p := range people {
			p.device.cut()
			p.device.app.SetOnline(true)
			want = append(want, p.words...)
		}
		checkAgreement(t, pages, start, want)
	}
}

// play interleaves the people's keys with faults.
func play(people []*person, random *rand.Rand) {
	for busy := slices.Clone(people); len(busy) > 0; {
		i := random.IntN(len(busy))
		p := busy[i]
		p.keys[0]()
		p.keys = p.keys[1:]
		if len(p.keys) == 0 {
			busy = slices.Delete(busy, i, i+1)
		}

		switch d := people[random.IntN(len(people))].device; random.IntN(90) {
		case 0:
			d.mute()
		case 1, 2:
			d.cut()
		case 3:
			d.app.SetOnline(false)
		case 4, 5, 6, 7, 8:
			d.app.SetOnline(true)
		}
		if pause := random.Float64() * 2 * float64(keyPause.Milliseconds()) / float64(len(people)); pause > 0 {
			p.Eval("new Promise((done) => setTimeout(done, $1))", pause)
		}
	}
}

// checkAgreement checks that all pages and devices end with the same text, which has exactly the words, each in one piece.
func checkAgreement(t *testing.T, pages []page, start string, words []string) {
	t.Helper()
	for _, p := range pages {
		p.saved()
	}
	ctx, cancel := context.WithTimeout(t.Context(), chromium.Patience)
	defer cancel()
	for _, from := range pages {
		for _, to := range pages {
			if err := to.device.doc.Wait(ctx, from.device.version()); err != nil {
				t.Fatal(err)
			}
		}
	}

	text := pages[0].device.read().Body.String()
	word := regexp.MustCompile(`\([^()]*\)`)
	got := word.FindAllString(text, -1)
	slices.Sort(got)
	slices.Sort(words)
	if !slices.Equal(got, words) || word.ReplaceAllString(text, "") != start {
		t.Fatalf("the text is %q, want the words %q", text, words)
	}
	for _, p := range pages {
		p.See("area.value", text)
	}
}

// A person has a script of keys, and the words that must be left after it.
type person struct {
	page
	keys  []func()
	words []string
}

func newPerson(at page, name rune, random *rand.Rand) *person {
	p := &person{page: at}
	for i := range 5 {
		word := fmt.Sprintf("(%c%d", name, i)
		switch kind := random.IntN(8); {
		case kind == 0:
			p.paste(word+"\npasted)", random.IntN(2) == 0)
		case kind <= 2 && len(p.words) > 0:
			p.delete(random.IntN(len(p.words)), random.IntN(2) == 0)
		case kind == 3:
			p.do(p.settle, func() { p.Load("Page.reload", object{}); p.loaded() })
		default:
			p.typeWord(word, random)
		}
	}
	return p
}

func (p *person) do(keys ...func()) { p.keys = append(p.keys, keys...) }

func (p *person) goToStart() {
	p.Eval(`area.selectionStart = area.selectionEnd = area.value.indexOf("[") + 1`)
}

// settle waits until the page is saved, which it never is on a muted connection.
func (p *person) settle() {
	p.device.cutMuted()
	p.saved()
}

// undo waits, as a user does, since its answer moves the selection.
func (p *person) undo() {
	p.do(func() { p.Press("Ctrl+z") }, p.settle)
}

func (p *person) typeWord(word string, random *rand.Rand) {
	write := func(s string) { p.do(func() { p.Write(s) }) }
	compose := func(s string) {
		p.do(func() { p.Call("Input.imeSetComposition", object{"text": s, "selectionStart": 1, "selectionEnd": 1}) })
	}

	p.do(p.goToStart)
	for letter := range strings.SplitSeq(word, "") {
		write(letter)
	}
	for range 1 + random.IntN(4) {
		letters := []string{"a", "a", "🙂", "日本"}[random.IntN(4)]
		if letters == "日本" {
			compose("に")
			compose("にほん")
		}
		write(letters)
		word += letters
		if random.IntN(4) == 0 {
			write("a")
			p.do(func() { p.Press("Backspace") })
		}
	}
	write(")")
	p.words = append(p.words, word+")")
}

func (p *person) paste(word string, undone bool) {
	p.do(p.goToStart, func() {
		p.Eval("navigator.clipboard.writeText($1)", word)
		p.Call("Input.dispatchKeyEvent", object{"type": "keyDown", "commands": []string{"paste"}})
		p.See(fmt.Sprintf("area.value.includes(%q)", word), true)
	})
	if undone {
		p.undo()
	} else {
		p.words = append(p.words, word)
	}
}

func (p *person) delete(i int, undone bool) {
	word := p.words[i]
	p.do(func() {
		p.Eval(`{ const word = $1, i = area.value.indexOf(word); if (i < 0) throw word + " is not in " + area.value; area.setSelectionRange(i, i + word.length) }`, word)
	}, func() { p.Press("Backspace") })
	if undone {
		p.undo()
	} else {
		p.words = slices.Delete(p.words, i, i+1)
	}
}
