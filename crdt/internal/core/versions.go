package core

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/rules/version1"
	"github.com/p2pnode/p2pnode/crdt/internal/rules/version2"
	"github.com/p2pnode/p2pnode/crdt/internal/state"
)

// A document's version shows in three places: its commits, its snapshots and its bases. This file reads it from each,
// and all other code asks the rules.

// emptyRules returns the rules of a document that lacks its first commit. They know no member.
func emptyRules(replica *rules.Replica) rules.Rules {
	return version1.New(history.New(replica.Doc), replica)
}

func versionOf(c *commit.Commit) int {
	if c.Envelope != nil {
		return 2
	}
	return 1
}

// rulesFor returns the rules of an empty history that will begin with this commit.
func (d *Doc) rulesFor(first *commit.Commit, h *history.History) rules.Rules {
	if versionOf(first) == 2 {
		return version2.New(h, d.replica)
	}
	return version1.New(h, d.replica)
}

// OpsOf returns the operations of a commit of either version. A commit whose key is missing has none.
func (d *Doc) OpsOf(c *commit.Commit) (*commit.Ops, error) {
	if versionOf(c) == 2 {
		return d.replica.Keys.Open(nil, d.ID, c), nil
	}
	return version1.ParseOps(c)
}

func isSnapshot(data []byte) bool {
	return slices.Contains([]string{version1.Magic, version1.MagicWithRepeats, version2.Magic}, history.MagicOf(data))
}

// readRules reads a snapshot up to its root.
func readRules(r *history.Reader, replica *rules.Replica, snapshot []byte) rules.Rules {
	embedded := readEmbedded(r)
	if history.MagicOf(snapshot) == version2.Magic {
		return version2.Read(r, replica, embedded)
	}
	return version1.Read(r, replica, embedded, snapshot)
}

// readEmbedded reads the base that the snapshot of a compacted document begins with, or returns nil.
func readEmbedded(r *history.Reader) rules.Base {
	data := bytes.Clone(r.Sized())
	if len(data) == 0 {
		return nil
	}
	if version2.IsBase(data) {
		doc, base, err := version2.ParseBase(data)
		if err != nil || doc != r.History.Doc {
			r.Fail("invalid base")
			return nil
		}
		return base
	}

	// A base of version 1 is a snapshot too. It must embed none in its turn, or the input could choose the depth of the
	// recursion.
	if len(data) <= history.HeaderSize || data[history.HeaderSize] != 0 {
		r.Fail("nested base")
		return nil
	}
	begun, err := Restore(data, commit.Author{}, nil)
	if err != nil || !begun.History.Compacted() || begun.ID != r.History.Doc {
		r.Fail("invalid base")
		return nil
	}
	return begun.Rules.Base()
}

// Begin returns a replica that starts from a base, if a member with the role for that has signed it.
func Begin(id commit.ID, b rules.SignedBase, author commit.Author, blocks Blocks) (*Doc, error) {
	if version2.IsBase(b.Bytes) {
		base, err := version2.VerifyBase(id, b)
		if err != nil {
			return nil, fmt.Errorf("begin %s: %w", id, err)
		}
		replica := rules.NewReplica(id, author)
		r, root := origin(replica, base)
		return newDoc(replica, blocks, r, state.Restored(root, r.History(), r)), nil
	}

	if err := version1.VerifyBase(id, b); err != nil {
		return nil, fmt.Errorf("begin %s: %w", id, err)
	}
	d, err := Restore(b.Bytes, author, blocks)
	if err != nil {
		return nil, err
	}
	if d.ID != id || !d.History.Compacted() || len(d.History.IDs) != 1 || d.History.IDs[0] != b.At {
		return nil, fmt.Errorf("begin %s: the base does not match the document: %w", id, history.ErrSnapshot)
	}
	return d, nil
}

// BlobsOf returns the roots of the attachments that the bytes of a base list.
func BlobsOf(base []byte) [][]byte {
	if !version2.IsBase(base) {
		return nil
	}
	_, parsed, err := version2.ParseBase(base)
	if err != nil {
		return nil
	}
	return parsed.Blobs()
}
