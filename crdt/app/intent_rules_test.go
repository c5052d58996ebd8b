package app

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// These rules know what each device did and had seen, and nothing of how that is stored.

type verb string

const (
	inserts verb = "inserts"
	hides   verb = "gives a secret to" // a field that some versions lack
	deletes verb = "deletes"
	moves   verb = "moves"
	adds    verb = "adds" // a power of four, so that a sum shows how often it has counted
	sets    verb = "sets"
	types   verb = "types"
	cuts    verb = "cuts"
)

const firstSum = 1 << 44

// A waiver is a limit that the guide states. An intent that it covers may be lost, but still must not count twice.
type waiver string

const (
	twoKinds  waiver = "a field gets its first value concurrently in two kinds"
	wasPacked waiver = "a packed slice has a concurrent edit"
)

type intent struct {
	verb        verb
	key, member string
	value       int64
	letter      string
	sum         int64  // after the edit
	note        string // likewise
	merges      bool   // the type is a counter or text
	number      int
	seen        uint64 // edits, its own included
}

func (in *intent) String() string {
	return fmt.Sprintf("#%d %s %s/%s %#x %s", in.number, in.verb, in.key, in.member, in.value, in.letter)
}

func (in *intent) saw(o *intent) bool     { return in.seen>>o.number&1 == 1 }
func (in *intent) crosses(o *intent) bool { return !in.saw(o) && !o.saw(in) }

type intents []*intent

func (list intents) where(keep func(*intent) bool) intents {
	return slices.DeleteFunc(slices.Clone(list), func(in *intent) bool { return !keep(in) })
}

func (list intents) of(verbs ...verb) intents {
	return list.where(func(in *intent) bool { return slices.Contains(verbs, in.verb) })
}

func (list intents) any(f func(*intent) bool) bool { return slices.ContainsFunc(list, f) }

func (h *history) sawInsertion(d *versioned, key string) bool {
	return intents(h.intents).any(func(in *intent) bool { return in.verb == inserts && in.key == key && d.seen>>in.number&1 == 1 })
}

// check reads the document with the type of each device, and with one more.
func (h *history) check() error {
	byKey := make(map[string]intents)
	for _, in := range h.intents {
		byKey[in.key] = append(byKey[in.key], in)
	}
	h.edits = slices.CompactFunc(slices.Clone(h.intents), func(a, b *intent) bool { return a.number == b.number })
	readers := []reflect.Type{h.types[0]}
	dump := h.devices[0].Dump()
	for i, d := range h.devices {
		if i > 0 && !bytes.Equal(d.Dump(), dump) {
			return errors.New("the devices differ")
		}
		if !slices.Contains(readers, d.holder) {
			readers = append(readers, d.holder)
		}
	}
	for _, holder := range readers {
		c, root, v := h.devices[0].read(docOf(holder))
		err := h.checkElements(h.entries(through(v.Field(0))), byKey)
		if err == nil && !h.packed {
			err = errors.Join(c.check(nil, root, nil)...)
		}
		if err != nil {
			return fmt.Errorf("as %s: %w", holder, err)
		}
	}
	return nil
}

// waives reports whether a limit applies, and counts the outcome.
func (h *history) waives(w waiver) bool {
	if w == "" {
		h.Checked++
		return false
	}
	h.Waived[w]++
	return true
}

func (h *history) packedWaiver(list intents) waiver {
	if h.packed && list.any(func(in *intent) bool { return h.edits.any(in.crosses) }) {
		return wasPacked
	}
	return ""
}

func (h *history) checkElements(list []entry, byKey map[string]intents) error {
	found := make(map[string][]entry)
	for _, e := range list {
		found[e.key] = append(found[e.key], e)
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		all, want := byKey[key], 1
		if len(all.of(deletes)) > 0 {
			want = 0
		}
		limit := h.packedWaiver(all)
		if h.keys != nil { // the elements are known by their places, which any edit can shift
			limit = h.packedWaiver(h.edits)
		}
		if h.waives(limit) {
			continue
		}
		if len(found[key]) != want {
			return fmt.Errorf("%q is there %d times instead of %d", key, len(found[key]), want)
		}
		for _, e := range found[key] {
			v := e.value
			if err := errors.Join(checkSecret(v, all), h.checkSum(v, all.of(adds)), h.checkNote(v, all.of(types, cuts)), h.checkSets(v, all)); err != nil {
				return fmt.Errorf("%q: %w", key, err)
			}
		}
	}
	return h.checkOrder(list, byKey)
}

// checkOrder checks that the first elements keep their order, unless they were moved.
func (h *history) checkOrder(list []entry, byKey map[string]intents) error {
	last := ""
	for _, e := range list {
		all := byKey[e.key]
		if h.keys != nil || len(all) > 0 && (all[0].number > 1 || len(all.of(moves)) > 0 || h.packedWaiver(all) != "") {
			continue
		}
		if len(all) == 0 || e.key <= last {
			return fmt.Errorf("%q follows %q", e.key, last)
		}
		last = e.key
	}
	return nil
}

func checkSecret(v reflect.Value, all intents) error {
	want := ""
	if len(all.of(hides)) > 0 {
		want = "of " + all[0].key
	}
	if m := memberOf(v, "Secret"); m.IsValid() && textOf(m) != want {
		return fmt.Errorf("the secret is %q", textOf(m))
	}
	return nil
}

// A mix is the edits of one number or text. Plain edits replace each other, so the result builds on one of the latest.
// An edit merges if its type does, or if it has seen one that does, and then it must count.
type mix struct {
	bases   intents // never empty
	merging intents
	limit   waiver // of the plain edits
}

func mixOf(all intents) mix {
	merges := func(in *intent) bool { return all.any(func(o *intent) bool { return o.merges && in.saw(o) }) }
	m, plain := mix{merging: all.where(merges)}, all.where(func(in *intent) bool { return !merges(in) })
	for i, in := range plain {
		if !plain[i+1:].any(func(o *intent) bool { return o.saw(in) }) {
			m.bases = append(m.bases, in)
		}
	}
	if len(plain) == 0 {
		m.bases = intents{{}}
	} else if m.merging.any(func(in *intent) bool { return !plain.any(in.saw) }) {
		m.bases, m.limit = append(plain, &intent{}), twoKinds
	}
	return m
}

// count adds the edits of a mix to the tally.
func (h *history) count(m mix, all intents) {
	h.Checked += len(m.merging)
	for range len(all) - len(m.merging) {
		h.waives(m.limit)
	}
}

func (h *history) checkSum(v reflect.Value, all intents) error {
	member := memberOf(v, "Sum")
	if !member.IsValid() {
		return nil
	}
	m, rest := mixOf(all), numberOf(member)
	h.count(m, all)
	for _, in := range m.merging {
		rest -= in.value
	}
	if !m.bases.any(func(in *intent) bool { return in.sum == rest }) {
		return fmt.Errorf("the sum %#x builds on %#x, and not on one of %v", numberOf(member), rest, m.bases)
	}
	return nil
}

func (h *history) checkNote(v reflect.Value, all intents) error {
	member := memberOf(v, "Note")
	if !member.IsValid() {
		return nil
	}
	m, got, typed, cut := mixOf(all), textOf(member), "", ""
	h.count(m, all)
	for _, in := range m.merging {
		if in.verb == types {
			typed += in.letter
			continue
		}
		cut += in.letter
	}
	letters := func(s, without string) string {
		list := slices.DeleteFunc([]rune(s), func(r rune) bool { return strings.ContainsRune(without, r) })
		slices.Sort(list)
		return string(list)
	}
	if !m.bases.any(func(in *intent) bool { return letters(in.note+typed, cut) == letters(got, "") }) {
		return fmt.Errorf("%q is not the result of one of %v with %q and without %q", textOf(member), m.bases, typed, cut)
	}
	return nil
}

// checkSets checks that a value is from an edit that no other has overwritten.
func (h *history) checkSets(v reflect.Value, all intents) error {
	for _, name := range []string{"Time", "N"} {
		m, edits := memberOf(v, name), all.where(func(in *intent) bool { return in.member == name })
		if !m.IsValid() || len(edits) == 0 {
			continue
		}
		h.Checked++
		latest := edits.where(func(in *intent) bool { return !edits.any(func(o *intent) bool { return o != in && o.saw(in) }) })
		if !latest.any(func(in *intent) bool { return in.value == numberOf(m) }) {
			return fmt.Errorf("%s is from #%d, and not from %v", name, numberOf(m), latest)
		}
	}
	return nil
}
