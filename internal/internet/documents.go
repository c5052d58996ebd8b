package internet

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/namespace"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/crdt/wire"
	"github.com/p2pnode/p2pnode/gossip"
)

const (
	// statePrefix holds the public gossip's state, and below documentsPrefix a record for each internet document.
	// Its key ends in the topic. Its value lists the members that are insiders, separated by spaces: after a restart
	// the public side may be the first to dial them.
	statePrefix     = "/internet"
	documentsPrefix = "/documents"
	// insidersMax is how many a record lists; the oldest make room.
	insidersMax = 64
	// gossipNetwork and gossipProtocol are the same whatever the networks of a document's members.
	gossipNetwork  = "internet"
	gossipProtocol = "/p2pnode/internet/meshsub/1.2.0"
)

// Documents gives each document a topic in the node's gossip, and each internet document a second one in a gossip
// that outsiders may join. That one has its own protocol, so its peers hear of no other topic. It implements
// replica.Broadcaster and replica.Introducer.
type Documents struct {
	side        *Side
	state       ds.Batching
	own, public *gossip.Gossip
	wanted      chan struct{} // holds a token once the public gossip has a topic

	mu       sync.Mutex           // guards the following fields, and is held while a record is written
	internet map[string][]peer.ID // the records, by topic
	joined   map[string]*topic
}

// OpenDocuments reads from o.Store which documents are internet documents. o are the options of the node's gossip.
func OpenDocuments(ctx context.Context, side *Side, own *gossip.Gossip, o gossip.Options) (*Documents, error) {
	state := namespace.Wrap(o.Store, ds.NewKey(statePrefix))
	o.Network, o.Protocol, o.Store, o.Finder, o.Pacer = gossipNetwork, gossipProtocol, state, side.records, side.dht
	public, err := gossip.New(outside{side.o.Host, side.o.Border}, o)
	if err != nil {
		return nil, err
	}
	d := &Documents{side: side, state: state, own: own, public: public, wanted: make(chan struct{}, 1),
		internet: make(map[string][]peer.ID), joined: make(map[string]*topic)}
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: documentsPrefix}) {
		if err != nil {
			return nil, fmt.Errorf("read internet documents: %w", err)
		}
		var insiders []peer.ID
		for text := range strings.FieldsSeq(string(e.Value)) {
			if p, err := peer.Decode(text); err == nil {
				insiders = append(insiders, p)
				side.o.Border.Admit(p)
			}
		}
		d.internet[strings.TrimPrefix(e.Key, documentsPrefix+"/")] = insiders
	}
	return d, nil
}

func topicOf(doc commit.ID) string {
	tag := wire.Topic(doc)
	return "crdt/" + hex.EncodeToString(tag[:])
}

func recordKey(topic string) ds.Key { return ds.NewKey(documentsPrefix + "/" + topic) }

// Run runs the public gossip from its first topic until ctx ends.
func (d *Documents) Run(ctx context.Context) error {
	select {
	case <-d.wanted:
		return d.public.Run(ctx)
	case <-ctx.Done():
		return nil
	}
}

// Prune drops the records of all documents but these. The others were forgotten without a network.
func (d *Documents) Prune(ctx context.Context, docs []*replica.Doc) (err error) {
	kept := make(map[string]bool)
	for _, doc := range docs {
		kept[topicOf(doc.ID())] = true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for name := range d.internet {
		if !kept[name] {
			err = errors.Join(err, d.remove(ctx, name))
		}
	}
	return err
}

// Add makes a document an internet document until it is forgotten, whether it is here yet or not. undo restores the
// state before.
func (d *Documents) Add(ctx context.Context, doc commit.ID) (undo func(), err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	name := topicOf(doc)
	if _, was := d.internet[name]; was {
		return func() {}, nil
	}
	err = d.write(ctx, name, nil)
	if t := d.joined[name]; t != nil && err == nil {
		err = d.joinPublic(t)
	}
	if err != nil {
		return nil, fmt.Errorf("meet through the internet: %w", errors.Join(err, d.remove(ctx, name)))
	}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if err := d.remove(context.WithoutCancel(ctx), name); err != nil {
			d.side.o.Logger.Warn("take a document off the public network", "err", err)
		}
	}, nil
}

// write stores a record. mu is held.
func (d *Documents) write(ctx context.Context, name string, insiders []peer.ID) error {
	var value []byte
	for _, p := range insiders {
		value = fmt.Appendf(value, "%s ", p)
	}
	if err := d.state.Put(ctx, recordKey(name), value); err != nil {
		return err
	}
	d.internet[name] = insiders
	return d.state.Sync(ctx, recordKey(name))
}

// remove takes a document off the public side. mu is held.
func (d *Documents) remove(ctx context.Context, name string) (err error) {
	if _, is := d.internet[name]; !is {
		return nil
	}
	delete(d.internet, name)
	if t := d.joined[name]; t != nil {
		err = d.leavePublic(t)
	}
	return errors.Join(err, d.state.Delete(ctx, recordKey(name)), d.public.Forget(ctx, name))
}

// joinPublic gives a topic its public half. mu is held.
func (d *Documents) joinPublic(t *topic) error {
	if d.side.o.Forbidden {
		return nil
	}
	d.side.countDocuments(1) // first: gossip dials the members that it remembers
	h, err := t.join(d.public)
	if err != nil {
		d.side.countDocuments(-1)
		return err
	}
	t.public.Store(h)
	select {
	case d.wanted <- struct{}{}:
	default:
	}
	return nil
}

// leavePublic closes the public half of a topic, if it has one. mu is held.
func (d *Documents) leavePublic(t *topic) error {
	h := t.public.Swap(nil)
	if h == nil {
		return nil
	}
	defer d.side.countDocuments(-1)
	return h.close()
}

// Join implements replica.Broadcaster.
func (d *Documents) Join(name string, judge func(context.Context, replica.Message) replica.Verdict) (_ replica.Topic, err error) {
	t := &topic{docs: d, name: name, judge: judge, messages: make(chan replica.Message), arrivals: make(chan peer.ID)}
	if t.own, err = t.join(d.own); err != nil {
		return nil, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, is := d.internet[name]; is {
		if err := d.joinPublic(t); err != nil {
			return nil, errors.Join(err, t.own.close())
		}
	}
	d.joined[name] = t
	return t, nil
}

func (d *Documents) leave(t *topic) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.joined[t.name] == t {
		delete(d.joined, t.name)
	}
	return errors.Join(d.leavePublic(t), t.own.close())
}

// Introduce implements replica.Introducer. The node's gossip never hears of an outsider, since it would dial it.
func (d *Documents) Introduce(ctx context.Context, name string, who peer.AddrInfo) error {
	if !d.side.Outsider(who.ID) {
		return errors.Join(d.own.Introduce(ctx, name, who), d.noteInsider(ctx, name, who.ID))
	}
	d.mu.Lock()
	_, is := d.internet[name]
	d.mu.Unlock()
	if !is {
		return nil
	}
	return d.public.Introduce(ctx, name, who)
}

func (d *Documents) noteInsider(ctx context.Context, name string, p peer.ID) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	insiders, is := d.internet[name]
	if !is || slices.Contains(insiders, p) {
		return nil
	}
	return d.write(ctx, name, append(insiders[max(0, len(insiders)+1-insidersMax):], p))
}

// Forget implements replica.Introducer.
func (d *Documents) Forget(ctx context.Context, name string) error {
	d.mu.Lock()
	err := d.remove(ctx, name)
	d.mu.Unlock()
	return errors.Join(err, d.own.Forget(ctx, name))
}
