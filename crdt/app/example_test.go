package app_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// Ann shares a list with Bob. Both edit it, Bob offline, and the edits merge.
func Example() {
	type Trip struct {
		Title   string
		Packing []string
	}
	ctx := context.Background()
	loopback := app.Options{Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true}
	ann, err := app.Open(ctx, "", loopback) // a real app names a folder, and needs no options
	if err != nil {
		log.Fatal(err)
	}
	defer ann.Close()
	bob, err := app.Open(ctx, "", loopback)
	if err != nil {
		log.Fatal(err)
	}
	defer bob.Close()

	hers, err := app.Create[Trip](ctx, ann, "trip")
	if err != nil {
		log.Fatal(err)
	}
	ticket, err := hers.Invite(ctx, app.Write)
	if err != nil {
		log.Fatal(err)
	}
	his, err := app.Join[Trip](ctx, bob, ticket, "trip")
	if err != nil {
		log.Fatal(err)
	}

	bob.SetOnline(false)
	if _, err := his.Update(ctx, func(t *Trip) error { t.Packing = append(t.Packing, "tent"); return nil }); err != nil {
		log.Fatal(err)
	}
	if _, err := hers.Update(ctx, func(t *Trip) error { t.Title = "Lisbon"; return nil }); err != nil {
		log.Fatal(err)
	}
	bob.SetOnline(true)
	for s, err := range hers.Watch(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		if len(s.Value.Packing) > 0 {
			fmt.Printf("%+v\n", s.Value)
			break
		}
	}
	// Output: {Title:Lisbon Packing:[tent]}
}

// open returns a new document in memory, and the function that closes it.
func open[T any]() (context.Context, *app.Doc[T], func() error) {
	ctx := context.Background()
	a := must(app.Open(ctx, "", app.Options{Listen: []string{}, NoMDNS: true}))
	return ctx, must(app.Create[T](ctx, a, "")), a.Close
}

// The examples from here on use must, which panics on an error, and open, which creates a document in memory.
func ExampleCreate() {
	type Task struct {
		Title  string `doc:"title"`
		Due    time.Time
		Labels map[string]bool
		Votes  app.Counter
		cache  []byte // not stored
	}
	ctx, doc, done := open[map[string]Task]()
	defer done()
	must(doc.Update(ctx, func(tasks *map[string]Task) error {
		due := time.Date(2030, 5, 1, 0, 0, 0, 0, time.UTC)
		(*tasks)["trip"] = Task{Title: "Pack", Due: due, Labels: map[string]bool{"home": true}, Votes: 2, cache: []byte{1}}
		return nil
	}))
	task := must(doc.Read(ctx)).Value["trip"]
	fmt.Println(task.Title, task.Due.Month(), task.Labels, task.Votes, task.cache)
	// Output: Pack May map[home:true] 2 []
}

// A position refers to the version on screen, even if other edits have arrived since.
func ExampleDoc_Edit() {
	type Note struct{ Body app.Text }
	ctx, doc, done := open[Note]()
	defer done()
	onScreen := must(doc.Update(ctx, func(n *Note) error { return n.Body.Insert(0, "the red fox") }))
	must(doc.Update(ctx, func(n *Note) error { return n.Body.Insert(0, "Look, ") }))

	must(doc.Edit(ctx, onScreen, func(n *Note) error { return n.Body.Delete(4, len("red ")) }))
	fmt.Println(must(doc.Read(ctx)).Value.Body)
	// Output: Look, the fox
}

func ExampleDoc_Changes() {
	type Note struct{ Body app.Text }
	ctx, doc, done := open[Note]()
	defer done()
	shown := must(doc.Update(ctx, func(n *Note) error { return n.Body.Insert(0, "🙂 hi") }))
	latest := must(doc.Update(ctx, func(n *Note) error { return n.Body.Append("!") }))

	for c, err := range doc.Changes(ctx, shown) {
		if err != nil {
			log.Fatal(err)
		}
		for _, op := range c.Ops {
			fmt.Printf("%s %v %+v %q\n", op.Action, op.Path, op.Pos, op.Text)
		}
		if c.To == latest {
			break
		}
	}
	// Output: splice [Body] {Runes:4 UTF16:5 Bytes:7} "!"
}

func ExampleList() {
	type Card struct{ Title string }
	type Board struct{ Cards app.List[Card] }
	ctx, doc, done := open[Board]()
	defer done()
	var pack app.ID
	must(doc.Update(ctx, func(b *Board) error {
		b.Cards.Append(Card{"Leave"})
		pack = b.Cards.Append(Card{"Pack"})
		return nil
	}))
	must(doc.Update(ctx, func(b *Board) error { return b.Cards.Move(pack, 0) }))
	for _, card := range must(doc.Read(ctx)).Value.Cards.All() {
		fmt.Println(card.Title)
	}
	// Output:
	// Pack
	// Leave
}

func ExampleTree() {
	ctx, doc, done := open[app.Tree[string]]()
	defer done()
	var docs, photos app.ID
	must(doc.Update(ctx, func(t *app.Tree[string]) error {
		docs, photos = must(t.Append(app.Root, "docs")), must(t.Append(app.Root, "photos"))
		return t.Move(photos, docs, 0)
	}))
	for _, name := range must(doc.Read(ctx)).Value.Children(docs) {
		fmt.Println("docs /", name)
	}
	_, err := doc.Update(ctx, func(t *app.Tree[string]) error { return t.Move(docs, photos, 0) })
	fmt.Println(strings.HasSuffix(err.Error(), app.ErrCycle.Error()))
	// Output:
	// docs / photos
	// true
}

// Undo reverts an editor's latest group of edits, and no other edit.
func ExampleEditor() {
	type Note struct{ Body app.Text }
	ctx, doc, done := open[Note]()
	defer done()
	window := doc.Editor(app.EditorOptions{Origin: "window", Pause: time.Minute})
	for _, key := range []string{"o", "o", "p", "s"} {
		must(window.Update(ctx, func(n *Note) error { return n.Body.Append(key) }))
	}
	must(doc.Update(ctx, func(n *Note) error { return n.Body.Insert(0, "Title: ") }))

	fmt.Printf("%q\n", must(doc.ReadAt(ctx, must(window.Undo(ctx)))).Value.Body)
	fmt.Printf("%q\n", must(doc.ReadAt(ctx, must(window.Redo(ctx)))).Value.Body)
	// Output:
	// "Title: "
	// "Title: oops"
}

// A cursor is part of a presence, and each member finds it in the version that it shows.
func ExampleEnter() {
	type Note struct{ Body app.Text }
	type Visitor struct {
		Name  string
		Caret app.Cursor
	}
	ctx, doc, done := open[Note]()
	defer done()
	v := must(doc.Update(ctx, func(n *Note) error { return n.Body.Insert(0, "fox") }))
	session := must(app.Enter(ctx, doc, Visitor{"Ann", must(doc.Cursor(ctx, v, app.UTF16, 1, "Body"))}))
	defer session.Close()
	v = must(doc.Update(ctx, func(n *Note) error { return n.Body.Insert(0, "🦊 ") }))

	for present, err := range app.Presences[Visitor](ctx, doc) {
		if err != nil {
			log.Fatal(err)
		}
		visitor := present[0].State
		fmt.Println(visitor.Name, "is at", must(doc.Locate(ctx, visitor.Caret, v)).UTF16)
		break
	}
	// Output: Ann is at 4
}

func ExampleDoc_Attach() {
	type Report struct{ File app.Blob }
	ctx, doc, done := open[Report]()
	defer done()
	blob := must(doc.Attach(ctx, strings.NewReader("figures"), "q1.txt"))
	must(doc.Update(ctx, func(r *Report) error { r.File = blob; return nil }))

	file := must(doc.Read(ctx)).Value.File
	r := must(doc.OpenAttachment(ctx, file))
	defer r.Close()
	fmt.Printf("%s: %s\n", file.Name, must(io.ReadAll(r)))
	// Output: q1.txt: figures
}
