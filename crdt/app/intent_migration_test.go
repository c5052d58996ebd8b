package app

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

type migrating struct {
	Old   []string
	Rows  Tree[rowMerging]
	Total Counter
}

func moveRows(v *migrating) error {
	parent, err := v.Rows.Append(Root, rowMerging{Name: "all", Note: NewText("abc"), Sum: firstSum})
	for _, name := range v.Old {
		_, _ = v.Rows.Append(parent, rowMerging{Name: name, Note: NewText("abc"), Sum: firstSum})
	}
	v.Old, v.Total = nil, v.Total+firstSum
	return err
}

// TestIntentOfMigrations has devices migrate at any time and edit the result. In the end the document must be as if one
// had migrated before all edits.
func TestIntentOfMigrations(t *testing.T) {
	testbed.SlowUnderRace(t)
	for seed := *historyFirst; seed < *historyFirst+*historyCount/4; seed++ {
		cryptotest.SetGlobalRandom(t, seed)
		h := &history{rng: rand.New(rand.NewPCG(seed, 2)), seed: seed}
		for i, d := range newBareTeam(t, 2+h.rng.IntN(2)) {
			h.devices = append(h.devices, &versioned{bareDoc: d, number: i})
		}
		update(h.devices[0], func(v *migrating) { v.Old = []string{"a", "b", "c"} })
		h.heal()
		for range 4 + h.rng.IntN(10) {
			if d := pick(h.rng, h.devices); h.rng.IntN(3) == 0 && h.clock > 0 {
				h.pull(d, pick(h.rng, h.devices))
			} else {
				h.migrateAndEdit(d)
			}
		}
		h.heal()
		if err := h.checkMigration(); err != nil {
			t.Errorf("seed %d: %v\n%s", seed, err, strings.Join(h.story, "\n"))
		}
	}
}

func update(d *versioned, f func(*migrating)) {
	d.edit(reflect.TypeFor[migrating](), func(v reflect.Value) { f(v.Addr().Interface().(*migrating)) })
}

func (h *history) migrateAndEdit(d *versioned) {
	c, root, _ := d.read(reflect.TypeFor[migrating]())
	draft, err := migrated(c, root, "rows", moveRows)
	d.check(err)
	if len(d.transact(docvalue.Edit{Base: root, Draft: draft, Now: root, Migration: "rows"}.Write)) > 0 {
		h.note(d, "migrates")
	}
	h.clock++
	d.seen |= 1 << h.clock
	update(d, func(v *migrating) {
		e, list := editing{history: h, device: d}, v.Rows.entries()
		it := pick(h.rng, list)
		name := textOf(memberOf(it.value, "Name"))
		if name != "all" && h.rng.IntN(5) == 0 {
			it.remove()
			e.intend(intent{verb: deletes, key: name})
			return
		}
		it.update(func(row reflect.Value) {
			e.add(name, row, 1<<(2*h.clock))
			e.typeIn(name, row)
		})
	})
}

func (h *history) checkMigration() error {
	_, _, value := h.devices[0].read(reflect.TypeFor[migrating]())
	v := value.Interface().(migrating)
	var got, want []string
	for _, row := range v.Rows.All() {
		letters := []rune(row.Note.String())
		slices.Sort(letters)
		got = append(got, fmt.Sprintf("%s %#x %s", row.Name, row.Sum, string(letters)))
	}
	for _, name := range []string{"all", "a", "b", "c"} {
		all := intents(h.intents).where(func(in *intent) bool { return in.key == name })
		sum, letters := int64(firstSum), "abc"
		for _, in := range all {
			sum, letters = sum+in.value, letters+in.letter
		}
		if len(all.of(deletes)) == 0 {
			want = append(want, fmt.Sprintf("%s %#x %s", name, sum, letters))
		}
	}
	if !slices.Equal(got, want) || v.Total != firstSum || len(v.Old) > 0 {
		return fmt.Errorf("got %q, a total of %#x and %q; want %q", got, v.Total, v.Old, want)
	}
	return nil
}
