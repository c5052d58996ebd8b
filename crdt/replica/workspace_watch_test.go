package replica_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// rowsOf gives a page a row for each of its keys. They depend on its name and all its content, and so does their order.
func rowsOf(page replica.PageChange, content []crdt.Delta) (rows []replica.ViewRow, _ error) {
	root := docvalue.Apply(nil, content)
	for key, value := range root.All() {
		sum := sha256.Sum256(must.Get(json.Marshal(value.JSON())))
		rows = append(rows, replica.ViewRow{Key: fmt.Appendf(nil, "%x %s.", sum[:1], key), Value: fmt.Appendf(nil, "%s %x", page.Name, sum[:4])})
	}
	return append(rows, replica.ViewRow{Key: []byte("page."), Value: []byte(page.Name)}), nil
}

func allRows() replica.Range { return replica.Range{Spans: []replica.Span{{}}} }

// linesOf returns the rows of a page as text that sorts as they do. It has none if the page is not here.
func (p *person) linesOf(id commit.ID, name string) (lines []string) {
	d, err := p.Lookup(id)
	if err != nil {
		return nil
	}
	content, ok := d.Content(p.l.ctx)
	if !ok {
		return nil
	}
	for _, row := range must.Get(rowsOf(replica.PageChange{Name: name}, content)) {
		lines = append(lines, fmt.Sprintf("%s %x %s", row.Key, id[:], row.Value))
	}
	return lines
}

// linesAfresh computes the rows from the list and the pages.
func (p *person) linesAfresh() (lines []string) {
	for _, d := range must.Get(p.acme().Docs(p.l.ctx)) {
		lines = append(lines, p.linesOf(d.ID, d.Name)...)
	}
	slices.Sort(lines)
	return lines
}

// reader is a person's view, and an index outside the store that follows the feed.
type reader struct {
	view       *replica.View
	index      map[commit.ID][]string
	checkpoint string
	resets     int
}

func (r *reader) open(p *person) {
	r.close()
	r.view = must.Get(p.acme().OpenView(replica.ViewOptions{Name: "all", Rows: rowsOf}))
}

func (r *reader) close() {
	if r.view != nil {
		r.view.Close()
	}
}

// catchUp enters the feed's changes in the index, and returns their names, or "gone".
func (r *reader) catchUp(p *person) (names []string, _ error) {
	for batch, err := range p.acme().Changes(p.l.ctx, r.checkpoint) {
		if err != nil {
			return nil, err
		}
		if batch.Reset {
			r.resets++
		}
		if batch.Reset || r.index == nil {
			r.index = make(map[commit.ID][]string)
		}
		for _, page := range batch.Pages {
			if page.Gone {
				delete(r.index, page.ID)
				names = append(names, "gone")
				continue
			}
			r.index[page.ID] = p.linesOf(page.ID, page.Name)
			names = append(names, page.Name)
		}
		r.checkpoint = batch.Checkpoint
		if !batch.More {
			break
		}
	}
	slices.Sort(names)
	return names, nil
}

func (r *reader) hears(p *person, want ...string) {
	p.l.t.Helper()
	if got := must.Get(r.catchUp(p)); !slices.Equal(got, want) {
		p.l.t.Errorf("the feed names %q, want %q", got, want)
	}
}

// check compares the view and the index with the pages, at a moment in which those stand still.
func (r *reader) check(p *person) {
	p.l.t.Helper()
	r.open(p)
	for {
		synctest.Wait()
		began := time.Now()
		want := p.linesAfresh()
		var got []string
		result := must.Get(r.view.Read(p.l.ctx, allRows()))
		for _, row := range result.Rows {
			key, _, _ := bytes.Cut(row.Place, []byte{0})
			got = append(got, fmt.Sprintf("%s %x %s", key, row.Page[:], row.Value))
		}
		must.Get(r.catchUp(p))
		synctest.Wait()
		if !time.Now().Equal(began) || !slices.Equal(want, p.linesAfresh()) {
			continue
		}

		if !slices.Equal(got, want) || result.Total != len(want) || len(result.Failed) > 0 {
			p.l.t.Errorf("the view has\n%s\nwant\n%s\nfailed: %v", strings.Join(got, "\n"), strings.Join(want, "\n"), result.Failed)
		}
		if got := slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(r.index))...))); !slices.Equal(got, want) {
			p.l.t.Errorf("the feed's reader has\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		return
	}
}

// readers is the part of a story in which views are read. It has its own generator, so a seed keeps its other steps.
type readers struct {
	dice *rand.Rand
	of   [4]reader
}

func newReaders(seed uint64) readers { return readers{dice: rand.New(rand.NewPCG(seed, 2))} }

// visit checks some people's views, so that others fall behind, and closes some.
func (x *readers) visit(people []*person) {
	for who, p := range people {
		if x.dice.IntN(3) == 0 {
			x.of[who].check(p)
		}
		if x.dice.IntN(4) == 0 {
			x.of[who].close()
		}
	}
}

func (x *readers) checkAll(people []*person) {
	for who, p := range people {
		x.of[who].check(p)
	}
}

func copyOfStore(ctx context.Context, from ds.Batching) ds.Batching {
	to := memory()
	for e, err := range ds.QueryIter(ctx, from, query.Query{}) {
		must.Get(0, errors.Join(err, to.Put(ctx, ds.RawKey(e.Key), e.Value)))
	}
	return to
}

// Ann edits the pages. Bob, who reads them, is killed at random writes, and gets back older copies of his store.
func TestViewsOutlastKillsAndRestores(t *testing.T) {
	kills, resets := 0, 0
	for seed := *teamSeed; seed < *teamSeed+*teamHistories; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inLab(t, func(l *lab) {
				dice := rand.New(rand.NewPCG(seed, 0))
				disk := &fuse{Batching: memory()}
				ann, bob := l.person(1, replica.Options{}), l.person(2, replica.Options{Store: disk})
				o := replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card(), Members: []commit.Grant{grantTo(2, commit.Read)}}
				must.Get(ann.CreateWorkspace(l.ctx, "acme", o))
				ann.carry("acme", bob)
				l.connect(ann, bob)
				backups := []ds.Batching{copyOfStore(l.ctx, disk)}
				pages := []commit.ID{ann.add("first").ID()}

				var r reader
				for step := range 20 {
					r.open(bob)
					if dice.IntN(2) == 0 {
						disk.light(bob, dice.IntN(12))
					}
					for i := range 3 {
						pages = ann.changePage(dice, pages, fmt.Sprint("p", step, i))
						time.Sleep(time.Second)
					}
					if dice.IntN(2) == 0 {
						_, _ = r.catchUp(bob) // he may be dead
					}

					if dice.IntN(4) == 0 {
						backups = append(backups, copyOfStore(l.ctx, disk))
					}
					bob.quit()
					if disk.blown {
						kills++
					}
					disk = &fuse{Batching: disk.Batching}
					if dice.IntN(5) == 0 {
						disk.Batching = copyOfStore(l.ctx, backups[dice.IntN(len(backups))])
					}
					bob = l.person(2, replica.Options{Store: disk})
					if dice.IntN(2) == 0 {
						r.check(bob)
					}
					l.connect(ann, bob)
					time.Sleep(5 * time.Second)
					if dice.IntN(2) == 0 {
						r.check(bob)
					}
				}

				settle()
				r.check(bob)
				if got, want := bob.linesAfresh(), ann.linesAfresh(); !slices.Equal(got, want) {
					t.Errorf("Bob has %q, and Ann %q", got, want)
				}
				resets += r.resets
			})
		})
	}
	t.Logf("%d kills, and %d restores that voided a checkpoint", kills, resets)
	if kills == 0 || resets == 0 {
		t.Error("the histories have lost their subject")
	}
}

// changePage takes a random step, which the page's state may refuse.
func (p *person) changePage(dice *rand.Rand, pages []commit.ID, name string) []commit.ID {
	ctx, w, page := p.l.ctx, p.acme(), pages[dice.IntN(len(pages))].String()
	var err error
	switch n := dice.IntN(10); {
	case n < 2:
		pages = append(pages, p.add(name).ID())
	case n < 6:
		var d *replica.Doc
		if d, err = w.Open(ctx, page); err == nil {
			edit(p.l.t, d, set(fmt.Sprint("key", dice.IntN(3)), name))
		}
	case n < 7:
		err = w.Rename(ctx, page, name)
	case n < 8:
		err = w.Delete(ctx, page)
	case n < 9:
		_, err = w.Restore(ctx, page)
	default:
		err = w.Purge(ctx, page)
	}
	if err != nil && !errors.Is(err, replica.ErrUnknown) {
		p.l.t.Fatal(err)
	}
	return pages
}

func (p *person) lastChange(name string) (last replica.PageChange) {
	for batch, err := range p.acme().Changes(p.l.ctx, "") {
		for _, page := range must.Get(batch, err).Pages {
			if page.Name == name {
				last = page
			}
		}
		if !batch.More {
			break
		}
	}
	return last
}

func TestFeedNamesOnlyWhatHasChanged(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		var r reader
		r.hears(o.ann, "plan")
		o.ann.add("other")
		r.hears(o.ann, "other")

		must.Get(o.ann.acme().Index().InviteCard(o.ctx, deviceOf(9, 9), commit.Read))
		o.expect("set title", o.ann.acme().SetTitle(o.ctx, "Acme"), nil)
		settle()
		r.hears(o.ann)
		if got, want := o.ann.lastChange("plan").Version, heads(t, o.ann.open("acme/plan")); !slices.Equal(got, want) {
			t.Errorf("the version is %v, want %v", got, want)
		}

		// Of concurrent edits the later counts on every device, although the other has the longer history.
		offline(o.bob, o.cem)
		edit(t, o.bob.open("acme/plan"), set("bob", 1))
		edit(t, o.bob.open("acme/plan"), set("bob", 2))
		time.Sleep(time.Second)
		last := edit(t, o.cem.open("acme/plan"), set("cem", 1))
		o.cem.SetOnline(true)
		settle()
		r.hears(o.ann, "plan")
		o.bob.SetOnline(true)
		settle()
		r.hears(o.ann, "plan")
		for _, p := range []*person{o.ann, o.bob, o.cem} {
			if got := p.lastChange("plan").Editor; got.Commit != last || got.Author != o.cem.Author() || got.Person == (commit.Person{}) {
				t.Errorf("the last editor is %+v, want Cem", got)
			}
		}

		o.ann.stop()
		o.ann.run(1, replica.Options{})
		r.hears(o.ann)
		o.expect("delete", o.bob.acme().Delete(o.ctx, "other"), nil)
		o.expect("rename", o.bob.acme().Rename(o.ctx, "plan", "draft"), nil)
		settle()
		r.hears(o.ann, "draft", "gone")

		for _, foreign := range []func(){func() { r.catchUp(o.bob) }, func() { r.checkpoint = "nonsense" }} {
			foreign()
			r.resets = 0
			r.hears(o.ann, "draft", "gone")
			if r.resets != 1 {
				t.Errorf("a foreign checkpoint gave %d resets", r.resets)
			}
		}
	})
}

// A reader may load a page after its change was numbered, and so see a later edit. That one must not vanish unnoticed.
func TestFeedTellsOfAnEditThatCameAndWasVoided(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		var r reader
		r.hears(o.ann, "plan")
		before := heads(t, o.ann.open("acme/plan"))
		edit(t, o.bob.open("acme/plan"), set("v", "spam"))
		settle()

		_, _, err := o.ann.acme().Remove(o.ctx, o.bob.Author(), replica.WorkspaceRemoveOptions{Cut: before})
		o.expect("remove", err, nil)
		settle()
		if got := view(t, o.ann.open("acme/plan"))["v"]; got != int64(1) {
			t.Fatalf("the page shows %v", got)
		}
		r.hears(o.ann, "plan")
		if got := o.ann.lastChange("plan").Editor.Author; got != o.ann.Author() {
			t.Errorf("the last editor is %s, whose edit is void", got)
		}
	})
}

func TestLastEditorOutlastsCompaction(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		var last commit.ID
		for i := range 20 {
			last = edit(t, o.bob.open("acme/plan"), set("v", i))
		}
		settle()
		d := o.ann.open("acme/plan")
		must.Get(d.CompactNow(o.ctx))
		settle()
		o.ann.lastChange("plan") // in the weeks for which a device waits between the votes and the compaction
		if c := must.Get(d.CompactNow(o.ctx)); c.Forgotten == 0 {
			t.Fatal("nothing was compacted")
		}
		if got := o.ann.lastChange("plan").Editor; got.Commit != last || got.Author != o.bob.Author() {
			t.Errorf("the last editor is %+v, want Bob", got)
		}
	})
}

func derivedKeys(p *person) (keys []string) {
	for e, err := range ds.QueryIter(p.l.ctx, p.store, query.Query{Prefix: "/crdt/derived"}) {
		keys = append(keys, must.Get(e, err).Key)
	}
	return keys
}

func TestRowsOfAForgottenPageReturnWithIt(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		var r reader
		r.check(o.bob)
		r.close()
		id := o.bob.open("acme/plan").ID().String()
		o.expect("forget", o.bob.Forget(o.ctx, id), nil)
		settle()
		r.check(o.bob)

		if keys := derivedKeys(o.ann); len(keys) > 0 {
			t.Errorf("Ann, who reads no feed, stores %q", keys)
		}
		must.Get(o.bob.acme().Leave(o.ctx, replica.LeaveOptions{}))
		if keys := derivedKeys(o.bob); len(keys) > 0 {
			t.Errorf("Bob has left, and stores %q", keys)
		}
		o.expect("read", failure(r.view.Read(o.ctx, allRows())), replica.ErrUnknown)
	})
}

// A writer can list any ID, such as that of a document which only the reader has.
func TestViewOmitsAForgedEntry(t *testing.T) {
	inOffice(t, commit.Write, commit.Write, func(t *testing.T, o *office) {
		diary := must.Get(o.ann.CreatePrivate(o.ctx, "diary", replica.PrivateOptions{Recovery: o.key.Card()}))
		edit(t, diary, set("secret", 1))
		o.ann.SetOnline(false)
		o.expect("forge", o.ann.acme().Forge(o.ctx, func(tx *crdt.Tx) { tx.Map("docs").Map(diary.ID().String()).Set("name", "diary") }), nil)
		new(reader).hears(o.ann, "plan")
	})
}

// A page with many rows spans several chunks of the order, which split and merge as it changes.
func TestOrderOfManyRows(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, dice := l.person(1, replica.Options{}), rand.New(rand.NewPCG(1, 0))
		must.Get(ann.CreateWorkspace(l.ctx, "acme", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}))
		pages := []*replica.Doc{ann.add("a"), ann.add("b"), ann.add("c")}
		var r reader
		for step := range 12 {
			count := []int{0, 30, 700}[dice.IntN(3)]
			edit(t, pages[dice.IntN(len(pages))], func(tx *crdt.Tx) {
				for i := range 700 {
					if i < count {
						tx.Set(fmt.Sprint(i), i+step)
					} else {
						tx.Remove(fmt.Sprint(i))
					}
				}
			})
			r.check(ann)
		}

		l.expect("delete an open view", ann.acme().DeleteView(l.ctx, "all"), replica.ErrName)
		r.close()
		l.expect("delete", ann.acme().DeleteView(l.ctx, "all"), nil)
		if keys := slices.DeleteFunc(derivedKeys(ann), func(k string) bool { return !strings.Contains(k, "/rows/") && !strings.Contains(k, "/views/") }); len(keys) > 0 {
			t.Errorf("the deleted view has left %q", keys)
		}
		r.check(ann)
	})
}
