package workspace

import (
	"maps"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
)

// Deletion names one stay of a document in the trash. It is random, so that a device that has missed a restore does not
// take the next deletion for the one that it has been counting.
type Deletion = int64

// Delete puts a document into the trash of an index. Its entry in the list stays, or release 0.5.0 would enter it again.
func Delete(tx *crdt.Tx, doc commit.ID, d Deletion) { tx.Map(keyTrash).Set(doc.String(), d) }

// Restore takes a document out of the trash.
func Restore(tx *crdt.Tx, doc commit.ID) { tx.Map(keyTrash).Remove(doc.String()) }

func (l *Listing) enterAllDeletions(index *crdt.Doc) {
	l.trash = make(map[commit.ID]Deletion)
	trash, _ := index.Get(keyTrash)
	for key, entry := range mapOf(trash) {
		if id, ok := parseID(key); ok {
			l.enterDeletion(id, entry)
		}
	}
}

func (l *Listing) enterDeletion(id commit.ID, entry any) {
	delete(l.trash, id)
	if d, ok := entry.(Deletion); ok {
		l.trash[id] = d
	}
}

// Deletion returns a document's deletion, if it has one.
func (l *Listing) Deletion(doc commit.ID) (d Deletion, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d, ok = l.trash[doc]
	return d, ok
}

// Deletions returns those of all documents, also of the ones that have been dropped.
func (l *Listing) Deletions() map[commit.ID]Deletion {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.trash)
}

// Term is how long a deleted document stays in the trash. The other times are parts of it, and their comments assume 30 days.
type Term time.Duration

// day is the most that one step of a wall clock counts. A device that is used daily loses no time by that limit.
func (t Term) day() time.Duration { return time.Duration(t) / 30 }

// Tick is how often a running device reads its wall clock: hourly, and twice in each day of a short term.
func (t Term) Tick() time.Duration { return min(time.Hour, t.day()/2) }

// noticePause is the least time between two batches of notices of expiry: a week. Each uses up amendments of the index,
// and has all members review all documents.
func (t Term) noticePause() time.Duration { return 7 * t.day() }

// Advance returns a trash's clock after a reading of the wall clock.
//
// A long step may be the time for which the device was off, or the work of a wrong clock, so it counts a day at most. A device
// without a battery falls back to 1970 at each start and then jumps to the present; such a jump counts only where it passes
// the earlier readings.
func (t Term) Advance(c store.TrashClock, now time.Time) store.TrashClock {
	now = now.Truncate(time.Millisecond) // as it is stored, and without the monotonic clock, which stops while the device sleeps
	step := now.Sub(c.Read)
	if step > t.day() {
		step = min(now.Sub(c.Latest), t.day())
	}
	c.Elapsed += max(step, 0)

	c.Read = now
	if now.After(c.Latest) {
		c.Latest = now
	}
	return c
}

// Left returns how long a deletion has yet to last, which is 0 once it has expired. A count of another deletion, or
// none, leaves it the whole term.
func (t Term) Left(d Deletion, count store.TrashCount, c store.TrashClock) time.Duration {
	if count.Doc == (commit.ID{}) || count.Deletion != d {
		return time.Duration(t)
	}
	return max(time.Duration(t)-(c.Elapsed-count.Since), 0)
}

// Deleter returns the change that has put a document into the trash of an index. Edits must be sealed.
func Deleter(index *crdt.Doc, doc commit.ID) (crdt.Blame, error) {
	return index.Blame([]string{keyTrash, doc.String()})
}
