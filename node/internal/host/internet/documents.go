package internet

import (
	"context"
	"encoding/hex"
	"encoding/json"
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
	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

const (
	// statePrefix holds the public gossip's state, and below documentsPrefix a record for each internet document.
	// Its key ends in the topic, and its value is a JSON list of members.
	statePrefix     = "/internet"
	documentsPrefix = "/documents"
	// membersMax is how many members a record lists; the oldest are evicted.
	membersMax = 64
	// gossipNetwork and gossipProtocol are the same whatever the networks of a document's members.
	gossipNetwork  = "internet"
	gossipProtocol = "/p2pnode/internet/meshsub/1.2.0"
)

// member records on which side of the border a peer is. After a restart either end may dial first, and by any route.
type member struct {
	Peer     peer.ID `json:"peer"`
	Outsider bool    `json:"outsider,omitempty"`
}

// Documents gives each document a topic in the node's gossip, and each internet document a second one in a gossip
// that outsiders may join. That one has its own protocol, so its peers hear of no other topic. It implements
// replica.Broadcaster and replica.Introducer.
type Documents struct {
	side        *Side
	state       ds.Batching
	own, public *gossip.Gossip
	wanted      chan struct{} // holds a token once the public gossip has a topic

	mu       sync.Mutex          // guards the following fields, and is held while a record is written
	internet map[string][]member // the records, by topic
	joined   map[string]*topic
	held     map[string]commit.ID // the internet documents that have no topic: private ones, and those still to come
	findable bool                 // this node's memberKey is provided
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
		internet: make(map[string][]member), joined: make(map[string]*topic), held: make(map[string]commit.ID)}
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: documentsPrefix}) {
		if err != nil {
			return nil, fmt.Errorf("read internet documents: %w", err)
		}
		var members []member
		_ = json.Unmarshal(e.Value, &members) // members that cannot be read are met anew
		d.internet[strings.TrimPrefix(e.Key, documentsPrefix+"/")] = members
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

// Resume tells the border of the members of these documents, and drops the records of all others: those were
// forgotten without a network.
func (d *Documents) Resume(ctx context.Context, docs []*replica.Doc) (err error) {
	kept := make(map[string]*replica.Doc)
	for _, doc := range docs {
		kept[topicOf(doc.ID())] = doc
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for name, members := range d.internet {
		if kept[name] == nil {
			err = errors.Join(err, d.remove(ctx, name))
			continue
		}
		if kept[name].Private() {
			d.hold(kept[name].ID())
		}
		for _, m := range members {
			if m.Outsider {
				d.side.o.Border.exclude(m.Peer)
			} else {
				d.side.o.Border.Admit(m.Peer)
			}
		}
	}
	return errors.Join(err, d.provideMemberKey(ctx))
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
	} else if err == nil {
		d.hold(doc)
	}
	if err != nil {
		return nil, fmt.Errorf("enable internet rendezvous: %w", errors.Join(err, d.remove(ctx, name)))
	}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if err := d.remove(context.WithoutCancel(ctx), name); err != nil {
			d.side.o.Logger.Warn("cannot remove a document from the public network", "err", err)
		}
	}, nil
}

// write stores a record. mu is held.
func (d *Documents) write(ctx context.Context, name string, members []member) error {
	value, err := json.Marshal(members)
	if err == nil {
		err = d.state.Put(ctx, recordKey(name), value)
	}
	if err != nil {
		return err
	}
	d.internet[name] = members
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
	return errors.Join(err, d.release(ctx, name), d.state.Delete(ctx, recordKey(name)), d.public.Forget(ctx, name))
}

// joinPublic joins a topic in the public gossip too. mu is held.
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
	notify.Send(d.wanted)
	return nil
}

// leavePublic leaves a topic in the public gossip, if it was joined there. mu is held.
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
		if err := errors.Join(d.joinPublic(t), d.release(context.Background(), name)); err != nil {
			return nil, errors.Join(err, d.leavePublic(t), t.own.close())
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
	m := member{who.ID, d.side.Outsider(who.ID)}
	isInternet, err := d.note(ctx, name, m)
	switch {
	case !m.Outsider:
		return errors.Join(err, d.own.Introduce(ctx, name, who))
	case isInternet:
		return errors.Join(err, d.public.Introduce(ctx, name, who))
	}
	return nil
}

// note adds a member to the record of a document, if it has one.
func (d *Documents) note(ctx context.Context, name string, m member) (isInternet bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	members, is := d.internet[name]
	if !is || slices.Contains(members, m) {
		return is, nil
	}
	members = slices.DeleteFunc(slices.Clone(members), func(old member) bool { return old.Peer == m.Peer })
	return true, d.write(ctx, name, append(members[max(0, len(members)+1-membersMax):], m))
}

// Forget implements replica.Introducer.
func (d *Documents) Forget(ctx context.Context, name string) error {
	d.mu.Lock()
	err := d.remove(ctx, name)
	d.mu.Unlock()
	return errors.Join(err, d.own.Forget(ctx, name))
}
