package crdt

import (
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/core"
)

// Snapshot encodes the document for [Restore]. The same commits give the same bytes in any
// order, so a snapshot's hash identifies a version. It includes the heads but not their
// signatures. Edits must be sealed.
func (d *Doc) Snapshot() ([]byte, error) { return d.core.Snapshot() }

// Restore returns a replica with the state of a snapshot, without replaying commits. heads are
// the snapshot's signed heads; author makes the replica's edits.
//
// The snapshot and signatures are trusted. A checksum detects accidental damage, but only a
// replay could show that the state matches the commits. A snapshot from the local disk is as
// safe as the commits there; accepting a peer's snapshot trusts that peer as much as all
// writers together.
func Restore(snapshot []byte, heads []Head, author commit.Author, blocks Blocks) (*Doc, error) {
	c, err := core.Restore(snapshot, author, blocks)
	if err != nil {
		return nil, err
	}
	return join(c), c.RestoreSignatures(innerHeads(heads))
}
