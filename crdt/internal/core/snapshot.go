package core

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// A snapshot holds the state of a document and the metadata for applying more commits, but not the commits. It refers
// to commits by their position in an order on which all replicas agree. Numbers are unsigned varints unless noted:
//
//	magic     5 bytes, which tell the version
//	document  32 bytes
//	base      length, the base with which the history begins; or 0
//	history   see version1.Magic and version2.Magic
//	root      see state/snapshot.go
//	checksum  4 bytes: CRC-32C of all before

// Snapshot encodes the document for [Restore]. The same commits give the same bytes in any order.
func (d *Doc) Snapshot() ([]byte, error) {
	if err := d.CheckReady("snapshot of"); err != nil {
		return nil, err
	}
	w := history.NewWriter(d.History)
	d.Rules.Write(w)
	d.State.Write(w)
	return w.Finish(), nil
}

// Restore returns a replica with the state of a snapshot, which it trusts. RestoreSignatures completes it.
func Restore(snapshot []byte, author commit.Author, blocks Blocks) (*Doc, error) {
	if !isSnapshot(snapshot) {
		return nil, fmt.Errorf("restore document: unknown format: %w", history.ErrSnapshot)
	}
	if !history.IsIntact(snapshot) {
		return nil, fmt.Errorf("restore document: checksum mismatch: %w", history.ErrSnapshot)
	}

	// The reader keeps its first error, which is checked at the end.
	in := history.NewReader(snapshot)
	h := in.History
	replica := rules.NewReplica(h.Doc, author)
	r := readRules(in, replica, snapshot)
	root := state.Read(in, r.HoldsAttachments())
	if err := in.Err(); err != nil {
		return nil, fmt.Errorf("restore %s: %w: %w", h.Doc, history.ErrSnapshot, err)
	}
	if !h.Compacted() && len(h.IDs) > 0 && h.IDs[0] != h.Doc {
		return nil, fmt.Errorf("restore %s: begins with %s: %w", h.Doc, h.IDs[0], history.ErrSnapshot)
	}

	d := newDoc(replica, blocks, r, state.Restored(root, h, r))
	d.restored = true
	return d, nil
}

// IsRestored reports whether the document was read from a snapshot.
func (d *Doc) IsRestored() bool { return d.restored }

// RestoreSignatures keeps the signatures of all heads.
func (d *Doc) RestoreSignatures(heads []history.Head) error {
	h := d.History
	for _, n := range h.Graph.Heads() {
		i := slices.IndexFunc(heads, func(head history.Head) bool { return head.ID == h.IDs[n] })
		if i < 0 || heads[i].Signature == nil {
			return fmt.Errorf("restore %s: head %s is not signed: %w", d.ID, h.IDs[n], history.ErrInvalid)
		}
		d.replica.Signatures.Put(heads[i].ID, heads[i].Signature)
	}
	return nil
}
