package stored

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// The merge rules of document version 1 let a removed manager void other people's work, and every replica must follow
// them to converge. In either version a removal or a horizon can void this node's own edits. Before a replica stores
// such a change, it saves the previous version of the document, called a rescue. At and Fork find a rescue by its
// heads, even after the log was compacted or replaced.

// threat is the reason for a rescue.
type threat int

const (
	noThreat  threat = iota
	toOthers         // a removed manager has acted as a manager
	toOwnWork        // commits of this node lose their effect
)

// capacity returns the number of unforked rescues at which no further one is saved for this threat. Half of the slots
// are reserved for this node's own work, of which there may be no other copy.
func (t threat) capacity() int {
	if t == toOwnWork {
		return store.RescuesMax
	}
	return store.RescuesMax / 2
}

// Recoverable returns the versions that this node saved because later commits voided its own edits, or came from a
// removed manager.
func (d *Doc) Recoverable(ctx context.Context) ([][]commit.ID, error) {
	if err := d.Alive(); err != nil {
		return nil, err
	}
	rescues, err := d.set.Store.Rescues(ctx, d.id)
	var versions [][]commit.ID
	for _, r := range rescues {
		if !r.Forked {
			versions = append(versions, store.IDs(r.Heads))
		}
	}
	return versions, err
}

// rescueFromCommits saves a rescue if a change that is not on disk yet calls for one. The caller
// holds the turn.
func (d *Doc) rescueFromCommits(ctx context.Context, c *Change) error {
	lost := slices.Concat(c.Report.Void, c.Report.Outside)
	if len(lost) == 0 && !c.Report.Disputed {
		return nil
	}
	before, err := d.loadFromDisk(ctx)
	if err != nil {
		return err
	}
	core, me := before.Core, d.set.Author
	if n := c.early; n > 0 { // edits that are written together with the change
		last, _ := commit.IDOf(c.Own[n-1].Cid())
		before.Blocks.Keep(c.Own...)
		if _, err := core.Apply(c.Own[:n], []crdt.Head{{ID: last, Signature: commit.Sign(c.Key, d.id, last)}}); err != nil {
			return err
		}
	}
	t := noThreat
	switch {
	case core.Role(me) >= commit.Write && slices.ContainsFunc(lost, func(id commit.ID) bool { return wrote(core, me, id) }):
		t = toOwnWork
	case c.Report.Disputed && core.Len() > 0:
		t = toOthers
	}
	return d.rescue(ctx, core, t)
}

// rescueFromBase saves a rescue if replacing the history by a base may drop work. A base does not list its ancestors,
// but a writer that lacks its horizon has never agreed to it. The caller holds the turn.
func (d *Doc) rescueFromBase(ctx context.Context, base *crdt.Base) error {
	before, err := d.loadFromDisk(ctx)
	if err != nil {
		return err
	}
	core, me := before.Core, d.set.Author
	t := noThreat
	if !d.private && core.Len() > 0 && core.Role(base.Author) < commit.Manage { // in version 2 a removal holds
		t = toOthers
	}
	for id := range core.Gens() {
		if core.Role(me) >= commit.Write && wrote(core, me, id) {
			t = toOwnWork
			break
		}
	}
	return d.rescue(ctx, core, t)
}

func wrote(core *crdt.Doc, a commit.Author, id commit.ID) bool {
	by, ok := core.AuthorOf(id)
	return ok && by == a
}

// rescue saves a copy of the document and logs how to recover it.
func (d *Doc) rescue(ctx context.Context, core *crdt.Doc, t threat) error {
	if t == noThreat {
		return nil
	}

	// A version is saved only once.
	heads, err := core.Heads()
	if err != nil {
		return err
	}
	rescues, err := d.set.Store.Rescues(ctx, d.id)
	if err != nil || slices.ContainsFunc(rescues, func(r store.Rescue) bool { return isOf(r, store.IDs(heads)) }) {
		return err
	}

	message := "a removed manager has changed roles or history, which may undo other people's work"
	if t == toOwnWork {
		message = "a removal or a horizon has voided this node's edits"
	}
	command := d.ForkCommand(store.IDs(heads))
	slot, ok := freeSlot(rescues, t.capacity())
	if !ok {
		d.set.Log.Error(message+"; too many versions are saved already, so recover this one before any compaction", "doc", d.id, "recover", command)
		return nil
	}

	snapshot, err := core.Snapshot()
	if err != nil {
		return err
	}
	if err := d.set.Store.PutRescue(ctx, d.id, store.Rescue{Slot: slot, Heads: heads}, snapshot); err != nil {
		return err
	}
	d.set.Log.Warn(message+"; the previous version is saved", "doc", d.id, "recover", command)
	return nil
}

// freeSlot returns an empty slot or else that of a forked rescue. ok is false if room or more
// rescues are unforked.
func freeSlot(rescues []store.Rescue, room int) (slot int, ok bool) {
	unforked := 0
	for _, r := range rescues {
		if r.Forked {
			slot = r.Slot
		} else {
			unforked++
		}
	}
	for empty := range store.RescuesMax {
		if !slices.ContainsFunc(rescues, func(r store.Rescue) bool { return r.Slot == empty }) {
			return empty, unforked < room
		}
	}
	return slot, unforked < room
}

// isOf reports whether a rescue has exactly these heads, in any order.
func isOf(r store.Rescue, heads []commit.ID) bool {
	return slices.Equal(store.IDs(r.Heads), slices.Compact(slices.SortedFunc(slices.Values(heads), commit.ID.Compare)))
}

// rescued returns a version from the document's rescues, or nil if none has it. An older version
// than a rescue's own needs its commits to be on disk still.
func (d *Doc) rescued(ctx context.Context, heads []commit.ID) (*crdt.Doc, error) {
	if err := d.takeTurn(ctx); err != nil { // else a slot could be replaced while it is read
		return nil, err
	}
	defer d.turn.Unlock()
	rescues, err := d.set.Store.Rescues(ctx, d.id)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(rescues, func(r store.Rescue) bool { return isOf(r, heads) }); i >= 0 {
		rescues = rescues[i : i+1]
	}
	for _, r := range rescues {
		snapshot, err := d.set.Store.RescueSnapshot(ctx, d.id, r)
		if err != nil {
			return nil, err
		}
		core, err := crdt.Restore(snapshot, r.Heads, commit.Author{}, NewBlockCache(d.set.Store)) // the zero author makes it read-only
		if err != nil {
			return nil, fmt.Errorf("read saved version of %s: %w: %w", d.id, store.ErrDamaged, err)
		}
		if isOf(r, heads) {
			return core, nil
		}
		if past, err := core.At(heads...); err == nil {
			return past, nil
		}
	}
	return nil, nil
}

// MarkForked takes the rescue with these heads, if there is one, off the list of Recoverable.
func (d *Doc) MarkForked(ctx context.Context, heads []commit.ID) error {
	if err := d.takeTurn(ctx); err != nil {
		return err
	}
	defer d.turn.Unlock()
	rescues, err := d.set.Store.Rescues(ctx, d.id)
	for _, r := range rescues {
		if isOf(r, heads) && !r.Forked {
			r.Forked = true
			return d.set.Store.UpdateRescue(ctx, d.id, r)
		}
	}
	return err
}

// ForkCommand returns the command line that forks a version.
func (d *Doc) ForkCommand(heads []commit.ID) string {
	words := []string{"p2pnode doc fork"}
	if d.Private() {
		words = append(words, "--private") // a plain fork refuses a private document
	}
	words = append(words, d.id.String(), "NEW")
	for _, id := range heads {
		words = append(words, id.String())
	}
	return strings.Join(words, " ")
}

// RestoreRescues copies the unforked rescues that are not here.
func (t Turn) RestoreRescues(ctx context.Context, from *Doc) error {
	d := t.doc
	saved, err := from.set.Store.Rescues(ctx, d.id)
	if err != nil {
		return err
	}
	for _, s := range saved {
		here, err := d.set.Store.Rescues(ctx, d.id)
		if err != nil {
			return err
		}
		if s.Forked || slices.ContainsFunc(here, func(r store.Rescue) bool { return isOf(r, store.IDs(s.Heads)) }) {
			continue
		}
		slot, ok := freeSlot(here, store.RescuesMax)
		if !ok {
			return fmt.Errorf("the document already has %d saved versions: fork some, and restore again", store.RescuesMax)
		}
		snapshot, err := from.set.Store.RescueSnapshot(ctx, d.id, s)
		if err == nil {
			err = d.set.Store.PutRescue(ctx, d.id, store.Rescue{Slot: slot, Heads: s.Heads}, snapshot)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
