package app_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func TestARenamedFieldIsSharedWithOldVersions(t *testing.T) {
	type older struct{ Name string }
	type untagged struct{ Label string }
	type newer struct {
		Title string `doc:",was=Label,was=Name"`
	}
	type value[T any] struct{ Old, Between, New T }
	ctx, a := patient(t), device(t, "")
	old := must(app.Create[value[older]](ctx, a, "doc"))
	update(ctx, old, func(v *value[older]) { v.Old.Name = "a" })
	between := loadAs[value[untagged]](t, a)
	update(ctx, between, func(v *value[untagged]) { v.Between.Label = "b" })
	update(ctx, loadAs[value[newer]](t, a), func(v *value[newer]) { v.Old.Title += "!"; v.Between.Title += "!"; v.New.Title = "c" })
	same(t, must(old.Replica().View(ctx)), map[string]any{"Old": older{"a!"}, "Between": untagged{"b!"}, "New": older{"c"}})
	refusal[struct {
		A int
		B int `doc:",was=A"`
	}](t, a, `two fields have the key "A"`)
}

type chore struct {
	Title string
	Notes app.Text
	Hours app.Counter
}

// chores has the fields of two versions. The migration moves Lines to Chores.
type chores struct {
	Lines  []string
	Chores app.List[chore]
	First  app.ID
	Total  app.Counter
	Log    app.Text
	Owner  string
}

func splitLines(v *chores) error {
	for _, line := range v.Lines {
		title, notes, _ := strings.Cut(line, ": ")
		id := v.Chores.Append(chore{title, app.NewText(notes), 5})
		if v.First == "" {
			v.First = id
		}
	}
	v.Lines, v.Total, v.Owner = nil, v.Total+10, strings.ToUpper(v.Owner)
	return v.Log.Append(" Migrated.")
}

func (v chores) list() (list []chore) {
	for _, c := range v.Chores.All() {
		list = append(list, c)
	}
	return list
}

func newChores(t *testing.T) *pair[chores] {
	return newPair(t, func(v *chores) {
		*v = chores{Lines: []string{"paint: Two coats.", "sand", "sand", "wash"}, Total: 1, Log: app.NewText("Made."), Owner: "ann"}
	})
}

func TestConcurrentMigrationsHaveTheEffectOfOne(t *testing.T) {
	ctx, p := patient(t), newChores(t)
	got := p.offline(func() {
		update(ctx, p.bob, func(v *chores) { v.Lines = append(v.Lines, "dry") })
		must(p.ann.Migrate(ctx, "split", splitLines))
		must(p.bob.Migrate(ctx, "split", splitLines))
		update(ctx, p.ann, func(v *chores) {
			wash, _ := v.Chores.At(3)
			check(v.Chores.Delete(wash))
			check(v.Chores.Update(v.First, func(c *chore) { c.Title = "varnish"; c.Hours++; check(c.Notes.Insert(0, "Oil. ")) }))
		})
		update(ctx, p.bob, func(v *chores) {
			check(v.Chores.Update(v.First, func(c *chore) { c.Hours += 2; check(c.Notes.Append(" Or three.")) }))
			v.Owner = "bob"
		})
	})
	sand := chore{Title: "sand", Hours: 5}
	same(t, got.list(), []chore{{"varnish", app.NewText("Oil. Two coats. Or three."), 8}, sand, sand, {Title: "dry", Hours: 5}})
	same(t, []any{len(got.Lines), got.Chores.Index(got.First), got.Total, got.Log, got.Owner}, []any{0, 0, 11, "Made. Migrated.", "bob"})
	same(t, must(p.bob.Migrate(ctx, "split", splitLines)), must(p.bob.Read(ctx)).Version)
	same(t, p.sync().Total, 11)
}

func TestAnOldVersionsEditsOutliveAMigration(t *testing.T) {
	ctx, p := patient(t), newChores(t)
	got := p.offline(func() {
		update(ctx, p.bob, func(v *chores) { v.Lines, v.Owner = append(v.Lines, "dry"), "bob" })
		update(ctx, p.ann, func(v *chores) { v.Total++ }) // her migration is later, and would win
		must(p.ann.Migrate(ctx, "split", splitLines))
	})
	same(t, []any{got.Lines, got.Chores.Len(), got.Owner}, []any{[]string{"dry"}, 4, "bob"})
}

func TestAFailedMigrationRunsAgain(t *testing.T) {
	ctx, d := create[map[string]int](t)
	raise := func(v *map[string]int) error { (*v)["n"]++; return nil }
	if _, err := d.Migrate(ctx, "", raise); !errors.Is(err, app.ErrValue) {
		t.Errorf("without a name: %v", err)
	}
	failure := errors.New("not now")
	if _, err := d.Migrate(ctx, "raise", func(v *map[string]int) error { return errors.Join(raise(v), failure) }); !errors.Is(err, failure) {
		t.Errorf("got %v", err)
	}
	for _, name := range []string{"raise", "raise", "again"} {
		must(d.Migrate(ctx, name, raise))
	}
	same(t, must(d.Read(ctx)).Value, map[string]int{"n": 2})
}

func TestAnIdleMigrationIsNoEdit(t *testing.T) {
	ctx, p := patient(t), newChores(t)
	before := must(p.bob.ChangedBy(ctx, ""))
	runs := 0
	idle := func(*chores) error { runs++; return nil }
	p.offline(func() {
		must(p.ann.Migrate(ctx, "idle", idle))
		must(p.bob.Migrate(ctx, "idle", idle))
	})
	must(p.bob.Migrate(ctx, "idle", idle))
	same(t, runs, 2)
	same(t, must(p.ann.ChangedBy(ctx, "")), before)
	same(t, must(p.bob.ChangedBy(ctx, "")), before)

	must(p.bob.Migrate(ctx, "split", splitLines))
	same(t, must(p.bob.ChangedBy(ctx, "")).Unknown, app.Rewritten)
}

func TestAWorkspacesWatchIgnoresAnIdleMigration(t *testing.T) {
	ctx := patient(t)
	w := must(device(t, "").CreateWorkspace(ctx, "acme"))
	idle, edited := must(app.CreateIn[chores](ctx, w, "idle")), must(app.CreateIn[chores](ctx, w, "edited"))
	before := must(idle.ChangedBy(ctx, ""))
	isFirst := true
	for d, err := range w.Watch(ctx) {
		check(err)
		if isFirst {
			isFirst = false
			must(idle.Migrate(ctx, "idle", func(*chores) error { return nil }))
			update(ctx, edited, func(v *chores) { v.Owner = "ann" })
		}
		if d.Name != "" {
			same(t, d.Name, "edited")
			break
		}
	}
	same(t, must(idle.ChangedBy(ctx, "")), before)
}
