package app

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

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
			for range d.mirror.Watch(ctx) {
				notify.Send(edited)
			}
		})
		watch(ctx, d.app, edited, yield, func() (Membership, error) {
			members, err := d.Members(ctx)
			self := func(m Member) bool { return m.Self }
			return Membership{members, !slices.ContainsFunc(members, self)}, errors.Join(err, d.mirror.Err())
		})
	}
}

// WatchDocs yields [App.Docs] at once, and whenever a document is created, joined, forgotten, or arrives from a linked
// device, until ctx ends. It omits a new document until this device's role in it has arrived.
func (a *App) WatchDocs(ctx context.Context) iter.Seq2[[]string, error] {
	return func(yield func([]string, error) bool) {
		var known map[*replica.Doc]bool
		watch(ctx, a, nil, yield, func() ([]string, error) {
			docs := slices.DeleteFunc(a.docs.Docs(), func(d *replica.Doc) bool {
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

// Status says how far a document is synced.
type Status struct {
	// Delivered means that another device has just confirmed all edits, or that there is no other member or keeper.
	// It stays false while a demotion leaves an edit of this device void.
	Delivered bool
	// Unsent lists the attachments that no other device is known to have in full. Keepers fetch all of them, and members
	// those that they read, unless they set Options.FetchAttachments.
	Unsent []Blob
	// Missing lists the attachments that this device does not have in full.
	Missing []Blob
}

// Status asks the connected members and keepers about the latest version, for up to three seconds. Offline it returns at
// once, and Delivered is false.
func (d *Doc[T]) Status(ctx context.Context) (status Status, err error) {
	s, err := d.mirror.At(ctx, "")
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
	stored, err := d.app.node.Attachments(ctx, d.doc.ID())
	if err != nil || len(stored.Complete) == 0 {
		return status, err
	}
	for b := range s.Root.Attachments() {
		switch {
		case !stored.Complete[b.Root]:
			status.Missing = append(status.Missing, b)
		case !stored.Copied[b.Root]:
			status.Unsent = append(status.Unsent, b)
		}
	}
	return status, nil
}
