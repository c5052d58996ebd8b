package crdt

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// Counter edits a counter.
type Counter struct {
	tx *edit.Tx
	at *edit.Path
}

// Counter returns the counter under key.
func (m Keys) Counter(key string) Counter { return Counter{m.tx, m.child(key, commit.Counter)} }

// GrowCounter returns the grow-only counter under key.
func (m Keys) GrowCounter(key string) Counter { return Counter{m.tx, m.child(key, commit.GrowCounter)} }

// Add adds n, which must not be negative for a grow-only counter. The sum is exact; if it
// overflows, readers see the nearest int64.
func (c Counter) Add(n int64) {
	if n < 0 && c.at.Known().Name.Kind == commit.GrowCounter {
		c.tx.Fail("add %d to grow-only counter %q: %w", n, c.at.Name.Key, commit.ErrMalformed)
	}
	c.tx.Replace(c.at)
	c.tx.Add(c.at, commit.Op{Code: commit.OpAdd, Delta: n})
}

// Value returns the sum of all additions, or the nearest int64.
func (c Counter) Value() int64 {
	var n state.Sum
	if before, ok := c.tx.Have(c.at).(*state.Counter); ok {
		n = before.Total()
	}
	for _, op := range c.tx.Ops(c.at) {
		n.Add(op.Delta)
	}
	return n.Int64()
}
