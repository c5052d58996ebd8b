package replica

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// deferTime is the shortest time for which a device leaves a change of members to its author; the longest is twice that.
	deferTime = 3 * time.Second
	// headStart is how long an inviter grants only the documents that the new member asks for.
	headStart = time.Second
)

// spaces groups a replica's documents by their workspaces.
type spaces struct {
	tend, fetch chan struct{} // tokens that wake the two loops of Run

	mu    sync.Mutex // guards byKey; only a space's mu is taken under it
	byKey map[workspace.Key]*space
}

// space is the state of a workspace in memory. A document enters it when it is first loaded, be the index here or not.
// Its methods may be called under a document's lock.
type space struct {
	key      workspace.Key
	handle   atomic.Pointer[Workspace]      // nil while the index is not here
	team     atomic.Pointer[workspace.Team] // as the index on disk has it; set before handle, and never cleared
	searched atomic.Bool                    // see Workspace.loadUnlisted
	naming   lock.Mutex                     // held while a document is entered in the index
	past     workspace.PastNames            // guarded by naming
	fetching lock.Mutex                     // held while Run fetches documents, and while they are forgotten

	mu       sync.Mutex // guards the following; no other lock is taken under it
	docs     map[commit.ID]*privateDoc
	foreign  map[commit.ID]bool // listed, but with another label or recovery key
	due      time.Time          // until then only the documents that are needed get the team's last change
	watchers map[chan struct{}][]commit.ID
}

// openSpaces loads the indexes, so that the teams are known before any document is served or edited.
func (r *Replica) openSpaces(ctx context.Context) error {
	ids, err := r.store.Workspaces(ctx)
	for _, id := range ids {
		if d := r.byID(id); d != nil {
			_ = d.stored.Touch(ctx) // a damaged index has reported itself, and its documents are held
		}
	}
	return err
}

func (x *spaces) init() {
	x.tend, x.fetch, x.byKey = make(chan struct{}, 1), make(chan struct{}, 1), make(map[workspace.Key]*space)
}

func (x *spaces) wake() {
	notify.Send(x.tend)
	notify.Send(x.fetch)
}

// enter calls f with the space of a key locked, and returns that space.
func (x *spaces) enter(key workspace.Key, f func(*space)) *space {
	x.mu.Lock()
	defer x.mu.Unlock()
	sp := x.byKey[key]
	if sp == nil {
		sp = &space{
			key: key, naming: lock.New(), fetching: lock.New(),
			docs: make(map[commit.ID]*privateDoc), foreign: make(map[commit.ID]bool), watchers: make(map[chan struct{}][]commit.ID),
		}
		x.byKey[key] = sp
	}
	sp.mu.Lock()
	defer sp.mu.Unlock()
	f(sp)
	return sp
}

// leave takes a forgotten document out of its space, if it has one.
func (x *spaces) leave(d *privateDoc) {
	if sp := d.place.space.Load(); sp != nil {
		x.enter(sp.key, func(sp *space) {
			delete(sp.docs, d.id)
			if w := sp.workspace(); w != nil && w.index == d {
				sp.handle.Store(nil)
			}
			if len(sp.docs) == 0 && sp.workspace() == nil {
				delete(x.byKey, sp.key)
			}
		})
		x.wake()
	}
}

func (x *spaces) list() []*space {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Collect(maps.Values(x.byKey))
}

// joined returns the workspaces whose index is here.
func (x *spaces) joined() (list []*Workspace) {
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

func (sp *space) doc(id commit.ID) *privateDoc {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	return sp.docs[id]
}

func (sp *space) all() []*privateDoc {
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
	if len(sp.foreign) < PrivateDocsMax {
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
	sp.watchers[wake] = []commit.ID{first}
	return wake
}

func (sp *space) unsubscribe(wake chan struct{}) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	delete(sp.watchers, wake)
}

// announce tells the watchers of a change. Each holds a document at most once.
func (sp *space) announce(id commit.ID) {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	for wake, changed := range sp.watchers {
		if !slices.Contains(changed, id) {
			sp.watchers[wake] = append(changed, id)
			notify.Send(wake)
		}
	}
}

// changes returns the documents that have changed since a watcher's last call.
func (sp *space) changes(wake chan struct{}) []commit.ID {
	sp.mu.Lock()
	defer sp.mu.Unlock()
	changed := sp.watchers[wake]
	sp.watchers[wake] = nil
	return changed
}
