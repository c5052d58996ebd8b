package workspace

import (
	"slices"

	"github.com/ipfs/go-cid"
	"golang.org/x/text/unicode/norm"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// An index's content has these keys. Every writer can set them, so no role depends on them, and a value of another type
// counts as absent.
//
//	docs/ID/name      the document's name, if it has one
//	kept/ID/DEVICE    the device's last commit in the document, as its remover had it
//	kept/ID/COMMIT    the generation of that commit; release 0.5.0 enters none
const (
	keyDocs = "docs"
	keyName = "name"
	keyKept = "kept"
)

// Keys returns the keys of an index that only this package may edit.
func Keys() []string { return []string{keyDocs, keyKept} }

// Listing is the content of an index at one moment. It never changes.
type Listing struct {
	Names map[commit.ID]string // of all listed documents
	last  map[string]any       // the map under keyKept
}

// ListingOf reads the content of an index.
func ListingOf(index *crdt.Doc) *Listing {
	docs, _ := index.Get(keyDocs)
	kept, _ := index.Get(keyKept)
	l := &Listing{Names: make(map[commit.ID]string), last: mapOf(kept)}
	for key, entry := range mapOf(docs) {
		if id, ok := parseID(key); ok {
			l.Names[id], _ = mapOf(entry)[keyName].(string)
		}
	}
	return l
}

func mapOf(v any) map[string]any {
	m, _ := v.(map[string]any)
	return m
}

// parseID accepts only the spelling that Unlist removes.
func parseID(text string) (commit.ID, bool) {
	c, err := cid.Decode(text)
	if err != nil {
		return commit.ID{}, false
	}
	id, ok := commit.IDOf(c)
	return id, ok && id != commit.ID{} && id.String() == text
}

// Has reports whether a document is listed.
func (l *Listing) Has(doc commit.ID) bool {
	_, ok := l.Names[doc]
	return ok
}

// Named returns the documents with a name in any Unicode normalisation, sorted. Members that were apart may have given
// it to several.
func (l *Listing) Named(name string) (ids []commit.ID) {
	name = norm.NFC.String(name)
	for id, n := range l.Names {
		if norm.NFC.String(n) == name && name != "" {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, commit.ID.Compare)
	return ids
}

func (l *Listing) kept(doc commit.ID, device commit.Author) (commit.ID, bool) {
	text, _ := mapOf(l.last[doc.String()])[device.String()].(string)
	return parseID(text)
}

// precedesHorizon reports whether a kept commit is known to be older than all that follow the document's horizon.
func (l *Listing) precedesHorizon(core *crdt.Doc, id commit.ID) bool {
	kept, known := mapOf(l.last[core.ID().String()])[id.String()].(int64)
	for _, gen := range core.Gens() {
		if int64(gen) <= kept {
			return false
		}
	}
	return known
}

// List enters a document in an index. The name "" leaves its name as it is.
func List(tx *crdt.Tx, doc commit.ID, name string) {
	entry := tx.Map(keyDocs).Map(doc.String())
	if name == "" {
		entry.Make()
	} else {
		entry.Set(keyName, name)
	}
}

// Unlist removes a document's entry from an index.
func Unlist(tx *crdt.Tx, doc commit.ID) { tx.Map(keyDocs).Remove(doc.String()) }

// Work is a device's last commit in a document.
type Work struct {
	doc, last commit.ID
	gen       uint64 // of last
	device    commit.Author
}

// WorkOf returns the work in a document that the removal or demotion of some devices is to keep.
func WorkOf(core *crdt.Doc, leaving roster.List) (list []Work) {
	last := make(map[commit.Author]Work)
	locked := make(map[commit.ID]bool)
	for _, id := range lockedIn(core) {
		locked[id] = true
	}
	for id, gen := range core.Gens() {
		if author, _ := core.AuthorOf(id); leaving.Has(author) && !locked[id] {
			last[author] = Work{core.ID(), id, gen, author}
		}
	}
	for _, m := range leaving {
		if w, ok := last[m.Card.Device]; ok {
			list = append(list, w)
		}
	}
	return list
}

// LocksWork reports whether WorkOf leaves out a commit, because it waits for a key.
func LocksWork(core *crdt.Doc, leaving roster.List) bool {
	return slices.ContainsFunc(lockedIn(core), func(id commit.ID) bool {
		author, _ := core.AuthorOf(id)
		return leaving.Has(author)
	})
}

// Keep enters work in an index, in place of the earlier entries about these devices, whose commits may be compacted.
func (l *Listing) Keep(tx *crdt.Tx, leaving roster.List, work []Work) {
	for doc, devices := range l.last {
		for _, m := range leaving {
			device := m.Card.Device.String()
			last, _ := mapOf(devices)[device].(string)
			if _, ok := parseID(last); ok {
				tx.Map(keyKept).Map(doc).Remove(last)
				tx.Map(keyKept).Map(doc).Remove(device)
			}
		}
	}
	for _, w := range work {
		entry := tx.Map(keyKept).Map(w.doc.String())
		entry.Set(w.device.String(), w.last.String())
		entry.Set(w.last.String(), int64(w.gen))
	}
}
