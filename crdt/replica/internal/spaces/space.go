// Package spaces gives the documents of each workspace the members of its index. Package workspace makes the decisions,
// and this one carries them out. It owns all that a device holds in memory about workspaces.
//
// Read space.go first, and then doc.go, which ties a document's edits and sync to its workspace. workspace.go has the list,
// fetch.go gets the listed documents, settle.go amends them, and run.go does both in the background. catchup.go and
// work.go secure the work of a member who leaves. trash.go deletes and restores documents, and expiry.go drops them.
// spared.go keeps those with unseen edits. leave.go has both sides of a member's own departure, and twins.go merges
// documents of one name.
//
// Invariant: a change of members is in force for all documents before any peer hears of it.
package spaces

import (
	"cmp"
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/meshsync"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/station"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// deferTime is the shortest time for which a device leaves a change of members to its author; the longest is twice that.
	deferTime = 3 * time.Second
	// headStart is how long an inviter grants only the documents that the new member asks for.
	headStart = time.Second
	// foreignMax is how many forged entries of one workspace are remembered. Any further ones stay pending.
	foreignMax = 50_000
)

// Library is the list of a device's documents.
type Library interface {
	Errands
	// Lookup returns a document of either version, or nil.
	Lookup(commit.ID) *stored.Doc
	// List returns the private documents.
	List() []*Doc
	// Create adds a private document without a local name.
	Create(ctx context.Context, id commit.ID, h store.History) (*Doc, error)
	// Obtain adds an arriving one if need be, and calls fill. It removes a new one that stays empty, or turns out forged.
	Obtain(ctx context.Context, id commit.ID, fill func(d *Doc, isNew bool) error) error
	// Forget deletes documents from the device in their order, and stops at a failure. It skips those that are gone.
	Forget(context.Context, ...*Doc) error
}

// Errands is the work of higher layers that the passes of Run call for.
type Errands interface {
	// OfferAgain offers a document to one of its keepers in the background.
	OfferAgain(doc commit.ID, keeper commit.Author)
	// Dismiss removes a member who has asked for that.
	Dismiss(context.Context, *Workspace, workspace.Request) error
}

// Set groups a replica's documents by their workspaces.
type Set struct {
	set     *stored.Set
	station *station.Station
	mesh    *meshsync.Mesh
	docs    Library
	term    workspace.Term

	tend, fetch, expire, dismiss chan struct{} // tokens that wake the loops of Run

	mu    sync.Mutex // guards byKey; only a space's mu is taken under it
	byKey map[workspace.Key]*space
}

// space is the state of a workspace in memory. A document enters it when it is first loaded, be the index here or not, or
// when it is resumed. Its methods may be called under a document's lock.
type space struct {
	key           workspace.Key
	handle        atomic.Pointer[Workspace]      // nil while the index is not here
	team          atomic.Pointer[workspace.Team] // as the index on disk has it; set before handle, and never cleared
	searched      atomic.Bool                    // see Workspace.loadUnlisted
	countsNothing atomic.Bool                    // the store is known to have no count of a deletion
	naming        lock.Mutex                     // held while a document is entered in the index, deleted, restored or dropped
	past          workspace.PastNames            // guarded by naming
	fetching      lock.Mutex                     // held while Run fetches documents, and while they are forgotten

	toFetch, toList, toTend backlog // of the passes of Run
	toRecount               backlog // the documents whose entries in the trash were touched

	mu       sync.Mutex // guards the following; no other lock is taken under it
	docs     map[commit.ID]*Doc
	foreign  map[commit.ID]bool                  // listed, but with another label or recovery key
	due      time.Time                           // until then only the documents that are needed get the team's last change
	watchers map[chan struct{}]map[commit.ID]int // the changed documents of each, with their order
}

// LoadIndexes loads the indexes, so that the teams are known before any document is served or edited.
func (x *Set) LoadIndexes(ctx context.Context) error {
	ids, err := x.set.Store.Workspaces(ctx)
	for _, id := range ids {
		if d := x.docs.Lookup(id); d != nil {
			_ = d.Touch(ctx) // a damaged index has reported itself, and its documents are held
		}
	}
	x.resumeFeeds(ctx)
	return cmp.Or(err, x.resumePages(ctx))
}

// resumePages resumes the pages that were settled with the present teams, so that a start reads only the others.
func (x *Set) resumePages(ctx context.Context) error {
	byTeam := make(map[[16]byte]*Workspace)
	for _, w := range x.joined() {
		byTeam[w.Team().Digest] = w
	}
	for _, d := range x.docs.List() {
		if w := byTeam[d.mesh.Settled()]; w != nil {
			if err := d.resume(ctx, w); err != nil {
				return err
			}
		}
	}
	return nil
}

// NewSet returns a set without workspaces, in which a deleted document stays for trashTime.
func NewSet(set *stored.Set, at *station.Station, mesh *meshsync.Mesh, docs Library, trashTime time.Duration) *Set {
	return &Set{
		set: set, station: at, mesh: mesh, docs: docs, term: workspace.Term(trashTime), byKey: make(map[workspace.Key]*space),
		tend: make(chan struct{}, 1), fetch: make(chan struct{}, 1), expire: make(chan struct{}, 1), dismiss: make(chan struct{}, 1),
	}
}

// Wake makes the passes of Run due that fetch and amend documents.
func (x *Set) Wake() {
	notify.Send(x.tend)
	notify.Send(x.fetch)
}

// enter calls f with the space of a key locked, and returns that space.
func (x *Set) enter(key workspace.Key, f func(*space)) *space {
	x.mu.Lock()
	defer x.mu.Unlock()
	sp := x.byKey[key]
	if sp == nil {
		sp = &space{
			key:  key,
			docs: make(map[commit.ID]*Doc), foreign: make(map[commit.ID]bool), watchers: make(map[chan struct{}]map[commit.ID]int),
		}
		x.byKey[key] = sp
	}
	sp.mu.Lock()
	defer sp.mu.Unlock()
	f(sp)
	return sp
}

// Leave takes a forgotten document out of its space, if it has one.
func (x *Set) Leave(d *Doc) {
	x.notePresence(d.id)
	if sp := d.space.Load(); sp != nil {
		x.enter(sp.key, func(sp *space) {
			delete(sp.docs, d.id)
			if w := sp.workspace(); w != nil && w.index == d {
				sp.handle.Store(nil)
			}
			if len(sp.docs) == 0 && sp.workspace() == nil {
				delete(x.byKey, sp.key)
			}
		})
		x.revisit(sp, d.id)
	}
}

func (x *Set) list() []*space {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Collect(maps.Values(x.byKey))
}

// joined returns the workspaces whose index is here.
func (x *Set) joined() (list []*Workspace) {
	for _, sp := range x.list() {
		if w := sp.workspace(); w != nil {
			list = append(list, w)
		}
	}
	return list
}

// workspace returns nil while the index is not here. sp may be nil.
func (sp *space) workspace() *Workspace {
	if sp == nil {
		return nil
	}
	return sp.handle.Load()
}

// admits reports whether the documents may sync with a device. Without a team, their own members decide. It takes no lock.
func (sp *space) admits(device commit.Author) bool {
	team := sp.team.Load()
	return team == nil || team.Members.Has(device)
}

func (sp *space) doc(id commit.ID) *Doc {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	return sp.docs[id]
}

func (sp *space) all() []*Doc {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	return slices.Collect(maps.Values(sp.docs))
}

func (sp *space) isForeign(id commit.ID) bool {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	return sp.foreign[id]
}

func (sp *space) setForeign(id commit.ID) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	if len(sp.foreign) < foreignMax {
		sp.foreign[id] = true
	}
}

func deferredTime() time.Time { return time.Now().Add(deferTime + rand.N(deferTime)) }

// deferral returns how long this device still leaves the documents to another.
func (sp *space) deferral() time.Duration {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	return max(time.Until(sp.due), 0)
}

// prolong renews a running deferral, since documents are still being amended.
func (sp *space) prolong() {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	if time.Now().Before(sp.due) {
		sp.due = deferredTime()
	}
}

// subscribe adds a watcher with one change. The channel stands for it, and gets a token after further ones.
func (sp *space) subscribe(first commit.ID) chan struct{} {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	wake := make(chan struct{}, 1)
	sp.watchers[wake] = map[commit.ID]int{first: 0}
	return wake
}

func (sp *space) unsubscribe(wake chan struct{}) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	delete(sp.watchers, wake)
}

func (sp *space) isWatched() bool {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	return len(sp.watchers) > 0
}

// announce tells the watchers of a change. Each holds a document at most once.
func (sp *space) announce(id commit.ID) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	for wake, changed := range sp.watchers {
		if _, ok := changed[id]; !ok {
			changed[id] = len(changed)
			notify.Send(wake)
		}
	}
}

// changes returns the documents that have changed since a watcher's last call.
func (sp *space) changes(wake chan struct{}) []commit.ID {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	changed := sp.watchers[wake]
	sp.watchers[wake] = make(map[commit.ID]int)
	ids := make([]commit.ID, len(changed))
	for id, place := range changed {
		ids[place] = id
	}
	return ids
}

// Listing returns a workspace that lists a document, or nil.
func (x *Set) Listing(ctx context.Context, id commit.ID) *Workspace {
	for _, w := range x.joined() {
		if l, err := w.listing(ctx); err == nil && l.Has(id) && !w.space.isForeign(id) {
			return w
		}
	}
	return nil
}

// Named returns the workspace that the first commit of a document names, if its index is here.
func (x *Set) Named(doc commit.ID, first block.Block) *Workspace {
	kind, key := workspace.OfFirst(doc, first)
	for _, w := range x.joined() {
		if kind == workspace.Document && w.space.key == key {
			return w
		}
	}
	return nil
}
