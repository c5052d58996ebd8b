package app_test

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

type Card struct {
	Title string
	Done  bool
	Tags  []string
	Notes app.Text
	File  app.Blob
}

type Board struct {
	Name   string
	Notes  app.Text
	Cards  app.List[Card]
	Topics app.Tree[string]
	Votes  app.Counter
}

// must and check stand in for package must, because users copy the examples that call them.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(err error) { must(0, err) }

func patient(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func local() app.Options { return app.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true} }

func device(t testing.TB, dir string) *app.App {
	a := must(app.Open(patient(t), dir, local()))
	t.Cleanup(func() { check(a.Close()) })
	return a
}

func create[T any](t testing.TB) (context.Context, *app.Doc[T]) {
	ctx := patient(t)
	return ctx, must(app.Create[T](ctx, device(t, ""), "doc"))
}

// A pair is two devices with one document.
type pair[T any] struct {
	t        *testing.T
	apps     [2]*app.App
	ann, bob *app.Doc[T]
}

func newPair[T any](t *testing.T, first func(*T)) *pair[T] {
	ctx, p := patient(t), &pair[T]{t: t, apps: [2]*app.App{device(t, ""), device(t, "")}}
	p.ann = must(app.Create[T](ctx, p.apps[0], "doc"))
	update(ctx, p.ann, first)
	p.bob = must(app.Join[T](ctx, p.apps[1], must(p.ann.Invite(ctx, app.Write)), "doc"))
	p.sync()
	return p
}

func update[T any](ctx context.Context, d *app.Doc[T], f func(*T)) app.Version {
	return must(d.Update(ctx, func(v *T) error { f(v); return nil }))
}

// apart makes concurrent edits, and returns the merged value.
func (p *pair[T]) apart(ann, bob func(*T)) T {
	ctx := patient(p.t)
	p.apps[1].SetOnline(false)
	update(ctx, p.ann, ann)
	update(ctx, p.bob, bob)
	p.apps[1].SetOnline(true)
	return p.sync()
}

// sync waits until both devices have the same value, and returns it.
func (p *pair[T]) sync() T {
	p.t.Helper()
	ctx := patient(p.t)
	check(p.ann.Wait(ctx, must(p.bob.Read(ctx)).Version))
	check(p.bob.Wait(ctx, must(p.ann.Read(ctx)).Version))
	hers, his := must(p.ann.Read(ctx)).Value, must(p.bob.Read(ctx)).Value
	if a, b := must(json.Marshal(hers)), must(json.Marshal(his)); string(a) != string(b) {
		p.t.Fatalf("the devices differ:\n%.1000s\n%.1000s", a, b)
	}
	return hers
}

// same compares values by their JSON.
func same(t *testing.T, got, want any) {
	t.Helper()
	if a, b := must(json.Marshal(got)), must(json.Marshal(want)); string(a) != string(b) {
		t.Errorf("got  %.1000s\nwant %.1000s", a, b)
	}
}

func titles(cards app.List[Card]) (list []string) {
	for _, c := range cards.All() {
		list = append(list, c.Title)
	}
	return list
}
