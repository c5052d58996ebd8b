package statedb

import (
	"bytes"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/p2pnode/p2pnode/internal/fsio/failstop"
)

const (
	// bulkValueSizeMin is the size in bytes from which a value counts for its folder.
	bulkValueSizeMin = 512
	// bulkFoldersMax is how many folders are counted.
	bulkFoldersMax = 64
)

// cuts are the keys at which an instance's flushes and compactions begin a new table. They are safe for concurrent use.
//
// A folder gets tables of its own once it has received a memtable of large values. A pass over many documents writes those
// in the order of their keys, so the tables overlap no others, and move down the levels without being rewritten. One that also
// held the keys of other folders would overlap all. A short command gets no cuts, and leaves a single table.
type cuts struct {
	mu      sync.Mutex // guards the following
	keys    [][]byte   // sorted
	written map[string]int
}

// policy is a pebble.SpanPolicyFunc.
func (c *cuts) policy(start []byte) (_ pebble.SpanPolicy, end []byte, _ error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.keys, func(cut []byte) bool { return bytes.Compare(cut, start) > 0 }); i >= 0 {
		end = c.keys[i]
	}
	return pebble.SpanPolicy{}, end, nil
}

// count notes the changes of a commit.
func (c *cuts) count(changes []Change) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, change := range changes {
		if len(change.Value) < bulkValueSizeMin {
			continue
		}
		folder := folderOf(change.Key)
		before, isCounted := c.written[folder]
		hasRoom := isCounted || len(c.written) < bulkFoldersMax
		if folder == "" || !hasRoom || before >= MemTableSize {
			continue
		}

		c.written[folder] += len(change.Value)
		if c.written[folder] >= MemTableSize {
			c.keys = append(c.keys, []byte(folder), failstop.PrefixEnd([]byte(folder)))
			slices.SortFunc(c.keys, bytes.Compare)
		}
	}
}

// folderOf returns a key up to its third slash, as "/crdt/log/", or "" if it has fewer.
func folderOf(key []byte) string {
	parts := bytes.SplitN(key, []byte("/"), 4)
	if len(parts) < 4 {
		return ""
	}
	return string(key[:len(key)-len(parts[3])])
}
