package replica_test

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
)

func (l *lab) offlineReplica(store ds.Batching) *replica.Replica {
	l.t.Helper()
	r, err := replica.Open(l.ctx, replica.Options{Key: keyOf(1), Store: store})
	if err != nil {
		l.t.Fatal(err)
	}
	return r
}

func (l *lab) copyStore(from ds.Batching) ds.Batching {
	to := memory()
	for e, err := range ds.QueryIter(l.ctx, from, query.Query{}) {
		if err == nil {
			err = to.Put(l.ctx, ds.RawKey(e.Key), e.Value)
		}
		if err != nil {
			l.t.Fatal(err)
		}
	}
	return to
}

// The history that replaces a compacted log holds that log's commits too. A crash at any write must not lose them.
func TestCrashWhileHistoryIsRestored(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, old, cat := l.person(1, replica.Options{}), l.person(1, replica.Options{}), l.person(3, replica.Options{})
		a := ann.found(grantTo(3, commit.Write))
		fork, c := old.copyOf(a), cat.copyOf(a)
		edit(l.t, fork, set("fork", 1))
		old.stop()
		fillPrivate(l.t, a)
		l.compactLater(a)
		cat.copyOf(a)
		ann.copyOf(c)
		l.compactAll(a)
		cat.copyOf(l.reopen(old, 1).open(a.ID().String()))
		for i := range 4 { // several batches
			edit(l.t, c, set(fmt.Sprint("large", i), strings.Repeat("x", 150_000)))
		}
		var archive bytes.Buffer
		if err := c.Export(l.ctx, &archive); err != nil {
			l.t.Fatal(err)
		}
		ann.stop()
		for writes, done := 0, false; !done; writes++ {
			store := l.copyStore(ann.store)
			r := l.offlineReplica(&mortal{store, writes})
			_, err := r.Import(l.ctx, bytes.NewReader(archive.Bytes()), "")
			done = err == nil
			r.Close()
			l.checkAfterCrash(store, a.ID(), done)
		}
	})
}

func (l *lab) checkAfterCrash(store ds.Batching, id commit.ID, imported bool) {
	r := l.offlineReplica(store)
	defer r.Close()
	d, err := r.Open(l.ctx, id.String())
	if err != nil {
		l.t.Fatal(err)
	}
	if v := view(l.t, d); v["k19"] == nil || imported && v["fork"] == nil {
		l.t.Fatalf("imported: %v; the document has %d keys", imported, len(v))
	}
	for i := range 40 { // over the entries that the crash has left
		edit(l.t, d, set("later", i))
	}
	if err := d.Export(l.ctx, io.Discard); err != nil {
		l.t.Fatal(err)
	}
}

func TestCompactionReleasesUnusedAttachments(t *testing.T) {
	inLab(t, func(l *lab) {
		var roots []cid.Cid
		a := l.person(1, replica.Options{}).found(grantTo(2, commit.Read))
		for _, content := range []string{"replaced", "kept"} {
			b, err := block.New([]byte(content), block.Prefix{Codec: cid.Raw})
			if err != nil {
				l.t.Fatal(err)
			}
			roots = append(roots, b.Cid())
			edit(l.t, a, set("file", commit.Blob{Root: b.Cid()}))
		}
		fillPrivate(l.t, a)
		l.compactLater(a)
		if got, err := a.Attachments(l.ctx); len(got) != 2 {
			l.t.Errorf("during the wait: %v, %v", got, err)
		}
		l.compactAll(a)
		for _, d := range []*replica.Doc{a, l.person(2, replica.Options{}).copyOf(a)} {
			if got, err := d.Attachments(l.ctx); len(got) != 1 || got[0] != roots[1] || view(l.t, d)["file"] != (commit.Blob{Root: roots[1]}) {
				l.t.Errorf("after compaction: %v, %v", got, err)
			}
		}
	})
}
