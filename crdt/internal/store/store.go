// Package store keeps documents in a datastore, each as a log of its commits, parents first. It knows the keys and
// their encodings; it neither applies commits nor talks to peers. Read store.go first, then tip.go and log.go.
//
//	/crdt/docs/<doc>                      name
//	/crdt/private/<doc>                   empty: the document has version 2
//	/crdt/tips/<doc>                      Tip
//	/crdt/log/<doc>/<page>/<entry>        commit; empty if a horizon excluded it
//	/crdt/marks/<doc>/<number>            an earlier Tip, see Marks
//	/crdt/checkpoints/<doc>/<commit>      its signature as a head
//	/crdt/cloned/<doc>/key                empty: see SetCloned
//	/crdt/commits/<commit>                doc (32 bytes), number in its log (8, big-endian)
//	/crdt/tickets/<doc>/<hash>            Offer
//	/crdt/tickets/<doc>/held              Held
//	/crdt/bases/<doc>/<first>/<part>      part of the base that precedes entry first
//	/crdt/cuts/<doc>                      number (varint) of the first entry still to be swept
//	/crdt/forgotten/<doc>                 empty: the document is being purged
//	/crdt/snapshots/<doc>                 header of the snapshot, see snapshotVersion
//	/crdt/snapshots/<doc>/<count>/<part>  part of the snapshot of count commits
//	/crdt/rescues/<doc>/<slot>[/<part>]   Rescue
//	/crdt/attachments/<doc>/<root>        empty: the base or a commit lists this attachment
//
// \t/crdt/attachmentsums/<doc>            checksum of those roots
// \t/crdt/dropped/<doc>                   commits that compaction removed: see crdt/replica/internal/dropped
//
// confirmation.go, derived.go, link.go, peers.go, horizon.go, trash.go and workspace.go describe their own keys, and so does
// crdt/replica/internal/contacts.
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
	"sync/atomic"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	docsPrefix        = "/crdt/docs"
	tipsPrefix        = "/crdt/tips"
	logPrefix         = "/crdt/log"
	privatePrefix     = "/crdt/private"
	earlierTipsPrefix = "/crdt/marks"
	commitsPrefix     = "/crdt/commits"
	snapshotsPrefix   = "/crdt/snapshots"
	basesPrefix       = "/crdt/bases"
	cutsPrefix        = "/crdt/cuts"
	forgottenPrefix   = "/crdt/forgotten"
	ticketsPrefix     = "/crdt/tickets"
)

// Limits on a batch: a datastore whose batches are transactions refuses large ones.
const (
	batchSizeMax = 256 << 10 // bytes, unless a single commit is larger
	deletesMax   = 64        // entries
)

// ErrDamaged means that stored data is missing or corrupt.
var ErrDamaged = errors.New("document is damaged on disk")

// Store is the documents in a datastore. It is safe for concurrent use, but each log must have
// one writer at a time.
type Store struct {
	ds     ds.Batching
	logger *slog.Logger
	watch  atomic.Pointer[func(AttachmentChange)]
}

// New returns a Store over d, whose batches must be atomic, and durable once committed.
func New(d ds.Batching, logger *slog.Logger) *Store { return &Store{ds: d, logger: logger} }

// Private returns the documents of version 2.
func (s *Store) Private(ctx context.Context) (map[commit.ID]bool, error) {
	private := make(map[commit.ID]bool)
	if err := s.list(ctx, query.Query{Prefix: privatePrefix}, func(doc commit.ID, _ []byte) { private[doc] = true }); err != nil {
		return nil, fmt.Errorf("list private documents: %w", err)
	}
	return private, nil
}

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
			s.logger.Error("skipping invalid document key in the store", "key", e.Key)
			continue
		}
		yield(doc, e.Value)
	}
	return nil
}

// History is the whole content of a log.
type History struct {
	Private  bool          // the document has version 2
	Arriving bool          // the commits have yet to be fetched: see Store.Arriving
	Base     *crdt.Base    // nil unless the history was compacted
	Blocks   []block.Block // parents first
	Heads    []crdt.Head
	Excluded int // how many of the blocks a later horizon excludes
}

// Create adds a document under a name, with its history so far, which may be empty. A large history takes several
// batches. Until the last, the document counts as Forgotten, so that Purge removes the remains of a failure.
func (s *Store) Create(ctx context.Context, doc commit.ID, name string, h History) error {
	unfinished := key(forgottenPrefix, doc.String())
	if h.Base != nil || SizeOf(h.Blocks) > batchSizeMax {
		if err := s.ds.Put(ctx, unfinished, nil); err != nil {
			return err
		}
	}
	b, t, err := s.putHistory(ctx, doc, 0, h)
	if err != nil {
		return err
	}
	if t.End > 0 {
		err = b.Put(ctx, key(tipsPrefix, doc.String()), t.encode())
	}
	if h.Arriving {
		err = errors.Join(err, b.Put(ctx, key(arrivingPrefix, doc.String()), nil))
	}
	if h.Private {
		err = errors.Join(err, b.Put(ctx, key(privatePrefix, doc.String()), nil))
	}
	if err := errors.Join(err, b.Put(ctx, key(docsPrefix, doc.String()), []byte(name)), b.Delete(ctx, unfinished)); err != nil {
		return err
	}
	if err := b.Commit(ctx); err != nil {
		return err
	}
	s.notify(h.change(doc))
	return nil
}

// putHistory writes a history from entry first on. It returns the last batch still open, with the
// tip that would make the history visible.
func (s *Store) putHistory(ctx context.Context, doc commit.ID, first uint64, h History) (b ds.Batch, t Tip, err error) {
	t = Tip{First: first, End: first, Excluded: uint64(h.Excluded), Heads: h.Heads}
	if h.Base != nil {
		if t.BaseParts, err = s.putBase(ctx, doc, first, h.Base); err != nil {
			return nil, t, err
		}
	}
	if b, err = s.ds.Batch(ctx); err != nil {
		return nil, t, err
	}
	if b, t, err = s.putEntries(ctx, b, doc, t, h.Blocks); err != nil {
		return nil, t, err
	}
	b, err = s.putRoots(ctx, b, doc, h.change(doc).Roots)
	return b, t, err
}

func key(prefix string, parts ...string) ds.Key {
	for _, p := range parts {
		prefix += "/" + p
	}
	return ds.RawKey(prefix)
}
