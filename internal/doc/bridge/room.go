package bridge

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
)

// A room is one editor's presence, and its view of the others'. Editing works without it, so its errors are dropped: a
// public document has no presence, a removed device may show none, and a device has a limited number of sessions.
type room struct {
	doc     *doccache.Doc
	session string

	mu      sync.Mutex // also orders the calls of SetPresence
	own     []byte     // nil until the page has sent one
	left    bool
	present []replica.Presence
	located map[string][]doctree.Cursor // the last selection of each present session that could be shown
}

// A presence is the state of a session, as it travels to the members.
type presence struct {
	State     json.RawMessage  `json:"state,omitempty"`
	Selection []doctree.Cursor `json:"selection,omitempty"`
}

// A person is a session, as the page gets it.
type person struct {
	Session   string          `json:"session"`
	Member    string          `json:"member"`
	Self      bool            `json:"self"` // it is this editor
	State     json.RawMessage `json:"state"`
	Selection *selection      `json:"selection"`
}

func (r *room) show(ctx context.Context, p presence) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.left {
		r.own, _ = json.Marshal(p) // the state was read as JSON
		_ = r.doc.Replica.SetPresence(ctx, r.session, r.own)
	}
}

// stay renews the editor's presence until ctx ends, and then withdraws it.
func (r *room) stay(ctx context.Context) {
	tick := time.NewTicker(renewal)
	defer tick.Stop()
	for left := false; !left; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			left = true
		}
		r.mu.Lock()
		if left {
			r.own, r.left = nil, true
		}
		_ = r.doc.Replica.SetPresence(context.WithoutCancel(ctx), r.session, r.own)
		r.mu.Unlock()
	}
}

func (r *room) watch(ctx context.Context, changed func()) {
	for all, err := range r.doc.Replica.Presences(ctx) {
		if err != nil {
			return
		}
		r.mu.Lock()
		r.present = all
		r.mu.Unlock()
		changed()
	}
}

// people returns the sessions. A selection can arrive before its version, and the previous one then stands in for it.
func (r *room) people(locate func([]doctree.Cursor) *selection) []person {
	r.mu.Lock()
	present, before := r.present, r.located
	r.mu.Unlock()

	people := make([]person, len(present))
	located := make(map[string][]doctree.Cursor)
	for i, x := range present {
		var p presence
		_ = json.Unmarshal(x.State, &p) // another app's state must not hide the others
		key := x.Device.String() + x.Session
		at := locate(p.Selection)
		if at == nil && len(p.Selection) > 0 {
			p.Selection = before[key]
			at = locate(p.Selection)
		}
		located[key] = p.Selection
		people[i] = person{x.Session, x.Person.String(), x.Local && x.Session == r.session, p.State, at}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.located = located
	return people
}
