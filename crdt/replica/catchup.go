package replica

// CatchUpProgress returns how many versions of documents the running removals, demotions, unlinkings and calls of
// [Workspace.Settle] wait for, and how many of those are done. Each member's version counts. Both are 0 if none waits.
func (r *Replica) CatchUpProgress() (done, total int) {
	if r.spaces == nil { // a zero Replica
		return 0, 0
	}
	n := r.spaces.Progress()
	return n.Done, n.Total
}
