package app_test

import (
	"errors"
	"math"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/app"
)

type audit struct{ By string }

type Task struct {
	Title, Owner string
	Done         bool
}

type everything struct {
	audit
	Flag     bool
	Small    int8
	Large    uint64
	Real     float32
	Name     string `doc:"name"`
	Tagged   string `json:"tagged,omitempty"`
	Prose    string `doc:",text"`
	Data     []byte
	Hash     [4]byte
	When     time.Time
	Wait     time.Duration
	Addr     netip.Addr
	Zero     *int
	None     *Task
	Empty    *Task
	Point    [2]float64
	Words    []string
	Holes    []*int
	Tasks    []Task
	Grid     [][]int
	ByName   map[string]Task
	ByNumber map[int]string
	ByAddr   map[netip.Addr]app.Counter
	Loose    any
	Next     *everything
	Skipped  func() `doc:"-"`
}

func TestValuesSurviveARestart(t *testing.T) {
	addr := netip.MustParseAddr("192.0.2.1")
	want := everything{
		audit: audit{"ann"}, Flag: true, Small: -7, Large: math.MaxInt64, Real: 0.1, Name: "é", Tagged: "t", Prose: "a 🙂 b",
		Data: []byte{0, 255}, Hash: [4]byte{1, 2, 3, 4}, When: time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC), Wait: time.Hour,
		Addr: addr, Zero: new(0), Empty: &Task{}, Point: [2]float64{1, 2.5}, Words: []string{"", "a", "a"}, Holes: []*int{nil, new(1)},
		Tasks: []Task{{}, {Title: "x"}}, Grid: [][]int{{1}, {}, {2, 3}}, ByName: map[string]Task{"": {}, "$list": {Done: true}},
		ByNumber: map[int]string{-1: ""}, ByAddr: map[netip.Addr]app.Counter{addr: 3},
		Loose: map[string]any{"a": []any{int64(1), "b", map[string]any{"c": nil}}}, Next: &everything{Name: "next"},
	}
	ctx, dir := patient(t), t.TempDir()
	a := device(t, dir)
	d := must(app.Create[everything](ctx, a, "doc"))
	v := update(ctx, d, func(e *everything) { *e = want })
	if again := update(ctx, d, func(e *everything) { *e = want }); again != v {
		t.Error("writing the same value again made a commit")
	}
	raw := must(d.Replica().View(ctx))
	if raw["name"] != "é" || raw["tagged"] != "t" || raw["By"] != "ann" {
		t.Errorf("the keys do not follow the tags: %v", raw)
	}
	check(a.Close())
	d = must(app.Load[everything](ctx, device(t, dir), "doc"))
	s := must(d.Read(ctx))
	if !reflect.DeepEqual(s.Value, want) || s.Version != v || s.Check() != nil {
		t.Errorf("got  %+v, %v\nwant %+v", s.Value, s.Check(), want)
	}
	update(ctx, d, func(e *everything) { *e = everything{} })
	if got := must(d.Read(ctx)).Value; got.Next != nil || got.Zero != nil || got.Loose != nil || got.Name != "" || len(got.Tasks)+len(got.ByName)+len(got.Words) > 0 {
		t.Errorf("after clearing: %+v", got)
	}
}

func TestConcurrentEditsOfGoValuesMerge(t *testing.T) {
	type value struct {
		Task   Task
		Tasks  []Task
		ByName map[string]Task
		Words  []string
		Prose  string `doc:",text"`
		Votes  app.Counter
	}
	p := newPair(t, func(v *value) {
		v.Tasks = []Task{{Title: "a"}, {Title: "b"}, {Title: "c"}}
		v.ByName, v.Words, v.Prose = map[string]Task{"gone": {Title: "gone"}}, []string{"m"}, "one two"
	})
	got := p.apart(func(v *value) {
		v.Task.Title, v.Words, v.Prose = "title", append([]string{"a"}, v.Words...), "zero one two"
		v.Tasks = []Task{v.Tasks[2], {Title: "a!"}}
		v.ByName["new"] = Task{Title: "new"}
		delete(v.ByName, "gone")
		v.Votes++
	}, func(v *value) {
		v.Task.Owner, v.Words, v.Prose = "bob", append(v.Words, "z"), "one two three"
		v.Tasks[1].Done, v.Tasks[2].Done = true, true
		v.ByName["new"], v.ByName["gone"] = Task{Owner: "bob"}, Task{Title: "gone", Done: true}
		v.Votes += 2
	})
	same(t, got, value{
		Task: Task{Title: "title", Owner: "bob"}, Tasks: []Task{{Title: "c", Done: true}, {Title: "a!"}},
		ByName: map[string]Task{"new": {Title: "new", Owner: "bob"}}, Words: []string{"a", "m", "z"}, Prose: "zero one two three", Votes: 3,
	})
}

func TestIDIdentifiesElements(t *testing.T) {
	type row struct {
		Key  int `doc:",id"`
		A, B string
	}
	type table struct{ Rows []row }
	p := newPair(t, func(v *table) { v.Rows = []row{{1, "a", "b"}, {2, "a", "b"}} })
	got := p.apart(func(v *table) { v.Rows = []row{{3, "a", "b"}, {1, "x", "b"}} }, func(v *table) { v.Rows[0].B, v.Rows[1].B = "y", "z" })
	same(t, got.Rows, []row{{3, "a", "b"}, {1, "x", "y"}})
}

func TestUnknownFieldsAndWrongTypesSurvive(t *testing.T) {
	type newTask struct {
		Title string
		Owner int
		Due   string
	}
	type newer struct {
		Tasks []newTask
		Name  []int
		Extra string
		Mixed []any
		Notes string
	}
	type older struct {
		Tasks []Task
		Name  string
		Mixed []int
		Notes app.Text
	}
	ctx, a := patient(t), device(t, "")
	d := must(app.Create[newer](ctx, a, "doc"))
	update(ctx, d, func(v *newer) {
		*v = newer{[]newTask{{"a", 7, "monday"}, {"b", 0, "friday"}}, []int{1}, "kept", []any{1, "two"}, "note"}
	})
	old := must(app.Load[older](ctx, a, "doc"))
	s := must(old.Read(ctx))
	same(t, s.Value, older{Tasks: []Task{{Title: "a"}, {Title: "b"}}, Mixed: []int{1, 0}, Notes: app.NewText("note")})
	if err := s.Check(); !errors.Is(err, app.ErrMismatch) || strings.Count(err.Error(), "\n") != 2 || !strings.Contains(err.Error(), `"/Name": wrong type: array does not read as string`) {
		t.Errorf("Check: %v", err)
	}
	update(ctx, old, func(v *older) {
		v.Tasks[0].Title, v.Mixed = "a!", append(v.Mixed, 3)
		check(v.Notes.Append("s"))
	})
	same(t, must(d.Read(ctx)).Value, newer{[]newTask{{"a!", 7, "monday"}, {"b", 0, "friday"}}, []int{1}, "kept", []any{1, "two", 3}, "notes"})
	update(ctx, old, func(v *older) { v.Name = "replaced" })
	same(t, must(old.Read(ctx)).Value.Name, "replaced")
}

func TestPlainDocumentsAreReadable(t *testing.T) {
	ctx, a := patient(t), device(t, "")
	raw := must(must(a.Node().Docs()).CreatePublic(ctx, "old"))
	must(raw.Update(ctx, func(tx *crdt.Tx) error {
		tx.Members("Words").Add("a")
		tx.Map("ByName").Map("x").Set("Title", "t")
		tx.Counter("Small").Add(2)
		return nil
	}))
	d := must(app.Load[everything](ctx, a, "old"))
	update(ctx, d, func(e *everything) {
		e.Words, e.ByName["y"] = append(e.Words, "b"), Task{Done: true}
		e.Small++
	})
	same(t, must(raw.View(ctx)), map[string]any{
		"Words": []string{"a", "b"}, "Small": 3, "ByName": map[string]any{"x": map[string]any{"Title": "t"}, "y": map[string]any{"Done": true}},
	})
}

func refusal[T any](t *testing.T, a *app.App, want string) {
	t.Helper()
	if _, err := app.Create[T](t.Context(), a, ""); !errors.Is(err, app.ErrType) || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an ErrType with %q", err, want)
	}
}

func TestUnsupportedTypesAreNamed(t *testing.T) {
	type inner struct{ C chan int }
	type notes app.Text
	a := device(t, "")
	refusal[struct{ L app.List[inner] }](t, a, ".L[].C: unsupported type chan int")
	refusal[map[float64]int](t, a, "a key must be")
	refusal[struct{ N notes }](t, a, "no exported fields")
	refusal[struct{ E error }](t, a, ".E: unsupported type error")
	refusal[int](t, a, "must be a struct")
	refusal[struct {
		N int `doc:",text"`
	}](t, a, `"text" suits a string`)
	refusal[struct {
		A int
		B int `doc:"A"`
	}](t, a, `two fields have the key "A"`)
	if docs := a.Docs(); len(docs) > 0 {
		t.Errorf("refused types left documents: %v", docs)
	}
}

func TestInvalidValuesAreNamedAndChangeNothing(t *testing.T) {
	type value struct {
		everything
		Cards app.List[Card]
	}
	ctx, d := create[value](t)
	before := update(ctx, d, func(v *value) { v.Tasks = []Task{{Title: "a"}} })
	for want, edit := range map[string]func(*value){
		`"/Real": float32: invalid value: a number must not be NaN`: func(v *value) { v.Real = float32(math.NaN()) },
		`"/Large": uint64: invalid value: 18446744073709551615`:     func(v *value) { v.Large = math.MaxUint64 },
		`/Title": string: invalid value: a string must be UTF-8`:    func(v *value) { v.Cards.Append(Card{Title: "\xff"}) },
		`/Notes": app.Text: invalid value: a text must be UTF-8`:    func(v *value) { v.Cards.Append(Card{Notes: app.NewText("\xff")}) },
		`"/Words": element 1: string: invalid value`:                func(v *value) { v.Words = []string{"", "\xff"} },
		`"/name": string: invalid value: a string of 300000 bytes`:  func(v *value) { v.Name = strings.Repeat("x", 300_000) },
		`a key must be UTF-8 of at most 1024 bytes`:                 func(v *value) { v.ByName = map[string]Task{strings.Repeat("k", 2000): {}} },
		`the key "$list" is reserved`:                               func(v *value) { v.Loose = map[string]any{"$list": Task{}, "b": 1} },
		`"/Loose": chan int: unsupported type`:                      func(v *value) { v.Loose = make(chan int) },
		`nest at most 32 levels`: func(v *value) {
			for range 40 {
				v.Next = &everything{Next: v.Next}
			}
		},
		`/Owner": string: invalid value`: func(v *value) { v.Tasks[0].Owner = "\xff" },
		`invalid value: it is cyclic`:    func(v *value) { v.Next = &v.everything },
		`cyclic`:                         func(v *value) { v.Loose = &v.Loose },
	} {
		_, err := d.Update(ctx, func(v *value) error { v.Flag = true; edit(v); return nil })
		if !errors.Is(err, app.ErrValue) && !errors.Is(err, app.ErrType) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %.300v, want %s", err, want)
		}
	}
	if s := must(d.Read(ctx)); s.Version != before || s.Value.Flag {
		t.Error("a failed edit changed the document")
	}
}
