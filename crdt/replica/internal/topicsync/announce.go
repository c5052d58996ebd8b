package topicsync

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// announceInterval is the shortest time between two announcements of a document, so that a burst of edits shares one.
const announceInterval = 50 * time.Millisecond

// announceLoop publishes one announcement for all changes since the previous one. When ctx ends it announces the last
// changes too, and leaves peers time to pull them.
func (d *Doc) announceLoop(ctx context.Context, topic Topic) {
	var last time.Time
	for {
		if !notify.Wait(ctx, d.news) {
			d.flushAnnouncement(ctx, topic, last)
			return
		}
		d.announce(ctx, topic)
		notify.Send(d.probes)
		if ctx.Err() != nil {
			notify.Send(d.news) // the announcement may have been interrupted, so flushAnnouncement repeats it
		}
		last = time.Now()
		if !backoff.SleepUnless(ctx.Done(), announceInterval) {
			d.flushAnnouncement(ctx, topic, last)
			return
		}
	}
}

// announce publishes the current heads. While the replica is offline, it leaves the announcement pending.
func (d *Doc) announce(ctx context.Context, topic Topic) {
	data, err := d.announcement(ctx)
	if !d.online() {
		d.AnnounceSoon()
		return
	}
	if err == nil {
		err = topic.Publish(ctx, data)
	}
	if err != nil && ctx.Err() == nil {
		d.o.Logger.Info("announce document", "doc", d.id, "err", err)
	}
	d.o.Counts.Announced.Add(1)
}

// flushAnnouncement publishes a pending announcement although ctx has ended. A topic does not report when a message has
// left, so it then waits until syncer.LingerTime after the last announcement, which was made at last.
func (d *Doc) flushAnnouncement(ctx context.Context, topic Topic, last time.Time) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), syncer.FlushTimeout)
	defer cancel()
	select {
	case <-d.news:
		d.announce(ctx, topic)
		last = time.Now()
	default:
	}
	backoff.Sleep(ctx, time.Until(last.Add(syncer.LingerTime)))
}

// announcement returns the encrypted announcement of the heads on disk, or of some of them if they are too many.
func (d *Doc) announcement(ctx context.Context) ([]byte, error) {
	var a wire.Announcement
	err := d.stored.Read(ctx, func(core *crdt.Doc, tip store.Tip) { a = d.buildAnnouncement(core, tip.Heads) })
	if err != nil {
		return nil, err
	}
	return a.Seal(d.id, d.o.Host.ID())
}

func (d *Doc) buildAnnouncement(core *crdt.Doc, heads []crdt.Head) wire.Announcement {
	a := wire.Announcement{Commits: uint64(core.Recent()), Blocks: d.fresh}
	d.fresh = nil
	for _, b := range a.Blocks { // list the heads of inline commits first
		id, _ := commit.IDOf(b.Cid())
		if i := slices.IndexFunc(heads, func(h crdt.Head) bool { return h.ID == id }); i > 0 {
			heads = slices.Concat([]crdt.Head{heads[i]}, heads[:i], heads[i+1:])
		}
	}
	for _, h := range heads[:min(len(heads), wire.HeadsMax)] {
		author, _ := core.AuthorOf(h.ID)
		a.Heads = append(a.Heads, wire.Head{ID: h.ID, Author: author, Signature: *h.Signature})
	}
	return a
}

// validate is the topic's validator, which runs before a message is delivered or forwarded. It rejects a message that
// no honest peer would forward. It ignores one whose author is not known here as a writer, since the grant may be among
// the missing commits.
func (d *Doc) validate(ctx context.Context, m Message) Verdict {
	if m.From == d.o.Host.ID() {
		return Accept
	}
	if !d.online() {
		return Ignore // the topic is about to be left
	}
	verdict := Ignore
	if err := d.stored.GuardPeer(ctx, m.From, func(ctx context.Context) error { verdict = d.checkAnnouncement(ctx, m); return nil }); err != nil {
		return Ignore
	}
	return verdict
}

func (d *Doc) checkAnnouncement(ctx context.Context, m Message) Verdict {
	// Only provable faults are rejected, since that penalises the peer. An unknown version may be a newer release's.
	a, err := wire.OpenAnnouncement(m.Data, d.id, m.From)
	switch {
	case errors.Is(err, wire.ErrVersion):
		return Ignore
	case err != nil:
		return d.reject(m, fault.DocMalformed, err)
	}
	for _, h := range a.Heads {
		if !d.verified.check(d.id, h) {
			return d.reject(m, fault.DocForged, crdt.ErrInvalid)
		}
	}

	authors := make(map[commit.Author]bool)
	for _, h := range a.Heads {
		authors[h.Author] = true
	}
	for _, b := range a.Blocks {
		c, _, err := commit.Decode(b)
		switch {
		case errors.Is(err, commit.ErrVersion):
			return Ignore
		case err != nil:
			return d.reject(m, fault.DocMalformed, err)
		}
		authors[c.Author] = true
	}

	// An author without the write role may have a grant that has not arrived here, so the message is only ignored.
	verdict, err := read(ctx, d, func(core *crdt.Doc) Verdict {
		for a := range authors {
			if core.Role(a) < commit.Write {
				return Ignore
			}
		}
		return Accept
	})
	if err != nil {
		return Ignore
	}
	return verdict
}

func (d *Doc) reject(m Message, k fault.Kind, err error) Verdict {
	d.o.Counts.Forged.Add(1)
	d.o.OnFault(m.Via, k)
	d.o.Logger.Info("announcement rejected", "doc", d.id, "peer", m.Via, "author", m.From, "err", err)
	return Reject
}

// receiveLoop handles the announcements of other peers.
func (d *Doc) receiveLoop(ctx context.Context, topic Topic) {
	for {
		m, err := topic.Next(ctx)
		if err != nil {
			return
		}
		if m.From != d.o.Host.ID() {
			d.handleAnnouncement(ctx, m)
		}
	}
}

// handleAnnouncement applies an announcement that validate has found valid, and logs a failure.
func (d *Doc) handleAnnouncement(ctx context.Context, m Message) {
	d.o.Counts.Heard.Add(1)
	err := d.stored.GuardPeer(ctx, m.From, func(ctx context.Context) error { return d.applyAnnouncement(ctx, m) })
	if err != nil && ctx.Err() == nil {
		d.o.Logger.Info("apply announcement", "doc", d.id, "peer", m.Via, "err", err)
	}
}

// applyAnnouncement applies the inline commits of an announcement, and queues pulls for the heads that are still
// missing.
func (d *Doc) applyAnnouncement(ctx context.Context, m Message) error {
	a, err := wire.OpenAnnouncement(m.Data, d.id, m.From)
	if err != nil {
		return err // validate had accepted it
	}
	if err := d.applyInline(ctx, m, a); err != nil {
		return err
	}

	// A full list of heads may be cut short. If the sender also has more commits, a pull is due although no head is
	// missing.
	var missing []commit.ID
	more, err := read(ctx, d, func(core *crdt.Doc) bool {
		missing = nil
		for _, h := range a.Heads {
			if !core.Has(h.ID) {
				missing = append(missing, h.ID)
			}
		}
		return len(a.Heads) == wire.HeadsMax && a.Commits > uint64(core.Recent())
	})
	if err != nil {
		return err
	}
	if len(missing) == 0 && !more {
		return nil
	}

	// Ask the forwarding peer first, which is connected, but may not have the commits yet. The publisher has them.
	d.queuePull(pullTask{from: m.Via, heads: missing, forwarded: true})
	if m.From != m.Via {
		d.queuePull(pullTask{from: m.From, heads: missing, forwarded: true})
	}
	return nil
}

// applyInline applies those inline commits of an announcement that are new here.
func (d *Doc) applyInline(ctx context.Context, m Message, a wire.Announcement) error {
	blocks, err := read(ctx, d, func(core *crdt.Doc) []block.Block {
		return slices.DeleteFunc(slices.Clone(a.Blocks), func(b block.Block) bool {
			id, _ := commit.IDOf(b.Cid())
			return core.Has(id)
		})
	})
	if err != nil || len(blocks) == 0 {
		return err
	}
	heads := make([]crdt.Head, len(a.Heads))
	for i, h := range a.Heads {
		heads[i] = crdt.Head{ID: h.ID, Signature: &h.Signature}
	}
	// An invalid commit is blamed on the publisher: the forwarding peer could check only its signature.
	_, err = d.stored.Receive(ctx, m.From, blocks, heads)
	return err
}

// Publish announces the heads with these commits inline, if they fit. The local document's lock is held.
func (d *Doc) Publish(own []block.Block, _ []crdt.Head) {
	size := 0
	d.fresh = append(d.fresh, own...)
	for _, b := range d.fresh {
		size += b.Size()
	}
	if size > wire.InlineMax || len(d.fresh) > wire.HeadsMax {
		d.fresh = nil // peers pull the commits instead
	}
	d.AnnounceSoon()
}

// AnnounceSoon schedules an announcement of the heads.
func (d *Doc) AnnounceSoon() { notify.Send(d.news) }

// verifiedMax is how many heads a document remembers as verified.
const verifiedMax = 4 * wire.HeadsMax

// verified holds the latest announced heads of one document whose signatures are valid. Every member that catches up
// announces the same ones.
type verified struct {
	mu    sync.Mutex
	heads []wire.Head // oldest first
}

// check reports whether a head's signature is valid.
func (v *verified) check(doc commit.ID, h wire.Head) bool {
	v.mu.Lock()
	known := slices.Contains(v.heads, h)
	v.mu.Unlock()
	if known || !commit.Verify(h.Author, doc, h.ID, &h.Signature) {
		return known
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.heads) == verifiedMax {
		v.heads = slices.Delete(v.heads, 0, 1)
	}
	v.heads = append(v.heads, h)
	return true
}
