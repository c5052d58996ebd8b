package app

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Membership is a document's members at one moment.
type Membership struct {
	Members []Member
	// Removed means that this device is no longer a member. The document keeps its last state, and refuses edits.
	Removed bool
}

// WatchMembers yields the membership at once, and after each change of members, devices, roles or names, until ctx
// ends. A device learns of its own removal when it next meets a member or keeper. A slow consumer skips states.
func (d *Doc[T]) WatchMembers(ctx context.Context) iter.Seq2[Membership, error] {
	return func(yield func(Membership, error) bool) {
		var watcher sync.WaitGroup
		defer watcher.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		edited := make(chan struct{}, 1)
		watcher.Go(func() {
			for range d.trees.Watch(ctx) {
				notify.Send(edited)
			}
		})
		watch(ctx, d.app, edited, yield, func() (Membership, error) {
			members, err := d.Members(ctx)
			self := func(m Member) bool { return m.Self }
			return Membership{members, !slices.ContainsFunc(members, self)}, errors.Join(err, d.trees.Err())
		})
	}
}

// WatchDocs yields [App.Docs] at once, and whenever a document is created, joined, forgotten, or arrives from a linked
// device, until ctx ends. It omits a new document until this device's role in it has arrived.
func (a *App) WatchDocs(ctx context.Context) iter.Seq2[[]string, error] {
	return func(yield func([]string, error) bool) {
		var known map[*replica.Doc]bool
		watch(ctx, a, nil, yield, func() ([]string, error) {
			docs := slices.DeleteFunc(a.loadable(), func(d *replica.Doc) bool {
				if known == nil || known[d] || !d.Private() {
					return false
				}
				role, _ := d.Role(ctx, a.docs.Author())
				return role == commit.None
			})
			known = make(map[*replica.Doc]bool)
			for _, d := range docs {
				known[d] = true
			}
			if _, err := a.docs.Lookup(commit.ID{}); !errors.Is(err, ErrUnknown) { // Docs works after Close too
				return nil, err
			}
			return namesOf(docs), nil
		})
	}
}

// watch yields each new result of read, which it calls after the replica's changes and after a token from also.
func watch[V any](ctx context.Context, a *App, also <-chan struct{}, yield func(V, error) bool, read func() (V, error)) {
	for last := ""; ; {
		changed := a.docs.Changed()
		v, err := read()
		now := fmt.Sprintf("%#v", v) // the consumer may modify v
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			yield(v, err)
			return
		}
		if now != last && !yield(v, nil) {
			return
		}
		last = now
		select {
		case <-changed:
		case <-also:
		case <-ctx.Done():
			return
		}
	}
}

// Status says how far a document is synced and compacted.
type Status struct {
	// Delivered means that another device has just confirmed all edits, or that there is no other member or keeper.
	// It stays false while a demotion leaves an edit of this device void.
	Delivered bool
	// Unsent lists the attachments that no other device is known to have in full. Keepers fetch all of them, and members
	// those that they read, unless they set Options.FetchAttachments.
	Unsent []Blob
	// Missing lists the attachments that this device does not have in full.
	Missing []Blob
	// Peers lists the other devices, keepers first, each with its last contact and any error, such as a full quota.
	Peers []Peer `json:",omitempty"`
	// Deleted is nil unless the document is in the trash of its workspace: see [Doc.WatchDeleted].
	Deleted *DeletedDoc `json:",omitempty"`

	// Blockers lists the writers that compaction waits for. Each must sync, or lose its right to write. After a removal
	// it also lists the keepers that have not answered, which must return or be removed.
	Blockers []Blocker `json:",omitempty"`
	// CompactionDue is when the old history may be dropped. It is zero until all writers have agreed.
	CompactionDue time.Time `json:",omitzero"`
	// SizeWarning is "" unless the content approaches the size beyond which it cannot be compacted. Delete some, or
	// continue in a new document.
	SizeWarning SizeWarning `json:",omitempty"`
}

// Blocker is a device that has not agreed to a compaction yet.
type Blocker struct {
	Device string
	Member string // the ID of its [Member], or "" for a keeper
	Name   string // of that member, or ""
}

// SizeWarning says how close a document is to the 32 MiB of content that compaction can keep.
type SizeWarning = replica.SizeWarning

// The warnings.
const (
	NearlyFull = replica.NearlyFull // from 24 MiB
	Full       = replica.Full       // from 31 MiB: automatic compaction stops, while edits and sync go on
)

// Status asks the connected members and keepers about the latest version, for a few seconds. Offline it returns at
// once, and Delivered is false.
func (d *Doc[T]) Status(ctx context.Context) (status Status, err error) {
	s, err := d.trees.At(ctx, "")
	if err != nil {
		return status, err
	}
	if d.app.Online() {
		brief, cancel := briefly(ctx)
		defer cancel()
		var asking sync.WaitGroup
		asking.Go(func() { _ = d.app.node.ConfirmAttachments(brief, d.doc.ID()) }) // the others stay unsent
		status.Delivered = d.WaitDelivered(brief, Version(s.Version)) == nil
		asking.Wait()
	}
	if status.Peers, err = d.namePeers(ctx, d.doc.Peers); err != nil {
		return status, err
	}
	if status.Deleted, err = d.deleted(ctx); err != nil {
		return status, err
	}
	if err := d.readCompaction(ctx, &status); err != nil {
		return status, err
	}
	missing, unsent, err := d.app.node.PendingAttachments(ctx, d.doc.ID())
	if err != nil {
		return status, err
	}
	status.Missing = d.blobs.Find(s.Root, missing...)
	status.Unsent = d.blobs.Find(s.Root, unsent...)
	return status, nil
}

// readCompaction sets the fields of a status that concern compaction.
func (d *Doc[T]) readCompaction(ctx context.Context, status *Status) error {
	if !d.doc.Private() {
		return nil
	}
	c, err := d.doc.CompactionStatus(ctx)
	status.CompactionDue, status.SizeWarning = c.Due, c.SizeWarning
	for _, keeper := range c.Keepers {
		status.Blockers = append(status.Blockers, Blocker{Device: keeper.String()})
	}
	if err != nil || len(c.Awaited) == 0 {
		return err
	}

	members, err := d.Members(ctx)
	for _, m := range members {
		for _, device := range c.Awaited {
			if slices.Contains(m.Devices, device.String()) {
				status.Blockers = append(status.Blockers, Blocker{device.String(), m.ID, m.Name})
			}
		}
	}
	return err
}
