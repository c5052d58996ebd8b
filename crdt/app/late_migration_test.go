package app

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

type agenda struct {
	Tasks  List[task]
	Street string
	Label  string
	Prices []int
	Total  Counter
	Lines  []string
	Text   Text
	Index  map[string]string
	Diary  Text
}

func migrateAs(d *bareDoc, name string, f func(*agenda)) {
	c, root, _ := d.read(reflect.TypeFor[agenda]())
	draft, err := migrated(c, root, name, func(v *agenda) error { f(v); return nil })
	d.check(err)
	d.transact(docvalue.Edit{Base: root, Draft: draft, Now: root, Migration: name}.Write)
}

// shownAgenda returns all but the diary.
func shownAgenda(d *bareDoc) string {
	_, _, value := d.read(reflect.TypeFor[agenda]())
	v := value.Interface().(agenda)
	var tasks []task
	for _, t := range v.Tasks.All() {
		tasks = append(tasks, t)
	}
	data, err := json.Marshal([]any{tasks, v.Street, v.Label, v.Total, v.Text, len(v.Prices), len(v.Lines), fmt.Sprint(v.Index)})
	d.check(err)
	return string(data)
}

func updateTask(v *agenda, index int, f func(*task)) {
	id, _ := v.Tasks.At(index)
	_ = v.Tasks.Update(id, f)
}

func linesToTasks(v *agenda) {
	for _, line := range v.Lines {
		v.Tasks.Append(task{Title: strings.ToUpper(line), Hours: 1, Notes: NewText(line)})
	}
	v.Lines = nil
}

// Each case runs with Bob's history shorter than Ann's, and longer through edits that no migration reads.
func TestALateMigrationChangesNothing(t *testing.T) {
	type steps = []func(*agenda)
	for name, c := range map[string]struct {
		edit       func(*agenda)
		migrations steps
	}{
		"a copied value":            {func(v *agenda) { v.Street = "New Road" }, steps{func(v *agenda) { v.Label = "to " + v.Street }}},
		"a value that is empty now": {func(v *agenda) { v.Street = "" }, steps{func(v *agenda) { v.Label, v.Street = v.Street, "" }}},
		"a sum": {func(v *agenda) { v.Prices = []int{5} }, steps{func(v *agenda) {
			for _, price := range v.Prices {
				v.Total += Counter(price)
			}
			v.Prices = nil
		}}},
		"a string that becomes a text": {func(v *agenda) { v.Street = "New Road" }, steps{func(v *agenda) { _ = v.Text.Append(v.Street); v.Street = "" }}},
		"a bullet on each line": {func(v *agenda) { v.Text.Set("two\nthree\nfour\n") }, steps{func(v *agenda) {
			for i, c := range slices.Backward([]rune("\n" + strings.TrimSuffix(v.Text.String(), "\n"))) {
				if c == '\n' {
					_ = v.Text.Insert(i, "- ")
				}
			}
		}}},
		"a first line that is cut": {func(v *agenda) { _ = v.Text.Insert(0, "zero\n") }, steps{func(v *agenda) {
			v.Label, _, _ = strings.Cut(v.Text.String(), "\n")
			_ = v.Text.Delete(0, len(v.Label)+1)
		}}},
		"finished tasks are deleted": {func(v *agenda) { updateTask(v, 0, func(t *task) { t.Done = false }) }, steps{func(v *agenda) {
			for id, t := range v.Tasks.All() {
				if t.Done {
					_ = v.Tasks.Delete(id)
				}
			}
		}}},
		"the keys of a map": {func(v *agenda) { v.Lines = v.Lines[1:] }, steps{func(v *agenda) {
			v.Index = make(map[string]string)
			for _, line := range v.Lines {
				v.Index[line] = line
			}
		}}},
		"two migrations in a row": {func(v *agenda) { v.Lines = []string{"pack bags", "pay"} }, steps{linesToTasks, func(v *agenda) {
			v.Total += Counter(v.Tasks.Len())
			updateTask(v, 1, func(t *task) { t.Hours += 2 })
		}}},
	} {
		for _, jottings := range []int{0, 5} {
			t.Run(fmt.Sprint(name, ", ", jottings), func(t *testing.T) {
				ann, bob := newAgenda(t)
				editAs(ann, c.edit)
				for range jottings {
					editAs(bob, func(v *agenda) { _ = v.Diary.Append("rain ") })
				}
				for i, f := range c.migrations {
					migrateAs(ann, fmt.Sprint(i), f)
					migrateAs(bob, fmt.Sprint(i), f)
				}

				want := shownAgenda(ann)
				ann.meet(bob)
				if got := shownAgenda(bob); got != want || shownAgenda(ann) != want {
					t.Errorf("got  %s\nwant %s", got, want)
				}
			})
		}
	}
}

func newAgenda(t *testing.T) (ann, bob *bareDoc) {
	team := newBareTeam(t, 2)
	editAs(team[0], func(v *agenda) {
		*v = agenda{Street: "Old Lane", Prices: []int{1, 2}, Lines: []string{"pack", "book", "pay"}, Text: NewText("one\ntwo\nthree\n")}
		v.Tasks.Append(task{Title: "sweep", Done: true, Hours: 3, Notes: NewText("the yard")})
	})
	meetAll(team...)
	return team[0], team[1]
}

func TestTheEditsOfALateDeviceCarryOver(t *testing.T) {
	ann, bob := newAgenda(t)
	editAs(ann, func(v *agenda) { v.Lines = []string{"pack bags", "pay"} })
	migrateAs(ann, "tasks", linesToTasks)
	editAs(bob, func(v *agenda) { v.Lines = append(v.Lines, "call") })
	migrateAs(bob, "tasks", linesToTasks)
	editAs(bob, func(v *agenda) {
		updateTask(v, 1, func(t *task) { t.Done = true; t.Hours += 2; _ = t.Notes.Insert(0, "re") })
	})
	ann.meet(bob)

	var got []string
	editAs(ann, func(v *agenda) {
		for _, t := range v.Tasks.All() {
			got = append(got, fmt.Sprint(t.Title, ",", t.Done, ",", t.Hours, ",", t.Notes.String()))
		}
	})
	want := []string{"sweep,true,3,the yard", "PACK BAGS,true,3,repack bags", "PAY,false,1,pay", "CALL,false,1,call"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestAnOutdatedRunStandsInForAVoidOne(t *testing.T) {
	team := newBareTeam(t, 3)
	manager, ann, bob := team[0], team[1], team[2]
	editAs(manager, func(v *agenda) { v.Street, v.Lines = "Old Lane", []string{"pack", "book"} })
	meetAll(team...)
	editAs(ann, func(v *agenda) { v.Street, v.Lines = "New Road", []string{"pay"} })
	for _, d := range team[1:] {
		migrateAs(d, "all", func(v *agenda) {
			v.Label = v.Street
			v.Text.Set(v.Street)
			v.Total += Counter(len(v.Lines))
			linesToTasks(v)
		})
	}

	want := shownAgenda(bob)
	bob.meet(ann)
	manager.demote(ann)
	meetAll(team...)
	if got := shownAgenda(manager); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// The first and the last run write the same, so rank decides between them, while the middle one outdates the first.
func TestOneOfThreeRunsSurvives(t *testing.T) {
	title := func(v *agenda) { _ = v.Text.Insert(0, v.Street+": ") }
	for _, order := range [][3]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		for jotter := range 3 {
			team := newBareTeam(t, 3)
			for i, street := range []string{"Old Lane", "New Road", "Old Lane"} {
				editAs(team[i], func(v *agenda) { v.Street = street; v.Text.Set("plan") })
				if i < 2 {
					team[i+1].pull(team[i])
				}
			}
			for range 5 { // a longer history ranks higher
				editAs(team[jotter], func(v *agenda) { _ = v.Diary.Append("rain ") })
			}
			for _, d := range team {
				migrateAs(d, "title", title)
			}

			want := shownAgenda(team[2])
			team[order[0]].meet(team[order[1]])
			team[order[2]].meet(team[order[1]])
			meetAll(team...)
			if got := shownAgenda(team[0]); got != want {
				t.Errorf("order %v, the longest history at %d:\ngot  %s\nwant %s", order, jotter, got, want)
			}
		}
	}
}
