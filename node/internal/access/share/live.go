package share

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node/internal/routing/namesys"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// ErrLiveTerms means terms that the ticket of a live share does not have, or cannot have.
var ErrLiveTerms = errors.New("the terms do not fit the live ticket")

// Live is the part of a Share whose content changes. Such a share has one ticket, and the CID of its key in place of a
// root, so expiry, withdrawal and restore need not know of versions. Head and root change in one transaction.
type Live struct {
	ID       []byte       `json:"id"`  // by which the publisher finds it again; a path need not be UTF-8
	Key      []byte       `json:"key"` // signs the heads
	Head     namesys.Head `json:"head"`
	Previous cid.Cid      `json:"previous,omitzero"` // the root before Head's, which followers may still be fetching
	// Replaced lists the earlier versions that may be stored, oldest first and up to Previous; see replaced.go.
	Replaced []Replaced `json:"replaced,omitempty"`
	// Exclusions is the publisher's record of the paths that no version may have. Shares of release 0.3 have none.
	Exclusions string `json:"exclusions,omitempty"`
	// Restored means that a backup has brought Exclusions, so the publisher may have added to them since.
	Restored bool   `json:"restored,omitempty"`
	Series   string `json:"series,omitempty"` // a label that stays when the ID changes
	Copies   int    `json:"copies,omitempty"` // that the publisher wants; 0 if it has not said
}

// IsLive reports whether the share has versions.
func (s Share) IsLive() bool { return s.Live.Key != nil }

// Content returns the root of the DAG that the share keeps.
func (s Share) Content() cid.Cid { return cmp.Or(s.Live.Head.Root, s.Cid) }

// FindLive returns the live share with an ID, or ErrNotShared. If a restore has brought several, it is the one that
// has published last.
func (s *Set) FindLive(id string) (found Share, _ error) {
	for _, x := range s.liveShares() {
		if string(x.Live.ID) == id && x.Live.Head.Sequence > found.Live.Head.Sequence && len(s.withValidTickets(x).Tickets) > 0 {
			found = x
		}
	}
	if !found.IsLive() {
		return found, ErrNotShared
	}
	return found, nil
}

// Publish makes the stored DAG that x describes the newest version of the live share with an ID. Unless this is an
// update, a missing share is made with the terms of t, and an unchanged root gets a new head too. So it does in the
// first update since Open: followers may have a later version than a restored publisher knows. A paused
// share takes no version.
func (s *Set) Publish(ctx context.Context, id string, x Share, t Ticket, update bool) (Share, error) {
	s.publishing.Lock()
	defer s.publishing.Unlock()

	// Find the share or make it. An update to the same root needs no new head, if the present one was made since Open.
	root := x.Cid
	old, err := s.FindLive(id)
	isNew := errors.Is(err, ErrNotShared) && !update
	switch has := old.Newest(); {
	case isNew:
		old, err = newLive(id)
	case has.Paused:
		return Share{}, fmt.Errorf("publish under the ticket %s: %w", has.Secret.ID(), ticket.ErrPaused)
	case err != nil, update && old.Content() == root && old.Live.Head.Sequence >= s.opened:
		return old, err
	case !update && (has.Public != t.Public || has.Internet != t.Internet || (has.Expires.IsZero() && !t.Expires.IsZero())):
		err = fmt.Errorf("%w %s (public: %t, internet: %t, expires: %t)", ErrLiveTerms, has.Secret.ID(), has.Public, has.Internet, !has.Expires.IsZero())
	}

	var added uint64
	if err == nil {
		added, err = s.o.AcceptVersion(ctx, old.Live.Head.Root, root, !cmp.Or(old.Newest(), t).Public)
	}
	if err != nil {
		return Share{}, err
	}

	// The share keeps its CID across versions, and the new root goes into its head.
	x.Cid, x.InPlace = old.Cid, x.InPlace || old.InPlace // it may have taken over leaves
	series := cmp.Or(old.Live.Series, x.Live.Series)
	if x.Live, err = old.Live.next(root); err != nil {
		return Share{}, err
	}
	x.Live.Series = series
	if isNew {
		return s.Issue(ctx, x, t)
	}
	if root != old.Live.Head.Root {
		x.Live.Replaced = old.withReplaced(x, added)
	}

	// Tickets may have changed since FindLive, so they are read again under changing.
	s.changing.Lock()
	defer s.changing.Unlock()
	if old, err = s.Get(ctx, old.Cid); err != nil { // it has ended meanwhile
		return Share{}, err
	}
	x.Created, x.Tickets = old.Created, old.Tickets
	return x, s.write(ctx, old, x)
}

// SetExclusions replaces the exclusions of the live share with an ID.
func (s *Set) SetExclusions(ctx context.Context, id, text string) error {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	return s.editLive(ctx, id, func(l *Live) { l.Exclusions, l.Restored = text, false })
}

// WantCopies records how many copies the live share with an ID should have.
func (s *Set) WantCopies(ctx context.Context, id string, count int) error {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	return s.editLive(ctx, id, func(l *Live) { l.Copies = count })
}

// ListLive returns the live shares that have a valid ticket, in no order.
func (s *Set) ListLive() []Share {
	return slices.DeleteFunc(s.liveShares(), func(x Share) bool { return len(s.withValidTickets(x).Tickets) == 0 })
}

// Move gives the live share with an ID another, which no share may have.
func (s *Set) Move(ctx context.Context, id, to string) error {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	if other, err := s.FindLive(to); err == nil {
		return fmt.Errorf("%s has a live ticket already; withdraw it first: p2pnode shares rm %s", to, other.Cid)
	}
	return s.editLive(ctx, id, func(l *Live) { l.ID = []byte(to) })
}

// editLive is called with publishing held.
func (s *Set) editLive(ctx context.Context, id string, edit func(*Live)) error {
	found, err := s.FindLive(id)
	if err != nil {
		return err
	}
	return s.editLiveAt(ctx, found.Cid, edit)
}

// editLiveAt is editLive for the share with a key.
func (s *Set) editLiveAt(ctx context.Context, key cid.Cid, edit func(*Live)) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	old, err := s.Get(ctx, key)
	if err != nil {
		return err
	}
	x := old
	edit(&x.Live)
	return s.write(ctx, old, x)
}

func newLive(id string) (Share, error) {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		return Share{}, err
	}
	name, nameErr := peer.IDFromPrivateKey(key)
	encoded, err := crypto.MarshalPrivateKey(key)
	return Share{Cid: peer.ToCid(name), Live: Live{ID: []byte(id), Key: encoded}}, errors.Join(nameErr, err)
}

func (l Live) next(root cid.Cid) (Live, error) {
	if root != l.Head.Root {
		l.Previous = l.Head.Root
	}
	key, err := crypto.UnmarshalPrivateKey(l.Key)
	if err == nil {
		l.Head, err = l.Head.Next(key, root)
	}
	return l, err
}

// loadLive reads the live shares, and no other.
func (s *Set) loadLive(ctx context.Context) error {
	return s.withIndex(ctx, func() error {
		return s.index.Scan(livePrefix, func(entry, _ string) bool {
			key, _ := cid.Cast([]byte(entry[len(livePrefix):])) // reindex has written it
			if x, err := s.stored(ctx, key); err == nil {       // Roots reports a damaged record
				s.versions.Store(key, x)
			}
			return true
		})
	})
}

// liveShares lists the live shares without taking changing. A change waits for the reference counts, and those
// wait for this list.
func (s *Set) liveShares() (list []Share) {
	for _, x := range s.versions.Range {
		list = append(list, x.(Share))
	}
	return list
}

// Previous is the root set of the previous versions of live shares.
type Previous struct{ Shares *Set }

// Kind implements retain.RootSet.
func (Previous) Kind() string { return "live share" }

// Roots implements retain.RootSet. The roots are partial, since the files of an in-place version have changed.
func (p Previous) Roots(context.Context) (roots []retain.Root, _ error) {
	for _, x := range p.Shares.liveShares() {
		if x.Live.Previous.Defined() {
			roots = append(roots, retain.Root{Cid: x.Live.Previous, Partial: true, OnDemand: true})
		}
	}
	return roots, nil
}

// Has implements retain.RootSet. It answers for the newest versions too, which Set cannot find by their roots.
func (p Previous) Has(_ context.Context, root cid.Cid) bool {
	return slices.ContainsFunc(p.Shares.liveShares(), func(x Share) bool { return x.Content() == root || x.Live.Previous == root })
}

// Saved implements retain.RootSet. A previous version comes back with its share.
func (Previous) Saved(context.Context, ds.Batching) ([]retain.Saved, error) { return nil, nil }
