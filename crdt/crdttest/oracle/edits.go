package main

import (
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
	"github.com/p2pnode/p2pnode/internal/base/marks"
)

// subjects is the number of cases in change.
const subjects = 10

func (w *world) value() any {
	if w.oneIn(40) {
		return commit.Blob{Root: cid.MustParse("bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku"), Size: 1}
	}
	return pick(w, []any{nil, true, 1, 2, 3, 2.5, "x", "y", []byte{1}})
}

func (w *world) word() string {
	return pick(w, []string{"a", "bc", "déf", "g\n", "hello", "\n", "世界", string(marks.EmbedRune)})
}

func (w *world) edit(r *replica) {
	w.count("rekey", w.made(r)(r.Rekey(r.key, 3)))
	subject := pick(w, w.subjects)
	run := r.Update
	if subject >= 8 || w.oneIn(6) {
		run = r.Transact
	}
	for again := true; again; again = w.oneIn(8) {
		w.say(run(func(tx *crdt.Tx) error {
			w.change(r, tx, subject)
			for subject < 8 && w.oneIn(3) {
				w.change(r, tx, pick(w, w.subjects)%8)
			}
			return nil
		}))
	}
	w.count("edit", w.seal(r))
	if w.oneIn(3) {
		version, _ := r.Version()
		w.versions = append(w.versions, version)
		c, _ := r.Cursor(commit.Text, w.IntN(5), w.oneIn(2), "t")
		if w.oneIn(4) {
			c.Kind, c.Path = commit.List, []string{"l"}
		}
		w.cursors = append(w.cursors, c)
	}
}

func (w *world) change(r *replica, tx *crdt.Tx, subject int) {
	switch subject {
	case 0, 1:
		w.changeText(tx.Text("t"))
	case 2:
		w.changeList(tx.List("l"))
	case 3:
		w.changeKind(tx.Keys, "k", 3+w.IntN(5))
	case 4:
		w.changeKind(tx.Keys, pick(w, []string{"k", "t", "m"}), w.IntN(11))
	case 5:
		w.changeKind(tx.Map("m"), pick(w, []string{"a", "b"}), w.IntN(11))
		if w.oneIn(6) {
			tx.Remove("m")
		}
	case 6:
		w.changeItem(tx)
	case 7:
		tx.Field(pick(w, [][]string{{"m"}, {"m", "a"}, {"r"}})...).Set(w.value())
		tx.Counter("c").Add(1)
		if w.oneIn(300) {
			tx.Text("big").Insert(0, strings.Repeat("é", 40<<10))
		}
	default:
		w.format(r, tx)
	}
}

func (w *world) changeText(t crdt.Text) {
	switch n := t.Len(); {
	case w.oneIn(12):
		t.SpliceAt(pick(w, w.versions), crdt.Splice{Pos: w.IntN(3), Old: "x"[:w.IntN(2)], New: w.word()})
	case w.oneIn(20):
		t.Rebase(t.Before(), w.word()+t.Before())
	case n > 0 && w.oneIn(3):
		pos := w.IntN(n)
		t.Delete(pos, 1+w.IntN(min(4, n-pos)))
	default:
		t.Insert(w.IntN(n+1), w.word())
	}
	w.say(t.String())
}

func (w *world) changeList(l crdt.List) {
	switch n := l.Len(); {
	case w.oneIn(12):
		l.SpliceAt(pick(w, w.versions), crdt.Splice{Pos: w.IntN(2), OldValues: make([]any, w.IntN(2)), NewValues: []any{4}})
	case n > 0 && w.oneIn(3):
		l.Delete(w.IntN(n), 1)
	default:
		l.Insert(w.IntN(n+1), w.value(), w.IntN(9))
	}
	w.say(l.Values())
}

func (w *world) changeKind(m crdt.Keys, key string, how int) {
	switch how {
	case 0:
		w.changeText(m.Text(key))
	case 1:
		w.changeList(m.List(key))
	case 2:
		w.changeKind(m.Map(key), "a", w.IntN(11))
	case 3:
		m.Counter(key).Add(pick(w, []int64{1, -2, 5, 1 << 62}))
		w.say(m.Counter(key).Value())
	case 4:
		m.GrowCounter(key).Add(int64(w.IntN(9) - 1))
	case 5:
		m.Set(key, w.value())
	case 6:
		w.say(m.MultiRegister(key).Value())
		m.MultiRegister(key).Set(w.value())
		w.say(m.MultiRegister(key).Value())
	case 7:
		s := m.Members(key)
		pick(w, []func(any){s.Add, s.Add, s.Remove})(w.IntN(3))
		w.say(s.Values(), s.Has(1))
	case 8:
		pick(w, []func(){m.Map(key).Make, m.Text(key).Make, m.List(key).Make, m.Register(key).Clear})()
	default:
		m.Remove(key)
	}
	w.say(m.Kind(key))
}

// changeItem makes, moves, edits or deletes an item of a tree.
func (w *world) changeItem(tx *crdt.Tx) {
	ids := []string{"A", "B", "C"}
	item := tx.Map("tree").Map(docitem.TreeKey).Map(pick(w, ids))
	move := docitem.Move{Clock: uint64(w.IntN(9)), To: docitem.Place{Parent: pick(w, append(ids, "", "")), Digits: []int64{int64(w.IntN(3))}}}
	_, live := item.Register(docitem.LiveKey).Value()
	switch {
	case !live:
		item.Set(docitem.LiveKey, true)
		item.Set(docitem.PlaceKey, move.Encode())
		item.Map(docitem.ValueKey).Text("name").Insert(0, w.word())
	case w.oneIn(2):
		item.Set(docitem.PlaceKey, move.Encode())
	case w.oneIn(3):
		w.changeText(item.Map(docitem.ValueKey).Text("name"))
	default:
		item.Register(docitem.LiveKey).Clear()
	}
}

func (w *world) format(r *replica, tx *crdt.Tx) {
	t := tx.Text("t")
	tx.SetEditor(pick(w, []string{"", "", "e"}))
	old := r.texts["t"]
	splice := crdt.Splice{Pos: w.IntN(t.Len() + 1), New: w.word()}
	if w.oneIn(4) {
		splice = crdt.Splice{Pos: t.Len(), New: "\n"}
	}
	n := len([]rune(splice.New))
	start, end := splice.Pos, splice.Pos+n
	if w.oneIn(2) {
		start = w.IntN(start + 1)
	}
	style := &marks.Style{Attribute: marks.Attribute{Name: pick(w, []string{"bold", "header"}), Value: pick(w, []string{"true", "1", ""})}, Clock: 1 + w.IntN(4)}
	added := []marks.Mark{marks.New(style, start, end)}
	t.FormatAt(nil, old, old.Moved(marks.Splice{Pos: splice.Pos, New: n}).Replace(nil, added), splice)
}

func (w *world) migrate(r *replica) {
	w.made(r)(r.Rekey(r.key, 3))
	w.say(r.Transact(func(tx *crdt.Tx) error {
		switch w.IntN(4) {
		case 0:
			tx.Migrate("", func() { tx.Counter("k").Add(2) })
		case 1:
			tx.Migrate("", func() { tx.Text("r").Insert(0, "x") })
		case 2:
			tx.Migrate("one", func() { w.change(r, tx, pick(w, w.subjects)%8) })
		default:
			tx.Migrate("two", func() {
				tx.Counter("c").Add(int64(tx.Text("t").Len()))
				tx.Text("t").Insert(0, "title\n")
				tx.List("l").Insert(0, 1)
				tx.Set("r", 2)
			})
		}
		if w.oneIn(3) {
			tx.Set("r", "y")
		}
		return nil
	}))
	w.count("migration", w.seal(r))
}

func (w *world) undo(r *replica) {
	w.made(r)(r.Rekey(r.key, 3))
	switch w.IntN(10) {
	case 0, 1:
		w.say(r.Redo())
		w.count("redo", w.seal(r))
	case 2:
		w.say(r.Revert(pick(w, r.own), pick(w, pick(w, w.replicas).own)))
		w.count("revert", w.seal(r))
	case 3:
		w.say(r.EraseDeleted())
		w.count("erase", w.seal(r))
	default:
		w.say(r.Undo())
		w.count("undo", w.seal(r))
	}
}
