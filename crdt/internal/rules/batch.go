package rules

import "github.com/p2pnode/p2pnode/crdt/commit"

// Batch collects the effects that the commits of one delivery have on earlier commits. Once there are any, the state
// must be computed again.
type Batch struct {
	// Hidden is not nil if commits may have lost or gained their effect. It holds those that had none until then.
	Hidden map[commit.ID]bool
	// Disputed means that a manager known to be removed has changed roles or named a horizon.
	Disputed bool
	// Plaintext is a buffer for the operations of one edit.
	Plaintext []byte
}

// IsStale reports whether the state must be computed again.
func (b *Batch) IsStale() bool { return b.Hidden != nil }

// Hidden returns the commits that have no effect on the state: some void ones, and all that are locked.
func Hidden(r Rules, void []int) map[commit.ID]bool {
	ids := r.History().IDs
	hidden := make(map[commit.ID]bool)
	for _, n := range void {
		hidden[ids[n]] = true
	}
	for n := 0; n < len(ids) && r.Locked() > 0; n++ {
		if r.IsLocked(n) {
			hidden[ids[n]] = true
		}
	}
	return hidden
}
