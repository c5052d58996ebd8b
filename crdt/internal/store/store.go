// Package store keeps documents in a datastore, each as a log of its commits, parents first.
// It knows the keys and their encodings; it neither applies commits nor talks to peers.
//
//	/crdt/docs/<doc>                      name
//	/crdt/tips/<doc>                      Tip
//	/crdt/log/<doc>/<page>/<entry>        commit; empty if a horizon excluded it
//	/crdt/marks/<doc>/<number>            an earlier Tip, see Marks
//	/crdt/commits/<commit>                doc (32 bytes), number in its log (8, big-endian)
//	/crdt/tickets/<doc>/<hash>            Offer
//	/crdt/tickets/<doc>/held              Held
//	/crdt/bases/<doc>/<first>/<part>      part of the base that precedes entry first
//	/crdt/cuts/<doc>                      number (varint) of the first entry still to be swept
//	/crdt/forgotten/<doc>                 empty: the document is being purged
//	/crdt/snapshots/<doc>                 header of the snapshot, see snapshotVersion
//	/crdt/snapshots/<doc>/<count>/<part>  part of the snapshot of count commits
//
// Documents and commits are named by CID; hashes and numbers are in hex. The low eight bits of a
// commit's number are its entry, the others its page.
//
// Invariant: a write may take several batches, but only the last one, which holds the tip or the
// snapshot's header, makes it visible. Entries that a crash leaves beyond the tip are ignored and
// later overwritten, so a log never needs repair.
package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	docsPrefix      = "/crdt/docs"
	tipsPrefix      = "/crdt/tips"
	logPrefix       = "/crdt/log"
	marksPrefix     = "/crdt/marks"
	commitsPrefix   = "/crdt/commits"
	snapshotsPrefix = "/crdt/snapshots"
	basesPrefix     = "/crdt/bases"
	cutsPrefix      = "/crdt/cuts"
	forgottenPrefix = "/crdt/forgotten"
	ticketsPrefix   = "/crdt/tickets"
)

// Limits on a batch: a datastore whose batches are transactions refuses large ones.
const (
	batchSizeMax = 256 << 10 // bytes, unless a single commit is larger
	deletesMax   = 64        // entries
)

// ErrDamaged means that the datastore does not hold what was written to it.
var ErrDamaged = errors.New("document is damaged on disk")

// Store is the documents in a datastore. It is safe for concurrent use, but each log must have
// one writer at a time.
type Store struct {
	ds     ds.Batching
	logger *slog.Logger
}

// New returns a Store over d, whose batches must be atomic, and durable once committed.
func New(d ds.Batching, logger *slog.Logger) *Store { return &Store{d, logger} }

// Names returns the name of every document.
func (s *Store) Names(ctx context.Context) (map[commit.ID]string, error) {
	names := make(map[commit.ID]string)
	err := s.list(ctx, query.Query{Prefix: docsPrefix}, func(doc commit.ID, name []byte) { names[doc] = string(name) })
	if err != nil {
		return nil, fmt.Errorf("list documents: %w", err)
	}
	return names, nil
}

// list yields the entries of a query whose keys end in a document's ID. Other keys are logged and
// skipped, so that one bad key does not lock away every document.
func (s *Store) list(ctx context.Context, q query.Query, yield func(doc commit.ID, value []byte)) error {
	for e, err := range ds.QueryIter(ctx, s.ds, q) {
		if err != nil {
			return err
		}
		c, err := cid.Decode(ds.RawKey(e.Key).BaseNamespace())
		doc, ok := commit.IDOf(c)
		if err != nil || !ok {
			s.logger.Error("what is no document is passed over in the store", "key", e.Key)
			continue
		}
		yield(doc, e.Value)
	}
	return nil
}

// Create adds a document under a name, with its first commits if there are any.
func (s *Store) Create(ctx context.Context, doc commit.ID, name string, blocks []block.Block, heads []crdt.Head) error {
	b, err := s.ds.Batch(ctx)
	if err != nil {
		return err
	}
	if err := b.Put(ctx, key(docsPrefix, doc.String()), []byte(name)); err != nil {
		return err
	}
	if len(blocks) == 0 {
		return b.Commit(ctx)
	}
	_, err = s.appendTo(ctx, b, doc, Tip{}, blocks, heads, nil)
	return err
}

func key(prefix string, parts ...string) ds.Key {
	for _, p := range parts {
		prefix += "/" + p
	}
	return ds.RawKey(prefix)
}
