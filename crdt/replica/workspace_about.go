package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// Title returns the workspace's title, or "". Unlike its name, that is the same for all members.
func (w *Workspace) Title(ctx context.Context) (title string, err error) {
	err = w.inner.Call(ctx, "read the title of", func(ctx context.Context, _ *workspace.Listing) (err error) {
		title, err = stored.Query(ctx, &w.index.stored, func(s *stored.State) string { return workspace.TitleOf(s.Core) })
		return err
	})
	return title, err
}

// SetTitle sets the title for all members. It needs the write role. The error is [ErrName] unless the title is one line of at
// most 255 bytes. Of concurrent titles, all members get the same one.
func (w *Workspace) SetTitle(ctx context.Context, title string) error {
	return w.inner.Call(ctx, "set the title of", func(ctx context.Context, _ *workspace.Listing) error {
		if err := workspace.CheckTitle(title); err != nil {
			return err
		}
		return w.inner.EditIndex(ctx, func(tx *crdt.Tx) { workspace.SetTitle(tx, title) })
	})
}

// FormerMember is a person who was removed from a workspace, or has left it.
type FormerMember struct {
	Person  commit.Person
	Devices []commit.Author
	Name    string // the label that package app has stored for the person, or ""; any writer can change it
}

// FormerMembers returns the persons who have lost their role and have none now, in the order of their removal.
func (w *Workspace) FormerMembers(ctx context.Context) (list []FormerMember, err error) {
	err = w.inner.Call(ctx, "list the former members of", func(ctx context.Context, _ *workspace.Listing) error {
		names, err := w.names(ctx)
		if err != nil {
			return err
		}

		list = byPerson(w.inner.Team().Former())
		for i, m := range list {
			list[i].Name = nameIn(names, m.Person, m.Devices...)
		}
		return nil
	})
	return list, err
}

func byPerson(cards []commit.Card) (list []FormerMember) {
	for _, card := range cards {
		i := slices.IndexFunc(list, func(m FormerMember) bool { return m.Person == card.Person })
		if i < 0 {
			i = len(list)
			list = append(list, FormerMember{Person: card.Person})
		}
		list[i].Devices = append(list[i].Devices, card.Device)
	}
	return list
}

// names returns the members' labels by their keys.
func (w *Workspace) names(ctx context.Context) (map[string]any, error) {
	entry, _, err := w.index.Get(ctx, docitem.NamesKey)
	names, _ := entry.(map[string]any)
	return names, err
}

// nameIn also looks under the member's devices: before it is linked, a device's key is its person's.
func nameIn(names map[string]any, person commit.Person, devices ...commit.Author) string {
	for _, key := range append([]commit.Author{commit.Author(person)}, devices...) {
		if name, ok := names[key.String()].(string); ok && len(name) <= NameSizeMax {
			return name
		}
	}
	return ""
}

// Creation says who has created a document of a workspace, as the signature of its first commit proves.
type Creation struct {
	Device commit.Author
	Person commit.Person // of that device in the workspace, even after a removal; zero if its claim is in doubt
	Time   time.Time     // by that device's clock, which proves nothing; zero if it is too late for JSON
}

// Creator returns who has created a document, which it finds and fetches as [Workspace.Open] does. That outlasts compaction.
func (w *Workspace) Creator(ctx context.Context, nameOrID string) (Creation, error) {
	d, err := w.Open(ctx, nameOrID)
	if err != nil {
		return Creation{}, err
	}
	first, err := stored.Query(ctx, &d.stored, func(s *stored.State) *commit.Commit {
		c, _ := roster.AmendmentOf(roster.Authority(s.Core).Entry(0).Block)
		return c
	})
	if err != nil {
		return Creation{}, fmt.Errorf("find the creator of %s: %w", d.id, err)
	}

	// The creator signs its own card in the document, so only the index can vouch for its person.
	c := Creation{Device: first.Author, Person: w.inner.Team().Person(first.Author)}
	if end := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC); first.Wall <= uint64(end.UnixMilli()) {
		c.Time = time.UnixMilli(int64(first.Wall))
	}
	return c, nil
}
