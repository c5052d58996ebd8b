package app

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Author is the maker of an edit, as the signature of its commit proves.
type Author struct {
	// Device has signed the edit.
	Device string `json:"device,omitempty"`
	// Member is the ID of that device's [Member], even after a removal. It is "" if the device has claimed to be a
	// removed member, or one that its inviter did not know.
	Member string `json:"member,omitempty"`
	// Time is by that device's clock, and proves nothing.
	Time time.Time `json:"time,omitzero"`
	// Unknown is "", or else the only field that is set.
	Unknown Reason `json:"unknown,omitempty"`
}

// Reason says why an [Author] is unknown. It is one word.
type Reason = crdt.Reason

// The reasons.
const (
	Unwritten  = crdt.Unwritten  // nothing is stored, as for a scalar that was always zero, or a misspelt field
	Compacted  = crdt.Compacted  // the edit precedes this device's history
	Rewritten  = crdt.Rewritten  // an undo, migration or correction has written it, and may have repeated another's edit
	Concurrent = crdt.Concurrent // the value merges edits whose authors had not seen each other's
	Outdated   = crdt.Outdated   // it has changed since the version: ask about a later one
)

// CreatedBy returns who has created an item of a [List], [Tree] or [Map] in a version. The path holds the keys and item
// IDs that lead to it. The error is [ErrNotFound] if it names no item.
//
// Moves and edits keep an item's creator, so its content may be another member's: see [Doc.ChangedBy].
func (d *Doc[T]) CreatedBy(ctx context.Context, v Version, path ...string) (Author, error) {
	return d.author(ctx, v, path, creationKeys)
}

// ChangedBy returns who has last changed a value in a version. The path holds the keys and item IDs that lead to it.
// Every edit, format and deletion inside the value counts. A move changes the list or tree, and not the item. The error
// is [ErrNotFound] if an item on the path is missing.
func (d *Doc[T]) ChangedBy(ctx context.Context, v Version, path ...string) (Author, error) {
	return d.author(ctx, v, path, valueKeys)
}

// author returns who has last changed the object that locate finds for a path.
func (d *Doc[T]) author(ctx context.Context, v Version, path []string, locate func(*docvalue.Node, []string) ([]string, bool)) (Author, error) {
	s, err := d.trees.At(ctx, string(v))
	if err != nil {
		return Author{}, fmt.Errorf("find author of %s: %w", docvalue.Describe(path), err)
	}
	keys, ok := locate(s.Root, d.codec.storedPath(s.Root, path))
	if !ok {
		return Author{}, fmt.Errorf("find author of %s: item %w", docvalue.Describe(path), ErrNotFound)
	}
	heads, err := doctree.Heads(s.Version)
	if err != nil {
		return Author{}, err
	}

	b, err := d.doc.Blame(ctx, keys, heads...)
	if errors.Is(err, crdt.ErrMissing) { // the version is still in memory, but compacted
		return Author{Unknown: Outdated}, nil
	}
	if err != nil {
		return Author{}, err
	}
	return authorOf(b), nil
}

func authorOf(b crdt.Blame) Author {
	if b.Unknown != "" {
		return Author{Unknown: b.Unknown}
	}
	a := Author{Device: b.Author.String(), Time: timeOf(b.Wall)}
	if b.Person != (commit.Person{}) {
		a.Member = b.Person.String()
	}
	return a
}

// timeOf returns the time of a commit, or zero for one that is too late for JSON.
func timeOf(wall uint64) time.Time {
	if end := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC); wall > uint64(end.UnixMilli()) {
		return time.Time{}
	}
	return time.UnixMilli(int64(wall))
}

// creationKeys returns the stored path of the register that an item's creation writes.
func creationKeys(root *docvalue.Node, path []string) (keys []string, ok bool) {
	if len(path) == 0 {
		return nil, false
	}
	collection, keys := root.Find(path[:len(path)-1]...)
	value, within := collection.Find(path[len(path)-1])
	if value == nil || len(within) == 1 { // a field has one key, and an item three
		return nil, false
	}
	within[len(within)-1] = docitem.LiveKey
	return append(keys, within...), true
}

// valueKeys returns the stored path of a value. Only fields may be absent, as a deleted item can have hidden content.
func valueKeys(root *docvalue.Node, path []string) (keys []string, ok bool) {
	n := root
	for _, key := range path {
		if n != nil && n.Type() != docvalue.Object && n.Get(key) == nil {
			return nil, false
		}
		n = n.Get(key)
	}
	_, keys = root.Find(path...)
	return keys, true
}
