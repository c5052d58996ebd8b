package absorb

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
)

// The page records its merges among the members' names, which every release hides from apps and exports:
//
//	$merged:TWIN/NUMBER   a receipt, from 0 on: the digest of the twin's content, its greatest generation in 8 bytes, its heads
//	$merged:TWIN/HASH     a tally: the sum that merges have added to the counter whose path has this hash
const (
	recordPrefix = "$merged:"
	idSize       = len(commit.ID{})
	headsOffset  = sha256.Size + 8
)

// A receipt names a version of the twin that the page has.
type receipt struct {
	digest commit.Digest
	gen    uint64 // tells heads that are compacted from those that have yet to arrive
	heads  []commit.ID
}

func recordOf(tx *edit.Tx, twin commit.ID) *edit.Path {
	return tx.PathOf([]state.Name{{Key: docitem.NamesKey, Kind: commit.Map}, {Key: recordPrefix + twin.String(), Kind: commit.Map}})
}

func (m *merging) tallyOf(counter *edit.Path) *edit.Path {
	hash := sha256.Sum256([]byte(state.PathKey(counter.Names())))
	return m.tx.Path(m.record, state.Name{Key: hex.EncodeToString(hash[:16]), Kind: commit.Counter})
}

func (m *merging) receiptAt(number int) *edit.Path {
	return m.tx.Path(m.record, state.Name{Key: strconv.Itoa(number), Kind: commit.Register})
}

// lastReceipts returns the first free number, and the receipts of the concurrent merges before it. It skips malformed ones.
func (m *merging) lastReceipts() (free int, list []receipt) {
	for m.tx.Find(m.receiptAt(free)).IsThere() {
		free++
	}
	if free == 0 {
		return 0, nil
	}

	for _, dot := range m.tx.Have(m.receiptAt(free - 1)).(*state.Register).Dots {
		data, _ := commit.Value([]byte(dot.Value)).([]byte)
		if len(data) <= headsOffset || len(data[headsOffset:])%idSize != 0 {
			continue
		}
		r := receipt{digest: commit.Digest(data), gen: binary.BigEndian.Uint64(data[sha256.Size:])}
		for id := range slices.Chunk(data[headsOffset:], idSize) {
			r.heads = append(r.heads, commit.ID(id))
		}
		list = append(list, r)
	}
	return free, list
}

// writeReceipt also clears the next number, which is left over if this merge replaces a void one.
func (m *merging) writeReceipt(number int, digest commit.Digest) {
	data := binary.BigEndian.AppendUint64(digest[:], uint64(slices.Max(m.twin.History.Gens)))
	for _, id := range m.twin.History.Named(m.twin.Rules.Tips()) {
		data = append(data, id[:]...)
	}
	m.tx.Put(m.receiptAt(number), commit.OpSet, data)
	m.tx.Remove(m.record, strconv.Itoa(number+1))
}

// merged returns the content of the twin that some receipts name. It is empty if that version is compacted, since a
// repeated text is better than a lost one.
func (m *merging) merged(receipts []receipt, now content) (content, error) {
	h := m.twin.History
	var heads []commit.ID
	for _, r := range receipts {
		if isCompacted := h.Compacted() && r.gen < uint64(h.Gens[0]); !isCompacted {
			heads = append(heads, r.heads...)
		}
	}
	if _, err := h.Version(heads); err != nil {
		return content{}, fmt.Errorf("read the version of %s that a member has merged: %w; try again after a sync", m.twin.ID, err)
	}

	if slices.ContainsFunc(receipts, func(r receipt) bool { return r.digest == now.digest }) {
		return now, nil
	}
	if len(heads) == 0 {
		return content{}, nil
	}
	past, err := m.twin.At(h.Named(h.Graph.Reduce(h.Known(heads))))
	if err != nil {
		return content{}, err
	}
	return contentOf(past)
}
