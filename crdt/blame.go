package crdt

import (
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/blame"
)

// Reason says why the author of a value is unknown. It is one word.
type Reason string

// The reasons.
const (
	// Unwritten means that no value is stored.
	Unwritten = Reason(blame.Unwritten)
	// Compacted means that this replica lacks the commit, which precedes its horizon.
	Compacted = Reason(blame.Compacted)
	// Rewritten means that the last change is an undo, a migration or a correction, which repeat the edits of others.
	Rewritten = Reason(blame.Rewritten)
	// Concurrent means that the value merges changes of which none has followed all others.
	Concurrent = Reason(blame.Concurrent)
	// Outdated means that the value has changed since the version, or that the version is partly void.
	Outdated = Reason(blame.Outdated)
)

// Blame is the commit that has last changed a value.
type Blame struct {
	Commit commit.ID
	Author commit.Author // has signed the commit
	// Person is the author's, even after a removal. It is zero in version 1, and for a device that has claimed the person
	// of a removed member, or of one that its inviter did not know.
	Person commit.Person
	Wall   uint64 // Unix milliseconds, by the author's clock
	// Unknown is "", or else the only field that is set.
	Unknown Reason
}

// Blame returns the last change of the value at path, as a version shows it; no version is the latest. A register's is
// the commit whose value has won. For other kinds every edit, format and removal inside the value counts, and the first
// call reads the commits that follow it. Edits must be sealed. The error is [ErrMissing] for an unknown version.
func (d *Doc) Blame(path []string, version ...commit.ID) (Blame, error) {
	latest, err := d.Version()
	if err != nil {
		return Blame{}, err
	}
	if len(version) == 0 {
		version = latest
	}
	r, err := d.authors.Find(version, path)
	if err != nil {
		return Blame{}, fmt.Errorf("find author in %s: %w", d.ID(), err)
	}
	return Blame{r.Commit, r.Author, r.Person, r.Wall, Reason(r.Unknown)}, nil
}
