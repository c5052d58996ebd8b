package rules

import (
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/seal"
)

// Replica is the knowledge of one replica that does not follow from its history, and so outlasts a replay.
type Replica struct {
	Doc        commit.ID
	Author     commit.Author // of its edits
	Keys       *seal.Keyring
	Signatures history.Signatures
	Verdicts   map[Claim]bool // whether each horizon's digest is right; finding out takes a replay
	Hold       func() error   // see Held; may be nil
}

// Held returns why the replica's user forbids edits and wraps for now, or nil.
func (r *Replica) Held() error {
	if r.Hold == nil {
		return nil
	}
	return r.Hold()
}

// NewReplica returns a Replica that knows nothing yet.
func NewReplica(doc commit.ID, author commit.Author) *Replica {
	return &Replica{Doc: doc, Author: author, Keys: seal.NewKeyring(), Verdicts: make(map[Claim]bool)}
}

// ForPast returns the Replica for an earlier version of the document. It shares the verdicts.
func (r *Replica) ForPast() *Replica {
	return &Replica{Doc: r.Doc, Author: r.Author, Keys: r.Keys.Clone(), Verdicts: r.Verdicts}
}

// Claim is a proposal's digest for a commit. Unlike commit numbers, it survives a rebuild.
type Claim struct {
	At     commit.ID
	Digest commit.Digest
}

// Wrong returns the commits that were named as horizons with a false digest, sorted.
func (r *Replica) Wrong() []commit.ID {
	var list []commit.ID
	for says, right := range r.Verdicts {
		if !right {
			list = append(list, says.At)
		}
	}
	slices.SortFunc(list, commit.ID.Compare)
	return list
}
