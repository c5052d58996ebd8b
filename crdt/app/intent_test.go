package app

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

var (
	historyCount = flag.Uint64("histories", testbed.Size[uint64](120, 600), "the number of histories with several versions of an app")
	historyFirst = flag.Uint64("histories.first", 0, "the first seed")
)

// TestIntentAcrossVersions has two or three devices edit one value apart, each with a type of its own, which an upgrade
// sometimes replaces. In the end every type must read what their intents allow: see intent_rules_test.go.
func TestIntentAcrossVersions(t *testing.T) {
	testbed.SlowUnderRace(t)
	playHistories(t, *historyFirst, *historyCount)
}

// TestPastHistories repeats the seeds that have found a fault.
func TestPastHistories(t *testing.T) {
	for name, seed := range map[string]uint64{
		"the winning plain edit keeps a deleted letter": 8032,
		"a deletion crosses the move of its letter":     70486,
		"a carry appends ahead of a deleted letter":     1799164880035,
	} {
		t.Run(name, func(t *testing.T) { playHistories(t, seed, 1) })
	}
}

func playHistories(t *testing.T, first, count uint64) {
	all, sum := families(), &tally{Waived: make(map[waiver]int)}
	old := startRelease(t)
	defer debug.SetGCPercent(debug.SetGCPercent(1000)) // the heap is tiny, and would be collected all the time
	for seed := first; seed < first+count; seed++ {
		cryptotest.SetGlobalRandom(t, seed)
		h := &history{tally: sum, source: rand.NewPCG(seed, 1), seed: seed, release: old}
		h.rng = rand.New(h.source)
		h.family = pick(h.rng, all)
		if len(h.types) == 1 && h.rng.IntN(8) > 0 { // the long arrays have one version, and would take half of the time
			h.family = pick(h.rng, all)
		}
		h.play(t)
		if err := h.check(); err != nil {
			t.Errorf("seed %d, %s: %v\n%s", seed, h.name, err, strings.Join(h.story, "\n"))
			if sum.Failed++; sum.Failed == 1000 {
				break
			}
		}
	}
	t.Logf("%+v", *sum)
}

type tally struct {
	Checked, Failed int
	Waived          map[waiver]int
}

type history struct {
	*tally
	family
	seed    uint64
	rng     *rand.Rand
	source  *rand.PCG // of rng
	release *release  // or nil
	devices []*versioned
	intents []*intent
	edits   intents // one intent of each edit, for the final check
	clock   int     // numbers the edits
	serial  int     // makes names and letters unique
	packed  bool
	story   []string
}

// versioned is a device with its version of the app.
type versioned struct {
	*bareDoc
	number int
	holder reflect.Type
	seen   uint64 // edits, by number
}

func pick[T any](r *rand.Rand, list []T) T { return list[r.IntN(len(list))] }

func docOf(holder reflect.Type) reflect.Type {
	return reflect.StructOf([]reflect.StructField{{Name: "V", Type: holder}})
}

func (h *history) note(d *versioned, format string, args ...any) {
	h.story = append(h.story, fmt.Sprint(d.number, " ", fmt.Sprintf(format, args...)))
}

// runsRelease reports whether a device runs release 0.6.0. That one creates the value, and never upgrades.
func (h *history) runsRelease(d *versioned) bool { return h.release != nil && d.number == 0 }

func (h *history) upgrade(d *versioned) {
	if d.holder != nil && h.runsRelease(d) {
		return
	}
	d.holder = pick(h.rng, h.types)
	h.note(d, "runs %s", strings.ReplaceAll(d.holder.String(), reflect.TypeFor[Text]().PkgPath(), ""))
}

func (h *history) play(t *testing.T) {
	for i, d := range newBareTeam(t, 2+h.rng.IntN(2)) {
		h.devices = append(h.devices, &versioned{bareDoc: d, number: i})
		h.upgrade(h.devices[i])
	}
	h.furnish(h.devices[0])
	h.heal()
	h.upgrade(h.devices[0])
	for range 3 + h.rng.IntN(12) {
		switch d, x := pick(h.rng, h.devices), h.rng.IntN(12); {
		case x < 8:
			h.edit(d)
		case x < 11:
			h.pull(d, pick(h.rng, h.devices))
		default:
			h.upgrade(d)
		}
	}
	h.heal()
	if h.release != nil {
		h.askRelease(h.devices[0], false)
	}
}

func (h *history) pull(d, from *versioned) bool {
	if !d.pull(from.bareDoc) {
		return false
	}
	h.note(d, "pulls from %d", from.number)
	d.seen |= from.seen
	return true
}

func (h *history) heal() {
	n := len(h.devices)
	for i, quiet := 0, 0; quiet < n; i++ {
		if quiet++; h.pull(h.devices[(i+1)%n], h.devices[i%n]) {
			quiet = 0
		}
		if i > 6*n {
			h.devices[0].t.Fatalf("seed %d: corrections go on after %d pulls", h.seed, i)
		}
	}
}

// An editing is one edit in progress.
type editing struct {
	*history
	device *versioned
	holder reflect.Value
}

func (h *history) edit(d *versioned) {
	f := h.change
	if h.clock == 0 {
		f = h.fill
	}
	h.clock++
	d.seen |= 1 << h.clock
	change := func(v reflect.Value) { f(editing{h, d, through(v.Field(0))}) }
	if h.runsRelease(d) {
		h.editInRelease(d, change)
	} else {
		d.edit(docOf(d.holder), change)
	}
}

func (e editing) intend(in intent) {
	in.number, in.seen = e.clock, e.device.seen
	e.intents = append(e.intents, &in)
	if e.clock > 1 || len(e.story) < 20 { // the first edit may insert thousands
		e.note(e.device, "%v", &in)
	}
}

// size returns a number of elements. Some lie on both sides of the thresholds of matching and packing.
func (h *history) size() int {
	switch x := h.rng.IntN(1000); {
	case x < 100:
		return 0
	case x < 980:
		return 2 + h.rng.IntN(4)
	case x < 998 || h.name != "labels":
		return 95 + h.rng.IntN(60)
	}
	return scalarItemsMax + h.rng.IntN(2)
}

// fill makes the first edit.
func (h *history) fill(e editing) {
	for _, key := range h.keys {
		e.insert(key)
	}
	if h.keys == nil {
		for range h.size() {
			e.insert("")
		}
	}
}

func (h *history) furnish(d *versioned) {
	h.edit(d)
	_, root, _ := d.read(docOf(d.holder))
	flat := root.Get("V").Flat()
	isPacked := root.Get("V").Type() == docvalue.Array // by its length
	packs := flat.Type() == docvalue.Array && flat.Len() > 0 && h.keys != nil == (flat.Len() == len(h.keys)) && h.rng.IntN(3) == 0
	stopsRelease := h.release != nil && h.keys != nil // it refuses a replacement by index, and all that follows
	if packs && !isPacked && !stopsRelease {
		d.transact(func(tx *crdt.Tx) error { tx.List("V").Insert(0, flat.Values()...); return nil })
		h.note(d, "packs it")
	}
	_, root, _ = d.read(docOf(d.holder))
	h.packed = root.Get("V").Type() == docvalue.Array
}

// entries returns the elements of a holder. Those that have names are known by them.
func (h *history) entries(holder reflect.Value) []entry {
	if slices.Equal(h.keys, []string{""}) {
		return []entry{{value: holder, update: func(f func(reflect.Value)) { f(holder) }}}
	}
	list := entriesOf(holder)
	for i := range list {
		if h.keys == nil {
			list[i].key = textOf(memberOf(list[i].value, "Name"))
		}
	}
	return list
}

func (h *history) letter() string {
	h.serial++
	return string(rune(0x20000 + h.serial))
}

// insert adds an element with all members that the device's version has.
func (e editing) insert(key string) {
	name := "n" + e.letter()
	if e.keys == nil {
		key = name
	}
	fill := func(v reflect.Value) {
		e.intend(intent{verb: inserts, key: key, merges: merges(v)})
		for member, value := range map[string]string{"Name": name, "ID": name, "Secret": "of " + key} {
			if m := memberOf(v, member); m.IsValid() {
				setText(m, value)
			}
		}
		if memberOf(v, "Secret").IsValid() {
			e.intend(intent{verb: hides, key: key})
		}
		e.add(key, v, firstSum)
		e.set(key, v, "Time")
		for range 3 {
			e.typeIn(key, v)
		}
	}
	if key == "" {
		fill(e.holder)
	} else {
		addTo(e.holder, key, fill)
	}
}

func (h *history) change(e editing) {
	list := h.entries(e.holder)
	if strings.Contains(h.name, "key") {
		// Each device makes one key, and edits the keys whose creation it has seen.
		list = slices.DeleteFunc(list, func(x entry) bool { return !h.sawInsertion(e.device, x.key) })
		if own := string(rune('B' + e.device.number)); !h.sawInsertion(e.device, own) && h.rng.IntN(1+len(list)) == 0 {
			e.insert(own)
			return
		}
	}
	if strings.HasPrefix(h.name, "array") {
		list = list[len(list)-3:]
	}
	x := h.rng.IntN(10)
	switch {
	case h.keys != nil || x > 5 && len(list) > 0 && h.name == "rows":
		it := pick(h.rng, list)
		it.update(func(v reflect.Value) { e.changeElement(it.key, v) })
	case len(list) == 0 || x < 2:
		e.insert("")
	case x < 4:
		i, to := h.rng.IntN(len(list)), h.rng.IntN(len(list))
		list[i].move(to)
		e.intend(intent{verb: moves, key: list[i].key})
		e.intend(intent{verb: moves, key: list[to].key})
	default:
		e.drop(list, x == 4)
	}
}

// drop deletes an element, and may change all others in the same edit.
func (e editing) drop(list []entry, ticks bool) {
	pick(e.rng, list).remove()
	left := make(map[string]bool)
	for _, it := range e.entries(e.holder) {
		left[it.key] = true
		if ticks && memberOf(it.value, "Done").IsValid() {
			it.update(func(v reflect.Value) {
				done := through(memberOf(v, "Done"))
				done.SetBool(!done.Bool())
			})
		}
	}
	for _, it := range list {
		if !left[it.key] {
			e.intend(intent{verb: deletes, key: it.key})
		}
	}
}

func (e editing) changeElement(key string, v reflect.Value) {
	choice := e.rng.IntN(4)
	if choice != 0 {
		e.set(key, v, "Time")
	}
	if choice < 2 {
		e.set(key, v, "N")
	}
	e.add(key, v, 1<<(2*e.clock))
	if choice == 0 {
		e.cut(key, v)
	} else {
		e.typeIn(key, v)
	}
}

func (e editing) add(key string, v reflect.Value, n int64) {
	if m := memberOf(v, "Sum"); m.IsValid() {
		setNumber(m, numberOf(m)+n)
		e.intend(intent{verb: adds, key: key, member: "Sum", value: n, sum: numberOf(m), merges: merges(v)})
	}
}

func (e editing) set(key string, v reflect.Value, name string) {
	if m := memberOf(v, name); m.IsValid() {
		setNumber(m, int64(e.clock))
		e.intend(intent{verb: sets, key: key, member: name, value: int64(e.clock)})
	}
}

func (e editing) typeIn(key string, v reflect.Value) {
	if m := memberOf(v, "Note"); m.IsValid() {
		text, letter := []rune(textOf(m)), e.letter()
		setText(m, string(slices.Insert(text, e.rng.IntN(len(text)+1), []rune(letter)...)))
		e.intend(intent{verb: types, key: key, member: "Note", letter: letter, note: textOf(m), merges: merges(v)})
	}
}

func (e editing) cut(key string, v reflect.Value) {
	if m := memberOf(v, "Note"); m.IsValid() && textOf(m) != "" {
		letter := string(pick(e.rng, []rune(textOf(m))))
		setText(m, strings.ReplaceAll(textOf(m), letter, ""))
		e.intend(intent{verb: cuts, key: key, member: "Note", letter: letter, note: textOf(m), merges: merges(v)})
	}
}
