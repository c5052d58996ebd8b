package app_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

type Issue struct {
	Title, Status string
	Rank          int
	Labels        []string
	Body          app.Text
}

type Sprint struct{ Title string }

func (Issue) DocType() string  { return "issue" }
func (Sprint) DocType() string { return "sprint" }

func byStatus(p app.Page[Issue], add func(string, ...any)) {
	add(p.Value.Title, p.Value.Status, app.Desc(p.Value.Rank))
}

func addIssue(ctx context.Context, w *app.Workspace, issue Issue) *app.Doc[Issue] {
	d := must(app.CreateIn[Issue](ctx, w, issue.Title))
	update(ctx, d, func(v *Issue) { *v = issue })
	return d
}

func valuesOf[R any](result app.Result[R], err error) (values []R) {
	for _, row := range must(result, err).Rows {
		values = append(values, row.Value)
	}
	return values
}

func loneTeam(t *testing.T, dir string) (context.Context, *app.App, *app.Workspace) {
	ctx, a := patient(t), device(t, dir)
	return ctx, a, must(a.CreateWorkspace(ctx, "team"))
}

func TestViewRanges(t *testing.T) {
	ctx, _, team := loneTeam(t, "")
	for i, status := range []string{"open", "done", "open", "open", "opened", "open"} {
		addIssue(ctx, team, Issue{Title: fmt.Sprint(i), Status: status, Rank: i})
	}
	view := must(app.OpenView(team, "issues", byStatus, app.ViewOptions{}))
	open := app.Key{"open"}
	for _, c := range []struct {
		r     app.Range
		want  string
		total int
	}{
		{app.Range{}, "[1 5 3 2 0 4]", 6},
		{app.Range{Prefix: open}, "[5 3 2 0]", 4},
		{app.Range{Prefix: open, Limit: 2}, "[5 3]", 4},
		{app.Range{Prefix: open, Limit: 2, Reverse: true}, "[0 2]", 4},
		{app.Range{Prefix: open, Min: 2, Max: 3.5}, "[3 2]", 2},
		{app.Range{Prefix: open, Min: 2, Max: 3, Reverse: true}, "[2 3]", 2},
		{app.Range{Prefix: open, Min: app.Desc(uint8(3))}, "[5 3]", 2},
		{app.Range{Prefix: open, Max: 2}, "[2 0]", 2},
		{app.Range{Prefix: open, Min: 6}, "[]", 0},
		{app.Range{Prefix: open, Max: -1}, "[]", 0},
		{app.Range{Prefix: app.Key{"open", app.Desc(3)}}, "[3]", 1},
		{app.Range{Min: "e"}, "[5 3 2 0 4]", 5},
		{app.Range{Max: "open"}, "[1 5 3 2 0]", 5},
		{app.Range{Prefix: app.Key{"op"}}, "[]", 0},
	} {
		result, err := view.Read(ctx, c.r)
		if got := fmt.Sprint(valuesOf(result, err)); got != c.want || result.Total != c.total {
			t.Errorf("%+v: %s of %d, want %s of %d", c.r, got, result.Total, c.want, c.total)
		}
	}
	for _, bad := range []app.Range{{Limit: -1}, {After: "x"}, {Prefix: app.Key{nil}}, {Min: math.NaN()}, {Max: []int{}}} {
		if _, err := view.Read(ctx, bad); err == nil {
			t.Errorf("%+v is read", bad)
		}
	}
}

// Offsets skip or repeat rows with equal keys, and those that shift between two reads.
func TestRangeThatCannotMatchSaysWhy(t *testing.T) {
	ctx, _, w := loneTeam(t, t.TempDir())
	view := must(app.OpenView(w, "issues", byStatus, app.ViewOptions{}))
	defer view.Close()
	open := app.Key{"open"}
	must(view.Read(ctx, app.Range{Prefix: app.Key{1}})) // a view without rows has no types
	for _, status := range []string{"done", "open", "stale"} {
		addIssue(ctx, w, Issue{Status: status})
	}

	for want, r := range map[string]app.Range{
		"swap them":                           {Prefix: open, Min: 3, Max: 2},
		"Min is a number and Max is a string": {Prefix: open, Min: 1, Max: "2"},
		"Max is a string, but the view's keys have a number in Desc":       {Prefix: open, Min: "1"},
		"Max is a number, but the view's keys have a string":               {Max: 1},
		"Prefix[0] is a bool, but the view's keys have a string":           {Prefix: app.Key{true}},
		"Prefix[0] is a string in Desc, but":                               {Prefix: app.Key{app.Desc("open")}},
		"Prefix[1] is a number, but the view's keys have a number in Desc": {Prefix: app.Key{"open", 0}},
	} {
		_, err := view.Read(ctx, r)
		if !errors.Is(err, app.ErrValue) || !strings.Contains(err.Error(), want) {
			t.Fatalf("%+v: %v, want %q", r, err, want)
		}
		for result, err := range view.Watch(ctx, r) {
			if !result.Partial && !errors.Is(err, app.ErrValue) {
				t.Fatalf("the watch of %+v yields %v", r, err)
			}
		}
	}

	for _, r := range []app.Range{{Prefix: app.Key{"new"}}, {Prefix: app.Key{"new"}, Min: "1"}, {Prefix: app.Key{"open", app.Desc(7)}}} {
		if result, err := view.Read(ctx, r); err != nil || result.Total != 0 {
			t.Errorf("%+v: %d rows, %v", r, result.Total, err)
		}
	}
}

func TestPagingThroughEqualKeysWhileRowsGo(t *testing.T) {
	for _, reverse := range []bool{false, true} {
		ctx, _, team := loneTeam(t, "")
		for i := range 7 {
			addIssue(ctx, team, Issue{Title: fmt.Sprint(i)})
		}
		view := must(app.OpenView(team, "issues", byStatus, app.ViewOptions{}))
		r := app.Range{Reverse: reverse}
		want := valuesOf(view.Read(ctx, r))

		var got []string
		for r.Limit = 2; len(got) < len(want); {
			result, err := view.Read(ctx, r)
			got = append(got, valuesOf(result, err)...)
			last := result.Rows[len(result.Rows)-1]
			r.After = last.Place
			check(team.Delete(ctx, last.ID))
		}
		same(t, got, want)
	}
}

func TestKeysSortByValue(t *testing.T) {
	day := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	sorted := []any{
		false, true,
		math.Inf(-1), int64(math.MinInt64), int64(math.MinInt64 + 1), -2049, -2, -1.5, -1, -1e-300, 0, 0.5, app.Counter(1), 2, 10,
		int64(1 << 53), int64(1<<53 + 1), float64(1<<53 + 2), int64(math.MaxInt64), uint64(math.MaxUint64 - 1), uint64(math.MaxUint64), 1e30,
		time.Time{}, time.Unix(-1, 0), day.In(time.FixedZone("", 5*3600)), day.Add(1), day.AddDate(500, 0, 0),
		"", "\x00", "\x00\x00", "\x01", "a", "a\x00", app.NewText("ab"), "b", "é",
	}
	ctx, _, team := loneTeam(t, "")
	addIssue(ctx, team, Issue{})
	view := must(app.OpenView(team, "keys", func(_ app.Page[Issue], add func(int, ...any)) {
		for i, key := range sorted {
			add(i, "up", key, -i)
			add(i, "down", app.Desc(key), i)
		}
	}, app.ViewOptions{}))

	up := valuesOf(view.Read(ctx, app.Range{Prefix: app.Key{"up"}}))
	down := valuesOf(view.Read(ctx, app.Range{Prefix: app.Key{"down"}, Reverse: true}))
	if len(up) != len(sorted) || !slices.IsSorted(up) || !slices.Equal(up, down) {
		t.Errorf("ascending %v, descending from the end %v", up, down)
	}
	for _, pair := range [][2]any{{math.Copysign(0, -1), 0}, {-2.0, -2}, {uint(10), 10}, {int64(1<<53 + 2), float64(1<<53 + 2)}} {
		got := valuesOf(view.Read(ctx, app.Range{Prefix: app.Key{"up", pair[0]}}))
		same(t, got, []int{slices.Index(sorted, pair[1])})
	}
}

func TestWatchYieldsOnlyResultsThatDiffer(t *testing.T) {
	ctx, _, team := loneTeam(t, "")
	his := must(device(t, "").JoinWorkspace(ctx, must(team.Invite(ctx, app.Write)), "team"))
	view := must(app.OpenView(his, "issues", byStatus, app.ViewOptions{}))
	next, stop := iter.Pull2(view.Watch(ctx, app.Range{Prefix: app.Key{"open"}}))
	defer stop()
	shows := func(want ...string) {
		t.Helper()
		result, err, _ := next()
		same(t, valuesOf(result, err), want)
	}

	shows()
	first := addIssue(ctx, team, Issue{Title: "first", Status: "open"})
	shows("first")
	update(ctx, first, func(v *Issue) { check(v.Body.Append("not in the row")) })
	addIssue(ctx, team, Issue{Title: "not in the range", Status: "done"})
	addIssue(ctx, team, Issue{Title: "second", Status: "open", Rank: 1})
	shows("second", "first")
	check(team.Delete(ctx, "first"))
	shows("second")
	check(team.Restore(ctx, "first"))
	shows("second", "first")

	view.Close()
	if _, err, _ := next(); !errors.Is(err, app.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
}

func TestViewIsComputedOnceForEachDeclaration(t *testing.T) {
	dir := t.TempDir()
	ctx, a, team := loneTeam(t, dir)
	addIssue(ctx, team, Issue{Title: "a"})
	addIssue(ctx, team, Issue{Title: "b", Rank: 1})
	var calls atomic.Int32
	counted := func(p app.Page[Issue], add func(string, ...any)) { calls.Add(1); byStatus(p, add) }
	restart := func(f func(app.Page[Issue], func(string, ...any)), version string, wantCalls int, want ...string) {
		t.Helper()
		check(a.Close())
		a = device(t, dir)
		team = must(a.Workspace(ctx, "team"))
		view := must(app.OpenView(team, "issues", f, app.ViewOptions{Version: version}))
		defer view.Close()
		same(t, valuesOf(view.Read(ctx, app.Range{})), want)
		same(t, calls.Swap(0), wantCalls)
	}

	restart(counted, "", 2, "b", "a")
	restart(counted, "", 0, "b", "a")
	update(ctx, must(app.LoadIn[Issue](ctx, team, "a")), func(v *Issue) { v.Rank = 2 })
	restart(counted, "", 1, "a", "b")
	restart(func(p app.Page[Issue], add func(string, ...any)) { add(p.Name+"!", p.Name) }, "", 0, "a!", "b!")
	restart(counted, "1", 2, "a", "b")
	restart(counted, "1", 0, "a", "b")
	restart(counted, "2", 2, "a", "b")

	first := must(app.OpenView(team, "issues", counted, app.ViewOptions{Version: "2"}))
	second := must(app.OpenView(must(a.Workspace(ctx, "team")), "issues", counted, app.ViewOptions{Version: "2"}))
	first.Close()
	same(t, valuesOf(second.Read(ctx, app.Range{})), []string{"a", "b"})
	if _, err := app.OpenView(team, "issues", byStatus, app.ViewOptions{}); !errors.Is(err, app.ErrName) {
		t.Errorf("another view under an open name: %v", err)
	}
}

func TestOneBadPageLeavesTheOthers(t *testing.T) {
	ctx, _, team := loneTeam(t, "")
	addIssue(ctx, team, Issue{Title: "good"})
	var bad []*app.Doc[Issue]
	for _, status := range []string{"panic", "key", "row", "many"} {
		bad = append(bad, addIssue(ctx, team, Issue{Title: status, Status: status}))
	}
	view := must(app.OpenView(team, "issues", func(p app.Page[Issue], add func(float64, ...any)) {
		add(1)
		switch p.Value.Status {
		case "panic":
			add(1, p.Value.Labels[0])
		case "key":
			add(1, p.Value.Labels)
		case "row":
			add(math.NaN())
		case "many":
			for range 4096 {
				add(1)
			}
		}
	}, app.ViewOptions{}))

	for i, d := range bad {
		result := must(view.Read(ctx, app.Range{}))
		if result.Total != 1+i || len(result.Failed) != len(bad)-i || result.Failed[d.ID()] == nil {
			t.Errorf("%d rows, and the failures %v", result.Total, result.Failed)
		}
		update(ctx, d, func(v *Issue) { v.Status = "" })
	}
}

func TestPagesOfOtherTypesAreToldApart(t *testing.T) {
	type untyped struct{ Title string }
	ctx, a, team := loneTeam(t, "")
	issue := addIssue(ctx, team, Issue{Title: "issue"})
	update(ctx, must(app.CreateIn[Sprint](ctx, team, "sprint")), func(v *Sprint) { v.Title = "sprint" })
	update(ctx, must(app.CreateIn[untyped](ctx, team, "old")), func(v *untyped) { v.Title = "old" })
	must(team.Replica().Create(ctx, "begun"))
	update(ctx, must(app.LoadIn[untyped](ctx, team, "issue")), func(v *untyped) { *v = untyped{"issue"} })
	must(app.CopyIn(ctx, team, issue, "copy"))

	dir := filepath.Join(t.TempDir(), "export")
	must(team.Export(ctx, dir, app.ExportOptions{}))
	imported := must(a.CreateWorkspace(ctx, "imported"))
	must(imported.Import(ctx, dir))
	for _, w := range []*app.Workspace{team, imported} {
		if _, err := app.LoadIn[Sprint](ctx, w, "issue"); !errors.Is(err, app.ErrOtherType) {
			t.Errorf("an issue as a sprint: %v", err)
		}
		must(app.LoadIn[Sprint](ctx, w, "old"))
		view := must(app.OpenView(w, "issues", func(p app.Page[Issue], add func(string, ...any)) { add(p.Name+":"+p.Type, p.Name) }, app.ViewOptions{}))
		same(t, valuesOf(view.Read(ctx, app.Range{})), []string{"copy:issue", "issue:issue", "old:"})
	}
}

func TestTypedTwinsKeepOneTemplate(t *testing.T) {
	ctx, _, team := loneTeam(t, "")
	bob := device(t, "")
	his := must(bob.JoinWorkspace(ctx, must(team.Invite(ctx, app.Write)), "team"))
	bob.SetOnline(false)
	var ids []string
	for _, w := range []*app.Workspace{team, his} {
		d := must(app.CreateIn[Issue](ctx, w, "today"))
		must(d.Migrate(ctx, "template", func(v *Issue) error { return v.Body.Append("Agenda") }))
		ids = append(ids, d.ID())
	}
	bob.SetOnline(true)
	must(app.LoadIn[Issue](ctx, team, ids[1]))
	view := must(app.OpenView(team, "days", func(p app.Page[Issue], add func(string, ...any)) { add(p.Value.Body.String()) }, app.ViewOptions{}))
	same(t, len(must(team.Merge(ctx, "today")).Conflicts), 0)
	same(t, valuesOf(view.Read(ctx, app.Range{})), []string{"Agenda"})
}

func TestChangesHasWhatHappenedWhileTheAppWasClosed(t *testing.T) {
	dir := t.TempDir()
	ctx, a, team := loneTeam(t, dir)
	first := func(since string) (batch app.PageChanges) {
		for batch, err := range team.Changes(ctx, since) {
			return must(batch, err)
		}
		return batch
	}
	addIssue(ctx, team, Issue{Title: "still"})
	d := addIssue(ctx, team, Issue{Title: "edited"})
	checkpoint := first("").Checkpoint
	v := update(ctx, d, func(v *Issue) { v.Rank = 1 })
	author := must(d.ChangedBy(ctx, v))
	must(must(app.LoadIn[Issue](ctx, team, "still")).Migrate(ctx, "idle", func(*Issue) error { return nil }))
	check(a.Close())

	team = must(device(t, dir).Workspace(ctx, "team"))
	batch := first(checkpoint)
	same(t, batch.Pages, []app.PageChange{{PageInfo: app.PageInfo{ID: d.ID(), Name: "edited", Type: "issue", Edited: author}, Version: v}})
	same(t, first(batch.Checkpoint), app.PageChanges{Checkpoint: batch.Checkpoint})
}

func holds(dir, text string) (found bool) {
	check(filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			content, _ := os.ReadFile(path) // the database may have just removed it
			found = found || bytes.Contains(content, []byte(text))
		}
		return nil
	}))
	return found
}

// No view is open when the pages go, and one of the secrets is only in rows and keys that an edit has replaced.
func TestRowsAreErasedWithTheirPage(t *testing.T) {
	secrets := map[string]string{"a": "Qz7vK2xW9pLm4RtY", "b": "Hn3cJ8dF5gBs6NeU", "c": "Xk1oT0iA8yMw2ZqV"}
	dir := t.TempDir()
	ctx, _, team := loneTeam(t, dir)
	view := must(app.OpenView(team, "issues", func(p app.Page[Issue], add func(string, ...any)) {
		add(secrets[p.Value.Status], secrets[p.Value.Status])
	}, app.ViewOptions{}))
	purged := addIssue(ctx, team, Issue{Title: "purged", Status: "a"})
	must(view.Read(ctx, app.Range{}))
	update(ctx, purged, func(v *Issue) { v.Status = "b" })
	addIssue(ctx, team, Issue{Title: "kept", Status: "c"})
	must(view.Read(ctx, app.Range{}))
	view.Close()
	onDisk := func() []bool {
		return []bool{holds(dir, secrets["a"]), holds(dir, secrets["b"]), holds(dir, secrets["c"])}
	}
	same(t, onDisk(), []bool{true, true, true})

	check(team.Delete(ctx, "purged"))
	check(team.Purge(ctx, "purged"))
	same(t, onDisk(), []bool{false, false, true})
	check(team.Forget(ctx))
	same(t, onDisk(), []bool{false, false, false})
}

func TestNoReaderFindsAPageWithoutItsType(t *testing.T) {
	ctx := t.Context()
	w := must(device(t, "").CreateWorkspace(ctx, "team"))
	const pages = 40
	var creating sync.WaitGroup
	defer creating.Wait()
	creating.Go(func() {
		for i := range pages {
			must(app.CreateIn[Issue](ctx, w, fmt.Sprint(i))).Close()
		}
	})

	seen := make(map[string]bool)
	for changes, err := range w.Changes(ctx, "") {
		for _, page := range must(changes, err).Pages {
			seen[page.ID] = true
			if page.Type != "issue" {
				t.Errorf("page %q has the type %q", page.Name, page.Type)
			}
		}
		if len(seen) == pages {
			break
		}
	}
}

func TestRowThatJSONWouldEmptyIsRefused(t *testing.T) {
	type hidden struct{ title string }
	w := must(device(t, "").CreateWorkspace(t.Context(), "team"))
	_, err := app.OpenView(w, "titles", func(p app.Page[Issue], add func(hidden, ...any)) { add(hidden{p.Value.Title}) }, app.ViewOptions{})
	if !errors.Is(err, app.ErrValue) {
		t.Errorf("the error is %v", err)
	}
}
