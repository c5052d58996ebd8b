package feed

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// The derived records of an index.
const (
	runsName    = "runs" // the first Position of each run
	entriesName = "feed" // and /<page>: its entry
)

// entry is what the feed has last seen of a page. That of a page which is gone has only its number.
//
// It is stored as Number, Heads, Edits, End, Wall, Locked (all big-endian), Commit, Device and Person; the name and the
// type, each after a byte with its length; and the IDs of the version.
type entry struct {
	Number uint64
	// Heads is the digest of the page's heads, or zero if the page needs another look even with the same heads.
	Heads digest
	// Edits is a digest that changes with the content, and seldom without it. It is zero for a page that is gone.
	Edits digest
	End   uint64 // of the page's log

	// The last edit, or zero if it was compacted.
	Wall   uint64
	Commit commit.ID
	Device commit.Author
	Person commit.Person

	Locked     uint64
	Name, Type string
	Version    []commit.ID
}

// digest is the start of a SHA-256.
type digest [16]byte

func digestOf(ids []commit.ID, numbers ...uint64) digest {
	h := sha256.New()
	for _, id := range ids {
		h.Write(id[:])
	}
	for _, n := range numbers {
		h.Write(binary.BigEndian.AppendUint64(nil, n))
	}
	return digest(h.Sum(nil))
}

func (e *entry) isLive() bool { return e.Edits != digest{} }

func (e *entry) slot(id commit.ID) *slot {
	return &slot{id: id, number: e.Number, name: e.Name, isLive: e.isLive(), isSure: e.Heads != digest{}}
}

func (e *entry) change(id commit.ID) Change {
	if !e.isLive() {
		return Change{ID: id, Gone: true}
	}
	editor := crdt.Blame{Commit: e.Commit, Author: e.Device, Person: e.Person, Wall: e.Wall}
	if e.Commit == (commit.ID{}) {
		editor.Unknown = crdt.Compacted
	}
	return Change{ID: id, Name: e.Name, Type: e.Type, Version: e.Version, Locked: int(e.Locked), Editor: editor}
}

func (e *entry) encode() []byte {
	b := binary.BigEndian.AppendUint64(nil, e.Number)
	if !e.isLive() {
		return b
	}
	b = slices.Concat(b, e.Heads[:], e.Edits[:])
	for _, n := range []uint64{e.End, e.Wall, e.Locked} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	b = slices.Concat(b, e.Commit[:], e.Device[:], e.Person[:])
	for _, text := range []string{e.Name, e.Type} {
		b = append(append(b, byte(len(text))), text...)
	}
	for _, id := range e.Version {
		b = append(b, id[:]...)
	}
	return b
}

// decodeEntry reads the bytes that are missing as zeros.
func decodeEntry(b []byte) (e entry) {
	take := func(size int) []byte {
		part := make([]byte, size)
		b = b[copy(part, b):]
		return part
	}
	number := func() uint64 { return binary.BigEndian.Uint64(take(8)) }
	text := func() string { return string(take(int(take(1)[0]))) }

	e.Number = number()
	e.Heads, e.Edits = digest(take(len(digest{}))), digest(take(len(digest{})))
	e.End, e.Wall, e.Locked = number(), number(), number()
	e.Commit = commit.ID(take(len(e.Commit)))
	e.Device = commit.Author(take(len(e.Device)))
	e.Person = commit.Person(take(len(e.Person)))
	e.Name, e.Type = text(), text()
	for len(b) > 0 {
		e.Version = append(e.Version, commit.ID(take(len(commit.ID{}))))
	}
	return e
}

func entryName(page commit.ID) string { return entriesName + "/" + page.String() }

func (f *Feed) entryOf(ctx context.Context, page commit.ID) (entry, error) {
	value, err := f.set.Store.Derived(ctx, f.index.ID(), entryName(page))
	return decodeEntry(value), err
}
