package crdttest

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

var valueSchedules = flag.Uint64("converge.values", 60, "the number of schedules with lists, trees and maps of items")

// TestValueSchedules plays the types of package crdt/app. Every other schedule has removals, forks, forged commits, and
// members who write nonsense into the collections.
func TestValueSchedules(t *testing.T) {
	testbed.Long(t)
	for seed := range *valueSchedules {
		n, err := newNetwork(seed, Options{Honest: seed%2 == 0})
		if err == nil {
			err = (&valuePlay{network: n, views: make(map[*replica]*view), undoes: seed%4 > 0}).play()
		}
		if err != nil {
			t.Fatalf("seed %d, step %d: %v", seed, n.now, err)
		}
	}
}

type valuePlay struct {
	*network
	views  map[*replica]*view
	serial int  // makes IDs and characters unique
	undoes bool // members undo, which inserts copies of characters
}

// A view is what an app knows of a replica.
type view struct {
	doc      *crdt.Doc
	versions []docvalue.Edit // their Version and Base; the latest last
	copy     *docvalue.Node  // built from changes alone
}

func (v *view) root() *docvalue.Node {
	if len(v.versions) == 0 {
		return docvalue.New(docvalue.Object)
	}
	return v.versions[len(v.versions)-1].Base
}

func (p *valuePlay) play() error {
	for range 2 * p.steps {
		p.now++
		r := p.replicas[p.rng.IntN(len(p.replicas))]
		err := p.follow(r)
		if err == nil {
			err = p.act(r)
		}
		if err := errors.Join(err, p.deliver(p.now)); err != nil {
			return err
		}
	}
	for _, r := range p.replicas {
		if err := p.follow(r); err != nil {
			return err
		}
	}
	if err := p.heal(); err != nil {
		return err
	}
	for _, r := range p.replicas {
		if err := errors.Join(p.follow(r), differ("the first replica", p.views[p.replicas[0]].root(), p.views[r].root())); err != nil {
			return err
		}
	}
	return nil
}

func (p *valuePlay) act(r *replica) error {
	switch choice := p.rng.IntN(24); {
	case choice < 11:
		return p.editValues(r)
	case choice < 15:
		return p.pull(r)
	case choice == 15:
		p.split()
	case choice == 16 && p.undoes:
		return errors.Join(p.undo(r), p.seal(r))
	case choice == 17:
		return p.retire(r)
	case choice == 18:
		return r.compact()
	case choice == 19 && p.rng.IntN(3) == 0:
		return r.reopen()
	case p.options.Honest:
	case choice == 16 || choice == 19:
		return p.upkeep(r)
	case choice == 20:
		return p.grant(r)
	case choice == 21:
		for _, l := range p.liars {
			l.lie(p.network, r)
		}
	default:
		if err := r.doc.Update(func(tx *crdt.Tx) error { p.scribble(r, tx); return nil }); !errors.Is(err, crdt.ErrRole) {
			return errors.Join(err, p.seal(r))
		}
	}
	return nil
}

// upkeep corrects undos or erases deleted items, which must work whatever members have written.
func (p *valuePlay) upkeep(r *replica) (err error) {
	if p.rng.IntN(3) == 0 {
		err = r.doc.EraseDeleted()
	} else {
		err = r.doc.CorrectUndos(r.applied[p.rng.IntN(len(r.applied)+1):])
	}
	if errors.Is(err, crdt.ErrRole) {
		return nil
	}
	return errors.Join(err, p.seal(r), p.seal(r))
}

func (p *valuePlay) seal(r *replica) error {
	b, head, err := r.doc.Seal(r.key, 0)
	if b.Size() > 0 {
		r.keep(b)
		p.publish(r, slices.Clone(r.applied[len(r.applied)-1:]), []crdt.Head{head})
	}
	return err
}

// follow brings a view up to date by deltas, and its copy by operations, and compares both with the document.
func (p *valuePlay) follow(r *replica) error {
	v := p.views[r]
	if v == nil {
		v = &view{copy: docvalue.New(docvalue.Object)}
		p.views[r] = v
	}
	r.shadow = nil
	fresh := docvalue.Apply(nil, r.doc.Content())
	root, deltas := fresh, r.doc.Deltas()
	if v.doc == r.doc {
		root = docvalue.Apply(v.root(), deltas)
	}
	version, err := r.doc.Version()
	if err == nil {
		v.copy, err = docvalue.Patch(v.copy, docvalue.Diff(v.root(), root), 0)
	}
	if err != nil {
		return err
	}
	v.doc, v.versions = r.doc, append(v.versions, docvalue.Edit{Version: version, Base: root})
	return errors.Join(differ("a tree that follows deltas", root, fresh), differ("a copy from changes", v.copy, fresh), p.checkItems(root))
}

// show prints all that an app can see of a value.
func show(n *docvalue.Node) string {
	var b strings.Builder
	switch t := n.Type(); t {
	case docvalue.Object, docvalue.Map, docvalue.List, docvalue.Tree:
		for key, v := range n.All() {
			parent, _, _ := n.Place(key)
			fmt.Fprintf(&b, "%s<%s:%s ", key, parent, show(v))
		}
		return fmt.Sprintf("%s{%s}", t, &b)
	}
	return fmt.Sprintf("%s(%v)", n.Type(), n.Plain())
}

func differ(what string, got, want *docvalue.Node) error {
	if got, want := show(got), show(want); got != want {
		return fmt.Errorf("%s is\n%s\ninstead of\n%s", what, got, want)
	}
	return nil
}

// checkItems checks that each item appears once, after its parent, and that honest members see it whole.
func (p *valuePlay) checkItems(n *docvalue.Node) error {
	seen, isObject := map[string]bool{}, n.Type() == docvalue.Object
	for id, item := range n.All() {
		if parent, _, _ := n.Place(id); seen[id] || parent != "" && !seen[parent] {
			return fmt.Errorf("item %s is repeated or precedes its parent: %s", id, show(n))
		}
		if seen[id] = true; !isObject && p.options.Honest && item.Get("title") == nil {
			return fmt.Errorf("item %s is half deleted: %s", id, show(n))
		}
		if err := p.checkItems(item); err != nil {
			return err
		}
	}
	if !isObject && len(seen) > 0 && len(seen) != n.Len() {
		return fmt.Errorf("%d of %d items are reachable: %s", len(seen), n.Len(), show(n))
	}
	return nil
}

// editValues edits the latest version or an earlier one, and sometimes reverts that at once.
func (p *valuePlay) editValues(r *replica) error {
	v := p.views[r]
	back := min(len(v.versions)-1, max(0, p.rng.IntN(12)-5))
	e := v.versions[len(v.versions)-1-back]
	e.Draft, e.Now, e.Undoable = e.Base, v.root(), !p.options.Honest || !p.undoes
	for range 1 + p.rng.IntN(4) {
		e.Draft = p.change(e.Draft, docvalue.Tag(r.number), 0)
	}
	err := r.doc.Transact(e.Write)
	if errors.Is(err, crdt.ErrRole) || errors.Is(err, crdt.ErrMissing) && back > 0 {
		return nil
	}
	count := len(r.applied)
	if err := errors.Join(err, p.seal(r), p.follow(r)); err != nil {
		return err
	}
	if back == 0 {
		err = differ("the edited document", v.root(), e.Draft)
	} else if !p.undoes {
		err = checkRebase(e, v.root())
	}
	if err != nil || len(r.applied) == count || !p.options.Honest || !p.undoes || p.rng.IntN(6) > 0 {
		return err
	}
	id, _ := commit.IDOf(r.applied[count].Cid())
	if err := errors.Join(r.doc.Revert(id), p.seal(r), p.follow(r)); err != nil {
		return err
	}
	return differ("the document after an undo", v.root(), e.Now)
}

// checkRebase checks an edit of an earlier version by the top-level text, whose characters are unique.
func checkRebase(e docvalue.Edit, result *docvalue.Node) error {
	base, draft, now, got := e.Base.Get("text").String(), e.Draft.Get("text").String(), e.Now.Get("text").String(), result.Get("text").String()
	only := func(s string, keep func(rune) bool) string {
		return string(slices.DeleteFunc([]rune(s), func(r rune) bool { return !keep(r) }))
	}
	in := func(s string) func(rune) bool { return func(r rune) bool { return strings.ContainsRune(s, r) } }
	kept := only(now, func(r rune) bool { return in(draft)(r) || !in(base)(r) })
	typed := only(draft, func(r rune) bool { return in(now)(r) || !in(base)(r) })
	if only(got, in(now)) == kept && only(got, in(draft)) == typed {
		return nil
	}
	return fmt.Errorf("changing %q to %q, when it is %q, gives %q", base, draft, now, got)
}

// change returns an object after a random edit.
func (p *valuePlay) change(n *docvalue.Node, tag docvalue.Tag, depth int) *docvalue.Node {
	if n.Type() != docvalue.Object {
		return p.item()
	}
	kinds := []docvalue.Type{docvalue.Text, docvalue.Text, docvalue.Array, docvalue.Counter, docvalue.Scalar, docvalue.Map, docvalue.List, docvalue.Tree, docvalue.Tree}
	t := kinds[p.rng.IntN(len(kinds)-depth*2)]
	v := n.Get(string(t))
	if v.Type() != t {
		v = docvalue.New(t)
	}
	p.serial++
	pos := p.rng.IntN(v.Len() + 1)
	count := p.rng.IntN(min(3, v.Len()-pos+1))
	switch {
	case p.rng.IntN(25) == 0:
		v = nil
	case t == docvalue.Text:
		v, _ = v.Splice(pos, count, docvalue.Runes, string([]rune{rune(0x4e00 + p.serial), rune(0x20000 + p.serial)}))
	case t == docvalue.Array:
		v, _ = v.SpliceValues(pos, count, int64(p.serial))
	case t == docvalue.Counter:
		v = v.WithCount(p.rng.Int64N(9))
	case t == docvalue.Scalar:
		v = docvalue.NewScalar(int64(p.serial))
	default:
		v = p.changeItems(v, tag, depth)
	}
	return n.With(string(t), v)
}

func (p *valuePlay) item() *docvalue.Node {
	return docvalue.New(docvalue.Object).With("title", docvalue.NewScalar("t"))
}

func (p *valuePlay) pick(n *docvalue.Node) string {
	ids := []string{""}
	for id := range n.All() {
		ids = append(ids, id)
	}
	return ids[p.rng.IntN(len(ids))]
}

// changeItems returns a collection after a random edit. One that is refused leaves it as it is.
func (p *valuePlay) changeItems(n *docvalue.Node, tag docvalue.Tag, depth int) *docvalue.Node {
	id, parent := p.pick(n), ""
	if n.Type() == docvalue.Tree {
		parent = p.pick(n)
	}
	index := p.rng.IntN(n.Count(parent) + 1)
	switch choice := p.rng.IntN(8); {
	case n.Type() == docvalue.Map && (id == "" || choice < 4):
		if key := fmt.Sprint("k", p.rng.IntN(3)); n.Get(key) == nil {
			n = n.With(key, p.item())
		}
	case id == "" || choice == 0:
		n, _ = n.Insert(fmt.Sprint("i", p.serial), parent, index, p.item(), tag)
	case choice < 5:
		n, _ = n.Move(id, parent, index, tag)
	case choice < 7:
		n = n.With(id, p.change(n.Get(id), tag, min(depth+1, 2)))
	default:
		n = n.With(id, nil)
	}
	return n
}

// scribble makes valid edits that break the encoding of a collection.
func (p *valuePlay) scribble(r *replica, tx *crdt.Tx) {
	types := []string{"map", "list", "tree", "tree"}
	t := types[p.rng.IntN(len(types))]
	collection := p.views[r].root().Get(t)
	if p.rng.IntN(8) == 0 {
		tx.Map(t).Map("$" + types[p.rng.IntN(len(types))]).Make()
		return
	}
	items, id := tx.Map(t).Map("$"+t), p.pick(collection)
	place := func() []byte { // below any item, with a digit at the limit or beyond it
		parent := p.pick(collection)
		digit := [][]byte{{2}, {0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x20}, {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x1f}, {0xff}}
		return slices.Concat([]byte{byte(len(parent))}, []byte(parent), []byte{1}, digit[p.rng.IntN(len(digit))])
	}
	switch item := items.Map(id); p.rng.IntN(8) {
	case 0:
		items.Set(id, p.value())
	case 1:
		item.Remove([]string{"is", "at", "value"}[p.rng.IntN(3)])
	case 2:
		item.Set([]string{"is", "at", "value"}[p.rng.IntN(3)], p.value())
	case 3:
		item.Members("value").Add(p.value())
	case 4:
		items.Map("forged").Set("is", nil)
	default:
		item.Set("at", slices.Concat([]byte{byte(p.rng.IntN(4))}, place(), place()))
	}
}
