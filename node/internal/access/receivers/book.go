// Package receivers remembers the peers that have proven a ticket of this node, and tells them when it is withdrawn. A
// receiver serves other holders while the issuer is silent, so a withdrawal is complete only when each has heard of it.
//
// A [Book] has one record for each ticket and peer, with the notice that ends the ticket there. The record is owed
// from the moment that its ticket is withdrawn, so a withdrawal writes nothing here, and no crash comes between the two.
// Read book.go first, for the records, and then delivery.go. docs/protocols/swarm.md has the protocol.
//
// Invariant: a record is deleted only when its peer has answered the notice, when its ticket has expired, or at a limit,
// which is logged.
package receivers

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	// recordPrefix, a share's root, a ticket's ID and a peer's ID are the key of a Receiver.
	recordPrefix = "/receivers"
	// perTicketMax is how many receivers of a ticket are remembered. The one that was seen longest ago goes first.
	perTicketMax = 1024
	// unsavedMax is how many records wait for the disk.
	unsavedMax = 4096
	// addrsMax is how many addresses of a receiver are kept, and addrSizeMax bounds each in bytes.
	addrsMax    = 12
	addrSizeMax = 256
	// refreshTime is how old a record may be before a new proof rewrites it, although its addresses are the same.
	refreshTime = 24 * time.Hour
	// owedTimeMax is how long after a withdrawal a receiver is still told.
	owedTimeMax = 90 * 24 * time.Hour
)

// A Receiver is a peer that has proven a ticket.
type Receiver struct {
	Root    cid.Cid   `json:"root"`   // of the share
	Ticket  string    `json:"ticket"` // its ID
	Expires time.Time `json:"expires,omitzero"`

	Peer     peer.ID        `json:"peer"`
	Addrs    []ma.Multiaddr `json:"addrs,omitempty"`
	Outsider bool           `json:"outsider,omitempty"` // it was met through the public IPFS network
	Seen     time.Time      `json:"seen"`

	// Notice ends the ticket at Peer if Issuer sends it. It does not reveal the ticket.
	Notice []byte  `json:"notice"`
	Issuer peer.ID `json:"issuer"`
	// Proof is the request by which Peer proves the ticket to Issuer, and Heard concerns it: see heard.go.
	Proof []byte `json:"proof"`
	Heard bool   `json:"heard,omitempty"`

	withdrawn time.Time // set by owed
}

func shareKey(root cid.Cid) ds.Key { return ds.NewKey(recordPrefix).ChildString(root.String()) }

func (r Receiver) key() ds.Key {
	return shareKey(r.Root).ChildString(r.Ticket).ChildString(r.Peer.String())
}

// withAddrs adds the addresses at which a host knows the receiver, those of its connections first.
func (r Receiver) withAddrs(h host.Host) Receiver {
	var connected []ma.Multiaddr
	for _, c := range h.Network().ConnsToPeer(r.Peer) {
		connected = append(connected, c.RemoteMultiaddr())
	}
	all := slices.Concat(connected, r.Addrs, h.Peerstore().Addrs(r.Peer))

	r.Addrs = nil
	for _, a := range all {
		fits := len(r.Addrs) < addrsMax && len(a.Bytes()) <= addrSizeMax
		if fits && !maddr.IsBrowser(a) && !ma.Contains(r.Addrs, a) {
			r.Addrs = append(r.Addrs, a)
		}
	}
	return r
}

// adds reports whether r is worth writing in place of an older record.
func (r Receiver) adds(old Receiver) bool {
	isNew := func(a ma.Multiaddr) bool { return !ma.Contains(old.Addrs, a) }
	return r.Seen.Sub(old.Seen) >= refreshTime || r.Issuer != old.Issuer || slices.ContainsFunc(r.Addrs, isNew)
}

// Options says how to make a Book. All fields are required.
type Options struct {
	State ds.Batching
	// Fate reports whether a ticket is valid, and else when it was withdrawn. That is zero if it has ended otherwise.
	Fate   func(ctx context.Context, root cid.Cid, id string) (valid bool, withdrawn time.Time, _ error)
	Logger *slog.Logger
}

// Book is the known receivers of a node's tickets. Its methods are safe for concurrent use.
type Book struct {
	o    Options
	wake chan struct{} // a token when Run has something to do

	mu      sync.Mutex          // guards the following fields
	unsaved map[ds.Key]Receiver // noted, and not on disk yet
	ended   map[cid.Cid]bool    // the shares that Run has to review; cid.Undef stands for all
	debts   map[peer.ID]*debt   // of Run
	crowded bool                // a receiver waits for room in debts
	heard   map[sign]bool
}

// New returns the book in a state. It reads nothing yet.
func New(o Options) *Book {
	return &Book{o: o, wake: make(chan struct{}, 1), unsaved: make(map[ds.Key]Receiver), ended: map[cid.Cid]bool{cid.Undef: true},
		debts: make(map[peer.ID]*debt), heard: make(map[sign]bool)}
}

// Note remembers a peer that has just proven a ticket to a host. It does not wait for the disk, which Run writes to.
func (b *Book) Note(h host.Host, r Receiver) {
	r.Seen, r.Issuer = time.Now().UTC(), h.ID()
	r = r.withAddrs(h)

	b.mu.Lock()
	_, waits := b.unsaved[r.key()]
	fits := waits || len(b.unsaved) < unsavedMax
	if fits {
		b.unsaved[r.key()] = r
	}
	b.mu.Unlock()

	if !fits {
		b.o.Logger.Warn("cannot remember a receiver, which will not be told of a withdrawal", "ticket", r.Ticket, "peer", r.Peer)
	}
	notify.Send(b.wake)
}

// Review has Run tell the receivers of a share's withdrawn tickets, or those of all shares for cid.Undef. It does not block.
func (b *Book) Review(root cid.Cid) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.ended) >= unsavedMax {
		root = cid.Undef
	}
	b.ended[root] = true
	notify.Send(b.wake)
}

// save writes the noted receivers. After a failure they stay in memory, where owed finds them.
func (b *Book) save(ctx context.Context, h host.Host) error {
	b.mu.Lock()
	noted := slices.Collect(maps.Values(b.unsaved))
	b.mu.Unlock()

	var changed []Receiver
	for _, r := range noted {
		if valid, _, _ := b.o.Fate(ctx, r.Root, r.Ticket); !valid { // a withdrawal may have overtaken the proof
			b.Review(r.Root)
		}
		var old Receiver
		value, _ := b.o.State.Get(ctx, r.key()) // a record that cannot be read is replaced
		r = r.withAddrs(h)
		if json.Unmarshal(value, &old) != nil || r.adds(old) {
			changed = append(changed, r)
		}
	}
	if err := b.write(ctx, changed); err != nil {
		return err
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range noted {
		if b.unsaved[r.key()].Seen.Equal(r.Seen) {
			delete(b.unsaved, r.key())
		}
	}
	return nil
}

// write stores records, and then keeps their tickets within perTicketMax.
func (b *Book) write(ctx context.Context, list []Receiver) error {
	if len(list) == 0 {
		return nil
	}
	batch, err := b.o.State.Batch(ctx)
	if err != nil {
		return fmt.Errorf("save receivers: %w", err)
	}
	tickets := make(map[ds.Key]bool)
	for _, r := range list {
		value, encodeErr := json.Marshal(r)
		err = cmp.Or(err, encodeErr, batch.Put(ctx, r.key(), value))
		tickets[r.key().Parent()] = true
	}
	if err := errors.Join(err, batch.Commit(ctx)); err != nil {
		return fmt.Errorf("save receivers: %w", err)
	}

	for ticket := range tickets {
		err = cmp.Or(err, b.trim(ctx, ticket))
	}
	return err
}

func (b *Book) trim(ctx context.Context, ticket ds.Key) error {
	list, err := read(ctx, b.o.State, ticket)
	if err != nil || len(list) <= perTicketMax {
		return err
	}
	slices.SortFunc(list, func(x, y Receiver) int { return y.Seen.Compare(x.Seen) })
	b.o.Logger.Warn("a ticket has too many receivers; the oldest will not be told of a withdrawal", "ticket", list[0].Ticket, "limit", perTicketMax)
	return b.forget(ctx, list[perTicketMax:])
}

// forget deletes records.
func (b *Book) forget(ctx context.Context, list []Receiver) error {
	if len(list) == 0 {
		return nil
	}
	b.mu.Lock()
	for _, r := range list {
		delete(b.unsaved, r.key())
		if d := b.debts[r.Peer]; d != nil {
			delete(d.notices, r.key())
		}
	}
	b.mu.Unlock()

	for chunk := range slices.Chunk(list, unsavedMax) {
		batch, err := b.o.State.Batch(ctx)
		if err == nil {
			for _, r := range chunk {
				err = cmp.Or(err, batch.Delete(ctx, r.key()))
			}
			err = errors.Join(err, batch.Commit(ctx))
		}
		if err != nil {
			return fmt.Errorf("forget receivers: %w", err)
		}
	}
	return nil
}

// read returns the records below a key. It skips one that cannot be read, which names no peer.
func read(ctx context.Context, state ds.Read, below ds.Key) (list []Receiver, _ error) {
	for e, err := range ds.QueryIter(ctx, state, query.Query{Prefix: below.String()}) {
		if err != nil {
			return nil, fmt.Errorf("read receivers: %w", err)
		}
		if r := (Receiver{}); json.Unmarshal(e.Value, &r) == nil && r.key().String() == e.Key {
			list = append(list, r)
		}
	}
	return list, nil
}

// owed returns the receivers of a share, or of all for cid.Undef, that have not answered their notice. It forgets those
// that need no notice any more.
func (b *Book) owed(ctx context.Context, root cid.Cid) (list []Receiver, _ error) {
	below := ds.NewKey(recordPrefix)
	if root.Defined() {
		below = shareKey(root)
	}

	// A record leaves the memory after it has reached the disk, so the memory is read first.
	b.mu.Lock()
	all := maps.Clone(b.unsaved)
	b.mu.Unlock()
	maps.DeleteFunc(all, func(key ds.Key, _ Receiver) bool { return !key.IsDescendantOf(below) })
	stored, err := read(ctx, b.o.State, below)
	if err != nil {
		return nil, err
	}
	for _, r := range stored {
		if _, isNewer := all[r.key()]; !isNewer {
			all[r.key()] = r
		}
	}

	var over []Receiver
	for _, r := range all {
		var valid bool
		valid, r.withdrawn, err = b.o.Fate(ctx, r.Root, r.Ticket)
		switch {
		case err != nil:
			return nil, err
		case valid:
		case r.withdrawn.IsZero(), !r.Expires.IsZero() && time.Now().After(r.Expires):
			over = append(over, r)
		case time.Since(r.withdrawn) > owedTimeMax:
			b.o.Logger.Warn("giving up on telling a receiver of a withdrawal", "ticket", r.Ticket, "peer", r.Peer)
			over = append(over, r)
		default:
			list = append(list, r)
		}
	}
	_ = b.forget(ctx, over) // the next review tries again
	return list, nil
}

// Untold returns the receivers of some shares, or of all if none is given, that have not been told of a withdrawal.
func (b *Book) Untold(ctx context.Context, roots []cid.Cid) ([]Receiver, error) {
	list, err := b.allOwed(ctx, roots)
	return b.withoutHeard(ctx, list), err
}

// allOwed is owed for some shares, or for all if none is given.
func (b *Book) allOwed(ctx context.Context, roots []cid.Cid) (list []Receiver, _ error) {
	if len(roots) == 0 {
		roots = []cid.Cid{cid.Undef}
	}
	for _, root := range roots {
		owed, err := b.owed(ctx, root)
		if err != nil {
			return nil, err
		}
		list = append(list, owed...)
	}
	slices.SortFunc(list, func(x, y Receiver) int { return cmp.Compare(x.key().String(), y.key().String()) })
	return slices.CompactFunc(list, func(x, y Receiver) bool { return x.key() == y.key() }), nil
}

// Restore adds the receivers of another repo's state, whose tickets must have been restored.
func (b *Book) Restore(ctx context.Context, state ds.Read) error {
	list, err := read(ctx, state, ds.NewKey(recordPrefix))
	if err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(r Receiver) bool {
		isHere, _ := b.o.State.Has(ctx, r.key()) // in doubt, it is written
		return isHere
	})
	defer b.Review(cid.Undef)
	for chunk := range slices.Chunk(list, unsavedMax) {
		if err := b.write(ctx, chunk); err != nil {
			return err
		}
	}
	return nil
}
