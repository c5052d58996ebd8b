// Package contacts remembers how sync with each member and keeper has gone: when the device last answered, which
// versions it had then, and what has failed since. One bounded [Book] serves all private documents.
//
// The book only explains, and no decision of sync reads it. So it is written late, and a crash loses its last minutes.
//
// Invariant: an old record understates what a device has, and never overstates it.
package contacts

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	// prefix holds each Record as JSON, under its device's key in hex.
	prefix = "/crdt/contacts"
	// recordsMax is the number of devices on record. Any further one counts as never met.
	recordsMax = 8192
	// savePause is the least time between two writes while the replica runs, so that an idle device lets its disk rest.
	savePause = 10 * time.Minute
)

// Record is what is known about one device. Its slice and pointers are replaced, and never changed.
type Record struct {
	Met  time.Time `json:"met,omitzero"` // when it last answered
	Had  Versions  `json:"had,omitzero"`
	Lost *Failure  `json:"lost,omitempty"` // why it has not answered since Met
	// Stuck is why a document does not sync, although the device answers.
	Stuck *Failure `json:"stuck,omitempty"`
}

// Versions describe the outcome of a comparison.
type Versions struct {
	// Change is the number of this device's last change before it. The other device had all versions up to that one.
	Change uint64 `json:"change"`
	// Except holds the keys of the documents that differed, sorted.
	Except []uint64 `json:"except,omitempty"`
}

// Book is safe for concurrent use.
type Book struct {
	store    ds.Batching
	isMember func(commit.Author) bool
	log      *slog.Logger

	mu      sync.Mutex // guards the following; no other lock is taken under it
	records map[commit.Author]Record
	unsaved map[commit.Author]bool
	saved   time.Time
}

// Open reads the book. It records only the devices for which isMember holds, and skips a record that it cannot read.
func Open(ctx context.Context, store ds.Batching, isMember func(commit.Author) bool, log *slog.Logger) (*Book, error) {
	b := &Book{store: store, isMember: isMember, log: log, records: make(map[commit.Author]Record), unsaved: make(map[commit.Author]bool)}
	for e, err := range ds.QueryIter(ctx, store, query.Query{Prefix: prefix}) {
		if err != nil {
			return nil, fmt.Errorf("read contacts with members: %w", err)
		}
		var r Record
		device, err := hex.DecodeString(ds.RawKey(e.Key).BaseNamespace())
		if err == nil && len(device) == len(commit.Author{}) && json.Unmarshal(e.Value, &r) == nil {
			b.records[commit.Author(device)] = r
		}
	}
	return b, nil
}

// Get returns a device's record, which is zero if it has none.
func (b *Book) Get(device commit.Author) Record {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.records[device]
}

// All returns all records.
func (b *Book) All() map[commit.Author]Record {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.records)
}

// LastChange returns the highest number of a change on record. Later changes must get higher ones, also if a crash has lost
// the others. A nil Book has none.
func (b *Book) LastChange() (n uint64) {
	if b == nil {
		return 0
	}
	for _, r := range b.All() {
		n = max(n, r.Had.Change)
	}
	return n
}

// change calls f with the record of a member, and with the book locked.
func (b *Book) change(device commit.Author, f func(*Record)) {
	if !b.isMember(device) {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	r, ok := b.records[device]
	if !ok && len(b.records) >= recordsMax {
		return
	}
	f(&r)
	b.records[device], b.unsaved[device] = r, true
}

// Met notes that a device has answered.
func (b *Book) Met(device commit.Author) { b.change(device, (*Record).meet) }

func (r *Record) meet() { r.Met, r.Lost = time.Now(), nil }

// Compared notes the outcome of a comparison. It ends the failure of a pull whose document differs no more.
func (b *Book) Compared(device commit.Author, v Versions, differs func(commit.ID) bool) {
	b.change(device, func(r *Record) {
		r.meet()
		if v.Change >= r.Had.Change { // comparisons may overtake each other
			r.Had = v
		}
		if r.Stuck != nil && r.Stuck.Cause == Failed && !differs(r.Stuck.Doc) {
			r.Stuck = nil
		}
	})
}

// Prune drops the records of former members, and the failures of documents that are gone.
func (b *Book) Prune(hasDoc func(commit.ID) bool) {
	for device, r := range b.All() {
		if r.Stuck != nil && !hasDoc(r.Stuck.Doc) {
			b.Unstick(device, r.Stuck.Doc)
		}
		if !b.isMember(device) {
			b.mu.Lock()
			delete(b.records, device)
			b.unsaved[device] = true
			b.mu.Unlock()
		}
	}
}

// SaveIfDue is Save, unless that has written within savePause.
func (b *Book) SaveIfDue(ctx context.Context) {
	b.mu.Lock()
	due := time.Since(b.saved) >= savePause
	b.mu.Unlock()
	if due {
		b.Save(ctx)
	}
}

// Save writes the records that have changed. After a failure, the next call tries again. Calls must not overlap.
func (b *Book) Save(ctx context.Context) {
	b.mu.Lock()
	unsaved, records := b.unsaved, maps.Clone(b.records)
	b.unsaved = make(map[commit.Author]bool)
	b.mu.Unlock()
	if len(unsaved) == 0 {
		return
	}

	err := b.write(ctx, unsaved, records)
	if err != nil {
		b.log.Debug("save contacts with members", "err", err)
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.saved = time.Now()
	if err != nil {
		maps.Copy(b.unsaved, unsaved)
	}
}

func (b *Book) write(ctx context.Context, devices map[commit.Author]bool, records map[commit.Author]Record) error {
	batch, err := b.store.Batch(ctx)
	if err != nil {
		return err
	}
	for device := range devices {
		key := ds.RawKey(prefix + "/" + hex.EncodeToString(device[:]))
		if r, ok := records[device]; ok {
			value, unencoded := json.Marshal(r)
			err = cmp.Or(unencoded, batch.Put(ctx, key, value))
		} else {
			err = batch.Delete(ctx, key)
		}
		if err != nil {
			return err
		}
	}
	return batch.Commit(ctx)
}
