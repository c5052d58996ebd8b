package workspace

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
)

// Seen is the part of a document's history that its deleter had. A device's commits follow each other, so one generation
// for each device describes it. Heads would not do, since a device that lacks them cannot tell what they include.
//
//	entry   8 bytes of a device's key, and the generation of its last commit in 4 bytes, big-endian
//
// The entry of the zero key holds for all devices: it covers the history before the horizon. An empty Seen covers nothing.
type Seen []byte

const (
	seenKeySize   = 8
	seenEntrySize = seenKeySize + 4
)

// SeenOf describes the commits of a document that this device can read.
func SeenOf(core *crdt.Doc) Seen {
	locked := make(map[commit.ID]bool)
	for _, id := range lockedIn(core) {
		locked[id] = true
	}
	last := make(map[string]uint64)
	var first uint64 = math.MaxUint64
	for id, gen := range core.Gens() {
		first = min(first, gen)
		if author, _ := core.AuthorOf(id); !locked[id] {
			key := string(author[:seenKeySize])
			last[key] = max(last[key], gen)
		}
	}
	if len(last) > 0 {
		last[string(make([]byte, seenKeySize))] = first - 1
	}

	seen := Seen{}
	for _, key := range slices.Sorted(maps.Keys(last)) {
		seen = binary.BigEndian.AppendUint32(append(seen, key...), uint32(min(last[key], math.MaxUint32)))
	}
	return seen
}

// generation returns the generation up to which a device's commits are covered. Any writer may have made the bytes.
func (s Seen) generation(device commit.Author) (gen uint64) {
	for ; len(s) >= seenEntrySize; s = s[seenEntrySize:] {
		if key := [seenKeySize]byte(s); key == [seenKeySize]byte{} || key == [seenKeySize]byte(device[:]) {
			gen = max(gen, uint64(binary.BigEndian.Uint32(s[seenKeySize:])))
		}
	}
	return gen
}

// LacksEditOf reports whether a document has an edit by a device that s does not cover.
func (s Seen) LacksEditOf(core *crdt.Doc, device commit.Author) bool {
	covered := s.generation(device)
	for id, gen := range core.Gens() {
		if author, _ := core.AuthorOf(id); author != device || gen <= covered {
			continue
		}
		if edits, err := inspect.Edits(core, id); edits || err != nil {
			return true
		}
	}
	return false
}

// SetSeen enters what this device has of a document that it deletes or purges. The entry outlasts a restore, since a
// concurrent purge wins over that.
func SetSeen(tx *crdt.Tx, doc commit.ID, s Seen) { tx.Map(keySeen).Set(doc.String(), []byte(s)) }

// SeenIn returns an index's entry for a document. Releases up to 0.6.0 make none.
func SeenIn(index *crdt.Doc, doc commit.ID) (s Seen, ok bool) {
	entry, _ := index.Get(keySeen, doc.String())
	data, ok := entry.([]byte)
	return data, ok
}
