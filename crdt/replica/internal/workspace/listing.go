package workspace

import (
	"maps"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	"golang.org/x/text/unicode/norm"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// An index's content has these keys. Every writer can set them, so no role depends on them, and a value of another type
// counts as absent.
//
//	docs/ID/name         the document's name, if it has one
//	docs/ID/merged       the document into which it was merged
//	kept/ID/DEVICE       the last commit in the document of a device that leaves
//	kept/ID/COMMIT       the generation of that commit; release 0.5.0 enters none
//	$p2pnode.trash/ID    the document's Deletion
//	$p2pnode.seen/ID     what its deleter had of it: see Seen
//	$p2pnode.title       the workspace's title
//
// Release 0.5.0 lets an app use any other key, so the later ones have a prefix that no app has chosen.
const (
	keyDocs   = "docs"
	keyName   = "name"
	keyMerged = "merged"
	keyKept   = "kept"
	keyTrash  = "$p2pnode.trash"
	keySeen   = "$p2pnode.seen"
	keyTitle  = "$p2pnode.title"
)

// Keys returns the keys of an index that only this package may edit.
func Keys() []string { return []string{keyDocs, keyKept, keyTrash, keySeen, keyTitle} }

// Listing is the content of an index, which [Listing.Update] keeps up to date. It is safe for concurrent use.
type Listing struct {
	mu    sync.Mutex             // guards the following; no other lock is taken under it
	names map[commit.ID]string   // of all listed documents
	named map[string][]commit.ID // by the name in NFC
	last  map[string]any         // the map under keyKept; replaced, never modified
	trash map[commit.ID]Deletion
	pages map[commit.ID]commit.ID   // of the merged twins
	twins map[commit.ID][]commit.ID // the reverse
}

// ListingOf reads the content of an index.
func ListingOf(index *crdt.Doc) *Listing {
	l := new(Listing)
	l.Update(index, Touched{All: true})
	return l
}

// Touched is the part of an index that some commits may have changed.
type Touched struct {
	Docs  []commit.ID // entries of the list
	Trash []commit.ID // entries of the trash
	Kept  bool
	All   bool
}

// Add adds what a commit of the index touches.
func (t *Touched) Add(index *crdt.Doc, b block.Block) {
	ops, err := opsOf(index, b)
	if err != nil {
		t.All = true // reading all of it is always right
		return
	}
	for op := range ops.All() {
		switch path := pathOf(ops, op); {
		case len(path) == 0:
		case path[0] == keyKept:
			t.Kept = true
		case path[0] != keyDocs && path[0] != keyTrash:
		case len(path) == 1:
			t.All = t.All || op.Code != commit.OpMake
		case path[0] == keyDocs:
			t.Docs = appendID(t.Docs, path[1])
		default:
			t.Trash = appendID(t.Trash, path[1])
		}
	}
}

// appendID appends the ID that a key spells, if it is one.
func appendID(ids []commit.ID, key string) []commit.ID {
	if id, ok := parseID(key); ok {
		return append(ids, id)
	}
	return ids
}

func opsOf(index *crdt.Doc, b block.Block) (*commit.Ops, error) {
	c, _, err := commit.Decode(b)
	if err != nil {
		return nil, err
	}
	return index.Ops(c)
}

// pathOf returns the keys from the root to the object of an operation.
func pathOf(ops *commit.Ops, op commit.Op) (path []string) {
	for i := op.Object; i >= 0; i = ops.Objects[i].Parent {
		path = append(path, ops.Objects[i].Key)
	}
	slices.Reverse(path)
	return path
}

// Update reads a part of the index again, so that one entry costs the same in a list of any length.
func (l *Listing) Update(index *crdt.Doc, t Touched) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if t.All || t.Kept {
		kept, _ := index.Get(keyKept)
		l.last = mapOf(kept)
	}
	if t.All {
		l.enterAll(index)
		l.enterAllDeletions(index)
		return
	}

	for _, id := range t.Trash {
		entry, _ := index.Get(keyTrash, id.String())
		l.enterDeletion(id, entry)
	}
	for _, id := range t.Docs {
		l.remove(id)
		if entry, ok := index.Get(keyDocs, id.String()); ok {
			l.enter(id, entry)
		}
	}
}

func (l *Listing) enterAll(index *crdt.Doc) {
	l.names = make(map[commit.ID]string)
	l.named = make(map[string][]commit.ID)
	l.pages = make(map[commit.ID]commit.ID)
	l.twins = make(map[commit.ID][]commit.ID)
	docs, _ := index.Get(keyDocs)
	for key, entry := range mapOf(docs) {
		if id, ok := parseID(key); ok {
			l.enter(id, entry)
		}
	}
}

func (l *Listing) enter(id commit.ID, entry any) {
	name, _ := mapOf(entry)[keyName].(string)
	l.names[id] = name
	l.enterMerge(id, entry)
	if key := norm.NFC.String(name); key != "" {
		l.named[key] = append(l.named[key], id)
	}
}

func (l *Listing) remove(id commit.ID) {
	key := norm.NFC.String(l.names[id])
	delete(l.names, id)
	l.removeMerge(id)
	l.named[key] = slices.DeleteFunc(l.named[key], func(other commit.ID) bool { return other == id })
	if len(l.named[key]) == 0 {
		delete(l.named, key)
	}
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
	l.mu.Lock()
	defer l.mu.Unlock()
	_, ok := l.names[doc]
	return ok
}

// Named returns the documents with a name in any Unicode normalisation, sorted. Members that were apart may have given
// it to several.
func (l *Listing) Named(name string) []commit.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.SortedFunc(slices.Values(l.named[norm.NFC.String(name)]), commit.ID.Compare)
}

// Name returns a document's name, or "".
func (l *Listing) Name(doc commit.ID) string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.names[doc]
}

// IDs returns the listed documents, in no order.
func (l *Listing) IDs() []commit.ID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.AppendSeq(make([]commit.ID, 0, len(l.names)), maps.Keys(l.names))
}

func (l *Listing) allKept() map[string]any {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

func (l *Listing) kept(doc commit.ID, device commit.Author) (commit.ID, bool) {
	text, _ := mapOf(l.allKept()[doc.String()])[device.String()].(string)
	return parseID(text)
}

// precedesHorizon reports whether a kept commit is known to be older than all that follow the document's horizon.
func (l *Listing) precedesHorizon(core *crdt.Doc, id commit.ID) bool {
	kept, known := mapOf(l.allKept()[core.ID().String()])[id.String()].(int64)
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
}

// WorkOf returns the work of a device in a document: none, or its last commit that is not locked.
func WorkOf(core *crdt.Doc, device commit.Author) (list []Work) {
	locked := make(map[commit.ID]bool)
	for _, id := range lockedIn(core) {
		locked[id] = true
	}
	for id, gen := range core.Gens() {
		if author, _ := core.AuthorOf(id); author == device && !locked[id] {
			list = append(list[:0], Work{doc: core.ID(), last: id, gen: gen})
		}
	}
	return list
}

// Keep enters a device's work in an index, in place of the earlier entries about it, which a writer may have forged.
func (l *Listing) Keep(tx *crdt.Tx, device commit.Author, work []Work) {
	for doc, entries := range l.allKept() {
		last, _ := mapOf(entries)[device.String()].(string)
		if _, ok := parseID(last); ok {
			tx.Map(keyKept).Map(doc).Remove(last)
			tx.Map(keyKept).Map(doc).Remove(device.String())
		}
	}
	for _, w := range work {
		entry := tx.Map(keyKept).Map(w.doc.String())
		entry.Set(device.String(), w.last.String())
		entry.Set(w.last.String(), int64(w.gen))
	}
}
