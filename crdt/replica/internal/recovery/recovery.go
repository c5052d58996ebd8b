// Package recovery acts on a private document with its recovery key. It fetches the document from its members (fetch.go),
// replaces a lost owner (recover.go), and repeats that owner's void work (lost.go).
//
// Invariant: the key signs only in a copy of the document, and is kept no longer than the call.
package recovery

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membership"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/membersync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// Doc is a private document as its recovery key acts on it. It is safe for concurrent use.
type Doc struct {
	id      commit.ID
	stored  *stored.Doc
	set     *stored.Set
	members *membersync.Doc
	hold    func(*stored.State) error
}

// Of returns that view of a document. hold says why a copy of it must hand out no key: see [crdt.Doc.Hold].
func Of(d *membersync.Doc, hold func(*stored.State) error) *Doc {
	doc := d.Stored()
	return &Doc{id: doc.ID(), stored: doc, set: doc.Set(), members: d, hold: hold}
}

// ErrRecoveryKey means that a text is not a recovery key, or that a key is not the document's.
var ErrRecoveryKey = errors.New("invalid recovery key")

// CommitAs runs f with the recovery key as the author, and stores its commits. That takes a copy of the document, since
// a crdt.Doc has one author.
func (d *Doc) CommitAs(ctx context.Context, key ed25519.PrivateKey, f func(*membership.Amending) error) error {
	a, err := d.stored.Archive(ctx)
	if err != nil {
		return err
	}

	// Build the copy from an archive, and run f on it.
	s := &stored.State{Blocks: stored.NewBlockCache(d.set.Store)}
	m := &membership.Amending{Device: d.set.Author, Change: &stored.Change{State: s, Key: key, Now: uint64(time.Now().UnixMilli())}}
	err = d.stored.GuardCopy(func() (err error) {
		s.Blocks.Keep(a.Blocks...)
		if s.Core, err = a.Open(commit.AuthorOf(m.Key), s.Blocks); err != nil {
			return err
		}
		if err := s.Core.Unlock(m.Key); err != nil {
			return err
		}
		if _, err := a.Import(s.Core); err != nil {
			return err
		}
		m.Core = s.Core
		if m.Core.Role(commit.AuthorOf(m.Key)) != commit.Recovery {
			return fmt.Errorf("%w: it belongs to another document", ErrRecoveryKey)
		}
		m.Core.Hold(func() error { return d.hold(s) }) // the copy needs no lock
		if err := m.MergeHeads(); err != nil {
			return err
		}
		return f(m)
	})
	if err != nil || len(m.Own) == 0 {
		return err
	}

	// The document itself takes the new commits, with the copy's signed heads.
	heads, err := s.Core.Heads()
	if err != nil {
		return err
	}
	return d.storeOwn(ctx, m.Own, heads)
}

// storeOwn adds commits that were made in a copy of the document.
func (d *Doc) storeOwn(ctx context.Context, blocks []block.Block, heads []crdt.Head) error {
	turn, err := d.stored.TakeTurn(ctx)
	if err != nil {
		return err
	}
	defer turn.End()
	c, err := turn.Write(ctx, func(c *stored.Change) error { return c.Apply(blocks, heads) })
	if err == nil && len(c.Report.Rejected) > 0 {
		return c.Report.Rejected[0].Err
	}
	d.members.Mesh().AnnounceSoon()
	return err
}
