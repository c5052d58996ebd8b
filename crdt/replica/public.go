package replica

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/callback"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/carrier"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/departure"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/held"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stream"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/topicsync"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/net/fault"
)

// publicShelf holds the documents of version 1. It implements shelf.
type publicShelf struct {
	replica *Replica
	byTopic map[[32]byte]*publicDoc // guarded by the replica's mu
}

// publicDoc is a document of version 1: roles limit writing, and any peer with its ID may read. It implements version.
type publicDoc struct {
	*Doc
	topic *topicsync.Doc
	held  *held.Ticket
}

func (x *publicShelf) open(doc *Doc) (version, syncer.Syncer) {
	r := x.replica
	d := &publicDoc{Doc: doc}
	d.stored.Init(r.set, stored.Entry{ID: d.id, Name: d.name}, d)
	d.held = held.New(held.Options{Doc: d.id, Store: r.store, Logger: r.log, DocsLock: &r.set.ListLock, Alive: d.stored.Alive, Redeem: d.redeemHeld})
	d.carrier = carrier.New(&d.stored, &r.station)
	d.topic = topicsync.New(x.topicOptions(), d.carrier, d.held)
	d.carrier.Bind(d, d.topic)
	return d, d.topic
}

func (x *publicShelf) checkRoom() error {
	if len(x.byTopic) >= DocsMax {
		return fmt.Errorf("the limit is %d: %w", DocsMax, ErrFull)
	}
	return nil
}

// beforeCreate has nothing to ask: every build opens version 1.
func (x *publicShelf) beforeCreate() error { return nil }

// topicOptions connects package topicsync to the replica.
func (x *publicShelf) topicOptions() topicsync.Options {
	r := x.replica
	o := topicsync.Options{
		Host: r.o.Host, Switch: &r.station.Switch, Interval: r.o.Interval, Hello: x.hello,
		OnFault: r.o.OnFault, Counts: &r.set.Counts, Logger: r.log,
	}
	if r.o.Topics != nil {
		o.Join = x.joinTopic
	}
	if i, ok := r.o.Topics.(Introducer); ok {
		o.Introducer = i
	}
	return o
}

func (x *publicShelf) joinTopic(name string, validate func(context.Context, Message) Verdict) (topicsync.Topic, error) {
	return x.replica.o.Topics.Join(name, validate)
}

// hello asks a peer for its proof that it knows a document's ID. Any status but OK is a *StatusError.
func (x *publicShelf) hello(ctx context.Context, to peer.ID, request []byte) (*stream.Stream, error) {
	st, status, err := x.replica.station.Exchange(ctx, to, wire.HelloProtocol, request)
	if err == nil && status != wire.OK {
		st.Release()
		return nil, x.replica.station.Refusal(to, status)
	}
	return st, err
}

// respond reads and answers a request that was admitted, and frees the peer's slot. It returns the
// document that the peer has proven to know, or nil.
func (x *publicShelf) respond(ctx context.Context, st *stream.Stream, from peer.ID) *Doc {
	r := x.replica
	defer r.station.ReleaseServeSlot(from)
	data, err := st.Rest(wire.RequestSizeMax)
	if err != nil {
		st.Abort()
		return nil
	}

	var req wire.Request
	if crash, err := callback.Recover(func() (err error) { req, err = wire.DecodeRequest(data); return err }); err != nil || crash != nil {
		if !errors.Is(err, wire.ErrVersion) {
			r.o.OnFault(from, fault.DocMalformed)
		}
		st.Abort()
		return nil
	}

	// A peer that cannot prove that it knows the document's ID gets the same answer as if the document were not here.
	r.mu.Lock()
	d := x.byTopic[req.Topic]
	r.mu.Unlock()
	if d == nil || !d.topic.CheckProof(from, req.Proof) {
		st.Reply(wire.Unknown)
		return nil
	}

	r.set.Counts.Served.Add(1)
	defer st.ReplyBusyIfLate()()
	err = d.stored.GuardPeer(ctx, from, func(ctx context.Context) error {
		switch req.Kind {
		case wire.Hello:
			return d.topic.AnswerHello(st, from)
		case wire.Redeem:
			return d.redeem(ctx, st, from, req.Secret)
		case wire.Survey:
			return d.carrier.AnswerSurvey(ctx, st, req.Ranges)
		}
		return d.carrier.Send(ctx, st, from, req)
	})
	if err != nil && !errors.Is(err, stream.ErrLate) {
		r.log.Info("serve document", "doc", d.id, "peer", from, "err", err)
		st.Abort()
	}
	return d.Doc
}

func (d *publicDoc) shelve() {
	d.replica.public.byTopic[wire.Topic(d.id)] = d
	d.start()
}

// start starts the document's sync, if Run is active. The replica's mu is held.
func (d *publicDoc) start() {
	done := d.stored.AddTask()
	if !d.replica.station.Background(func(ctx context.Context) { defer done(); d.topic.Run(ctx) }) {
		done()
	}
}

func (d *publicDoc) unshelve() {
	r := d.replica
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.public.byTopic, wire.Topic(d.id))
}

// SendRequest ignores the signer, since the document's ID is the only proof.
func (d *publicDoc) SendRequest(ctx context.Context, _ ed25519.PrivateKey, to peer.ID, req wire.Request) (*stream.Stream, wire.Status, error) {
	return d.replica.station.Exchange(ctx, to, wire.Protocol, req.Append(nil))
}

// Version 1 has no catalog, keepers or linked devices to inform, and its topic forwards announcements by itself.

func (d *publicDoc) NoteLog(*stored.State, bool)   {}
func (d *publicDoc) noteChange()                   {}
func (d *publicDoc) Complete(*stored.Change) error { return nil }
func (d *publicDoc) Charge(peer.ID, uint64) error  { return nil }

func (d *publicDoc) NoteReceived(ctx context.Context, turn stored.Turn, _ peer.ID, c *stored.Change) {
	d.reportLateWork(ctx, turn, c)
}

// NoteWritten announces this device's commits.
func (d *publicDoc) NoteWritten(c *stored.Change, heads []crdt.Head) {
	if len(c.Own) > 0 {
		d.topic.Publish(c.Own, heads)
	}
}

// setRole implements Doc.SetRole.
func (d *publicDoc) setRole(ctx context.Context, who commit.Author, role commit.Role) (commit.ID, error) {
	if role < commit.Write {
		if err := d.prepareDeparture(ctx, departure.Plan{Who: who}); err != nil {
			return commit.ID{}, err
		}
	}
	return d.stored.Update(ctx, func(tx *crdt.Tx) error { tx.Grant(who, role); return nil })
}

// remove implements Doc.Remove.
func (d *publicDoc) remove(ctx context.Context, who commit.Author, cut []commit.ID) (removal Removal, _ error) {
	var refused error // the pending edits of others must still be written
	err := d.stored.Write(ctx, func(c *stored.Change) error {
		if err := c.MergeHeads(); err != nil {
			return err
		}
		role := c.State.Core.Role(who)
		b, head, report, err := c.State.Core.Amend(c.Key, c.Now, crdt.Amendment{Remove: &crdt.Removal{Device: who, Cut: cut}})
		if refused = err; err != nil {
			return nil
		}

		c.Add(b)
		c.Report.Void, removal.Commit = report.Void, head.ID
		if role > commit.None {
			removal.Removed = []crdt.Device{{Grant: commit.Grant{Card: commit.Card{Device: who}, Role: role}}}
		}
		return nil
	})
	if err := cmp.Or(err, refused); err != nil {
		return Removal{}, err
	}
	return removal, nil
}
