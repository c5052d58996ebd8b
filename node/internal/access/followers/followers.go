// Package followers remembers the peers that follow the live shares of this node, with their versions and last contact.
//
// Package holders tells a [Book] of each request and receipt. All that it lists are the followers' own claims, and it
// grants nothing. Each share has one record in the state, which [Book.Run] writes (save.go).
//
// Invariant: a follower that has reported a version stays until it is forgotten or its share ends, or at a limit, which is
// logged.
package followers

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// PerShareMax is how many followers of a share are remembered. Of those that are away, the one seen longest ago goes first.
const PerShareMax = 1024

// Errors of Forget.
var (
	ErrUnknown   = errors.New("the share has no such follower")
	ErrConnected = errors.New("it is still following")
)

// A Receipt names the version that a follower has on disk.
type Receipt struct {
	Cid      cid.Cid `json:"cid,omitzero"`
	Sequence uint64  `json:"sequence,omitempty"`
	Partial  bool    `json:"partial,omitempty"` // it takes only some of the files
	Once     bool    `json:"once,omitempty"`    // it leaves after each update
}

// A Follower is a peer that follows a live share. Its Receipt is zero until it has sent one.
type Follower struct {
	Peer peer.ID `json:"peer"`
	Receipt
	Contact time.Time `json:"contact"`

	Connected bool `json:"-"` // it keeps asking for new versions
	confirmed bool // it has sent its receipt on the present connection
}

// IsCopy reports whether the follower can be relied on for all of a version. One that is away has to be so by design.
func (f Follower) IsCopy(version cid.Cid) bool {
	present := f.Connected && f.confirmed
	return f.Cid == version && !f.Partial && (present || f.Once)
}

// Options says how to make a Book. All fields are required.
type Options struct {
	State ds.Batching
	// Share returns the name of the live share with a key, and whether it has ended.
	Share  func(ctx context.Context, key cid.Cid) (name string, ended bool)
	Logger *slog.Logger
}

// Book is the known followers of a node's live shares. Its methods are safe for concurrent use.
type Book struct {
	o    Options
	wake chan struct{} // a token when Run has something to do

	saving sync.Mutex // held while a record is written, so that no older one follows it

	mu    sync.Mutex        // guards the following fields, and the pages
	pages map[cid.Cid]*page // by the share's key; those that were used since New
	news  chan struct{}     // closed and replaced at each new receipt, and when a share changes
}

// A page is the followers of one share.
type page struct {
	followers map[peer.ID]*Follower
	lost      []Follower // since Run has last looked
	unsaved   bool
	saved     time.Time
}

// New returns the book in a state. It reads nothing yet.
func New(o Options) *Book {
	return &Book{o: o, wake: make(chan struct{}, 1), pages: make(map[cid.Cid]*page), news: make(chan struct{})}
}

// Heard notes that a peer is waiting for the next version of a share.
func (b *Book) Heard(ctx context.Context, key cid.Cid, p peer.ID) {
	b.update(ctx, key, p, func(f *Follower) { f.Connected, f.Once = true, false })
}

// Reported notes a peer's receipt.
func (b *Book) Reported(ctx context.Context, key cid.Cid, p peer.ID, r Receipt) {
	b.update(ctx, key, p, func(f *Follower) { f.Receipt, f.Connected, f.confirmed = r, !r.Once, true })
}

func (b *Book) update(ctx context.Context, key cid.Cid, p peer.ID, change func(*Follower)) {
	pg, err := b.open(ctx, key)
	if err != nil {
		b.o.Logger.Debug("cannot note a follower", "peer", p, "err", err) // List reports it
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	f := pg.followers[p]
	if f == nil {
		if !b.makeRoom(pg) {
			return
		}
		f = &Follower{Peer: p}
		pg.followers[p] = f
	}

	before := *f
	change(f)
	if *f != before {
		pg.unsaved = pg.unsaved || f.Receipt != before.Receipt
		notify.Send(b.wake)
		b.announce()
	}
	f.Contact = time.Now()
}

// makeRoom reports whether a page can take another follower. It needs mu.
func (b *Book) makeRoom(pg *page) bool {
	if len(pg.followers) < PerShareMax {
		return true
	}
	away := slices.DeleteFunc(slices.Collect(maps.Values(pg.followers)), func(f *Follower) bool { return f.Connected })
	if len(away) == 0 {
		b.o.Logger.Debug("a follower is not listed: its share has too many", "limit", PerShareMax)
		return false
	}
	oldest := slices.MinFunc(away, func(x, y *Follower) int { return x.Contact.Compare(y.Contact) })
	delete(pg.followers, oldest.Peer)
	pg.unsaved = true
	b.o.Logger.Warn("forgot a follower: its share has too many", "peer", oldest.Peer, "limit", PerShareMax)
	return true
}

// Left notes that a peer has no connection any more. It does not block.
func (b *Book) Left(key cid.Cid, p peer.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if pg := b.pages[key]; pg != nil && pg.followers[p] != nil {
		pg.followers[p].confirmed = false
		pg.lose(pg.followers[p])
		notify.Send(b.wake)
	}
}

// lose marks a follower as away. One that has never had a version, such as a mere reader, is dropped.
func (pg *page) lose(f *Follower) {
	if !f.Cid.Defined() {
		delete(pg.followers, f.Peer)
	} else if f.Connected {
		f.Connected, pg.unsaved = false, true
		pg.lost = append(pg.lost[max(0, len(pg.lost)+1-PerShareMax):], *f)
	}
}

// List returns the followers of a share, by their IDs.
func (b *Book) List(ctx context.Context, key cid.Cid) ([]Follower, error) {
	pg, err := b.open(ctx, key)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return pg.list(), nil
}

func (pg *page) list() (list []Follower) {
	for _, f := range pg.followers {
		list = append(list, *f)
	}
	slices.SortFunc(list, func(x, y Follower) int { return cmp.Compare(x.Peer, y.Peer) })
	return list
}

// News returns a channel that is closed at the next receipt, or call of ShareChanged.
func (b *Book) News() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.news
}

// ShareChanged wakes those who wait for News, since a live share has a new version or has ended. It does not block.
func (b *Book) ShareChanged() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.announce()
}

// announce needs mu.
func (b *Book) announce() {
	close(b.news)
	b.news = make(chan struct{})
}

// Forget removes a follower that is away. It is listed again if it returns.
func (b *Book) Forget(ctx context.Context, key cid.Cid, p peer.ID) error {
	pg, err := b.open(ctx, key)
	if err != nil {
		return err
	}

	b.mu.Lock()
	switch f := pg.followers[p]; {
	case f == nil:
		err = ErrUnknown
	case f.Connected:
		err = ErrConnected
	default:
		delete(pg.followers, p)
	}
	b.mu.Unlock()
	if err != nil {
		return err
	}
	return b.save(ctx, key, pg)
}
