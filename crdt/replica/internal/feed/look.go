package feed

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// compareList makes the pages due whose entries differ from the list, if any may.
func (f *Feed) compareList(ctx context.Context, t *table) error {
	if !t.anyName {
		return nil
	}
	list, err := f.workspace.List(ctx)
	if err != nil {
		return err
	}

	for id, s := range t.pages {
		name, isShown := list.Shown(id)
		if s.isLive && (!isShown || name != s.name || !s.isSure) {
			t.due[id] = listed
		}
	}
	for _, id := range list.IDs() {
		if s := t.pages[id]; s != nil && s.isLive {
			continue
		}
		if _, isShown := list.Shown(id); isShown && f.workspace.Lookup(id) != nil {
			t.due[id] = listed
		}
	}
	t.anyName = false
	return nil
}

// number looks at some due pages, and stores the entries that have changed.
func (f *Feed) number(ctx context.Context, t *table, contents Contents) error {
	var looked []commit.ID
	var records []store.Derived
	var slots []*slot
	last := t.last
	for id := range t.due {
		if len(looked) == batchMax {
			break
		}
		old, now, err := f.look(ctx, t, id, contents)
		if err != nil {
			return fmt.Errorf("look at page %s: %w", id, err)
		}
		looked = append(looked, id)

		now.Number = old.Number
		if now.Edits != old.Edits || now.Name != old.Name || now.Person != old.Person {
			last++
			now.Number = last
		}
		if value := now.encode(); !bytes.Equal(value, old.encode()) {
			records = append(records, store.Derived{Doc: f.index.ID(), Name: entryName(id), Value: value})
			slots = append(slots, now.slot(id))
		}
	}

	if err := f.save(ctx, t, records); err != nil {
		f.table = nil // the write may have happened
		return fmt.Errorf("store the numbers of changes: %w", err)
	}
	for _, s := range slots {
		t.add(s)
	}
	for _, id := range looked {
		delete(t.due, id)
	}
	if len(t.due) == 0 { // a map that was large keeps its memory
		t.due = make(map[commit.ID]cause)
	}
	return nil
}

func (f *Feed) save(ctx context.Context, t *table, records []store.Derived) error {
	if len(records) == 0 {
		return nil
	}
	if !t.hasRun {
		runs, err := t.beginRun()
		if err != nil {
			return err
		}
		records = append(records, store.Derived{Doc: f.index.ID(), Name: runsName, Value: runs})
	}
	return f.Put(ctx, records)
}

// look returns a page's stored entry, and the one that it should have, without a number.
func (f *Feed) look(ctx context.Context, t *table, id commit.ID, contents Contents) (old, now entry, err error) {
	if t.pages[id] != nil {
		if old, err = f.entryOf(ctx, id); err != nil {
			return old, now, err
		}
	}

	// An edit of a known page needs no list, which may have left memory.
	name, isShown := old.Name, true
	if t.due[id] == listed || !old.isLive() {
		list, err := f.workspace.List(ctx)
		if err != nil {
			return old, now, err
		}
		name, isShown = list.Shown(id)
	}
	d := f.workspace.Lookup(id)
	if !isShown || d == nil {
		return old, now, nil
	}

	now, err = f.read(ctx, d, old, contents)
	switch {
	case errors.Is(err, store.ErrUnknown):
		return old, entry{}, nil
	case errors.Is(err, store.ErrDamaged): // it must not hide the other pages, and its reader will get the error
		now, err = entry{Edits: digestOf(nil)}, nil
	}
	if now.isLive() {
		now.Name = name
	}
	return old, now, err
}

// read returns the entry of a page by its commits. It is zero if the page has not arrived, or is another workspace's.
// It adds a small page to contents.
func (f *Feed) read(ctx context.Context, d *stored.Doc, old entry, contents Contents) (e entry, err error) {
	if isArriving, err := f.set.Store.IsArriving(ctx, d.ID()); isArriving || err != nil {
		return e, err
	}
	tip, err := f.set.Store.Tip(ctx, d.ID())
	if err != nil || digestOf(store.IDs(tip.Heads)) == old.Heads {
		return old, err
	}

	err = d.Peek(ctx, func(s *stored.State) (err error) {
		if !f.workspace.Holds(s.Core) {
			return nil
		}
		if s.Tip.Size+s.Tip.BaseSize() <= keptSizeMax {
			contents[d.ID()] = s.Core.PackedContent()
		}
		e, err = describe(s, old)
		return err
	})
	if err != nil {
		delete(contents, d.ID())
	}
	if e.Commit == (commit.ID{}) {
		return e, err
	}

	// The editor's grant may reach the page before it reaches the index.
	e.Person = f.workspace.Person(e.Device)
	if e.Person == (commit.Person{}) {
		e.Heads = digest{}
	}
	return e, err
}

// describe returns the part of an entry that a page's own state decides.
func describe(s *stored.State, old entry) (e entry, err error) {
	heads, err := s.Core.Heads()
	if err != nil {
		return e, err
	}
	latest, err := inspect.LatestEdits(s.Core)
	if err != nil {
		return e, err
	}
	if e.Version, err = s.Core.Version(); err != nil {
		return e, err
	}
	e.Heads, e.End, e.Locked = digestOf(store.IDs(heads)), s.Tip.End, uint64(s.Core.Locked())

	// A removal or a horizon can take back an edit that came after the last look. A reader may have seen that edit, so
	// they count even if the latest edits are the same again. The length keeps the two lists apart, since a repeat
	// moves an edit from one to the other.
	void := slices.SortedFunc(slices.Values(inspect.Void(s.Core)), commit.ID.Compare)
	horizon, _ := s.Core.Horizon()
	e.Edits = digestOf(slices.Concat(latest, void, []commit.ID{horizon}), uint64(len(latest)), e.Locked, uint64(roster.Revocations(s.Core)))

	value, _ := s.Core.Get(docitem.TypeKey)
	e.Type = docitem.TypeName(value)
	return e, e.findEditor(s, latest, old)
}

// findEditor enters the last edit. Of concurrent ones that is the latest by its author's clock.
func (e *entry) findEditor(s *stored.State, latest []commit.ID, old entry) error {
	for _, id := range latest {
		if inspect.IsBase(s.Core, id) {
			continue
		}
		b, err := s.Blocks.Block(id)
		if err != nil {
			return err
		}
		c, _, err := commit.Decode(b)
		if err != nil {
			return err
		}
		if c.Wall >= e.Wall {
			e.Commit, e.Device, e.Wall = id, c.Author, c.Wall
		}
	}

	// If the last look saw all that compaction has dropped since, its editor still holds.
	if e.Commit == (commit.ID{}) && old.End > s.Tip.First && old.Locked == 0 {
		e.Commit, e.Device, e.Wall = old.Commit, old.Device, old.Wall
	}
	return nil
}
