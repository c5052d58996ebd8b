package replica

// SetOnline stops or resumes the sync of all documents. A replica begins online, and the setting is not stored.
//
// While it is offline no commit, attachment, presence or request is sent or accepted, and transfers are aborted. Edits
// work locally. Calls that need the network, such as Join and Sync, fail at once with [ErrOffline]; [Doc.WaitDelivered] waits.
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
		r.links.Wake()
		r.keepers.HurryAll()
	}
}

// OnOnline has f called after SetOnline has changed the state. It replaces an earlier function; nil removes that. A node
// uses it to stop and resume attachments.
func (r *Replica) OnOnline(f func()) { r.onOnline.Store(&f) }

// Online reports whether the replica has a host, and SetOnline has not stopped its sync.
func (r *Replica) Online() bool {
	online, _ := r.online.State()
	return online && r.o.Host != nil
}
