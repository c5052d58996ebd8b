package replica

import (
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// SetOnline stops or resumes the sync of all documents. A replica begins online, and the setting is not stored.
//
// While it is offline no commit, attachment, presence or request is sent or accepted, and transfers are aborted. Edits
// work locally. Calls that need the network, such as Join and Sync, fail at once with [ErrOffline]; [Doc.Delivered] waits.
// The host keeps its connections and other protocols, so the documents sync within about a second of going online.
func (r *Replica) SetOnline(online bool) {
	if r.alive() != nil || !r.online.Set(online) {
		return
	}
	r.partners.restart()
	r.sessions.Refresh()
	if f := r.onOnline.Load(); f != nil && *f != nil {
		(*f)()
	}
	if online {
		notify.Send(r.links.wake)
		r.keeping.hurry()
	}
}

// OnOnline has f called after SetOnline has changed the state. It replaces an earlier function; nil removes that. A node
// uses it to stop and resume attachments.
func (r *Replica) OnOnline(f func()) { r.onOnline.Store(&f) }

// hurry ends the pauses of all couriers, which have grown while the replica was offline.
func (k *keeping) hurry() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range k.couriers {
		notify.Send(c.again)
	}
}

// Online reports whether the replica has a host, and SetOnline has not stopped its sync.
func (r *Replica) Online() bool {
	online, _ := r.online.State()
	return online && r.o.Host != nil
}
