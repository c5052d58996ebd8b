package replica_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// A logbook is a store that lists its reads, its queries and the changes in its batches, as "get KEY" and so on.
type logbook struct {
	erasing
	mu    sync.Mutex
	lines []string
}

func newLogbook() *logbook { return &logbook{erasing: erasing{Batching: memory()}} }

func (s *logbook) note(verb string, key any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lines = append(s.lines, fmt.Sprint(verb, " ", key))
}

// take returns the lines since its last call.
func (s *logbook) take() (lines []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	lines, s.lines = s.lines, nil
	return lines
}

func (s *logbook) Get(ctx context.Context, k ds.Key) ([]byte, error) {
	s.note("get", k)
	return s.Batching.Get(ctx, k)
}

func (s *logbook) Query(ctx context.Context, q query.Query) (query.Results, error) {
	s.note("query", q.Prefix)
	return s.Batching.Query(ctx, q)
}

func (s *logbook) Batch(ctx context.Context) (ds.Batch, error) {
	b, err := s.Batching.Batch(ctx)
	return loggedBatch{b, s}, err
}

type loggedBatch struct {
	ds.Batch
	book *logbook
}

func (b loggedBatch) Put(ctx context.Context, k ds.Key, v []byte) error {
	b.book.note("put", k)
	return b.Batch.Put(ctx, k, v)
}

func (b loggedBatch) Delete(ctx context.Context, k ds.Key) error {
	b.book.note("delete", k)
	return b.Batch.Delete(ctx, k)
}

// linesWith returns the lines that have a beginning and a further part.
func linesWith(lines []string, beginning, part string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		return !strings.HasPrefix(line, beginning) || !strings.Contains(line, part)
	})
}

func TestForgettingReadsEachPageOnceAndInOrder(t *testing.T) {
	inLab(t, func(l *lab) {
		store := newLogbook()
		ann := l.person(1, replica.Options{Store: store})
		ann.fillAcme(pagesInBulk)
		time.Sleep(10 * time.Second) // of virtual time

		store.take()
		must.Do(ann.acme().Forget(l.ctx))
		lines := store.take()
		if queries, deletes := len(linesWith(lines, "query", "")), len(linesWith(lines, "delete /crdt/log/", "")); queries > 2*pagesInBulk || deletes > 0 {
			t.Errorf("%d queries, and %d deletions of entries that the erasure covers", queries, deletes)
		}

		var pages []commit.ID
		for _, line := range linesWith(lines, "query /crdt/log/", "")[:pagesInBulk] {
			pages = append(pages, must.Get(replica.ParseID(strings.TrimPrefix(line, "query /crdt/log/"))))
		}
		if !slices.IsSortedFunc(pages, commit.ID.Compare) {
			t.Error("the pages are not purged in the order of their IDs")
		}
		for _, e := range storedEntries(t, store) {
			if strings.HasPrefix(e.Key, "/crdt/log/") || strings.HasPrefix(e.Key, "/crdt/commits/") {
				t.Fatalf("%s is left", e.Key)
			}
		}
	})
}

// The feed yields these pages in three batches. One of the first is forgotten while its rows are only in memory.
func TestFirstViewLoadsEachPageOnceAndWritesItsOrderOnce(t *testing.T) {
	const pages, rowsPerPage = 520, 5
	inLab(t, func(l *lab) {
		store := newLogbook()
		ann := l.person(1, replica.Options{Store: store})
		w := must.Get(ann.CreateWorkspace(l.ctx, "acme", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}))
		for i := range pages {
			must.Get(w.Create(l.ctx, fmt.Sprint(i)))
		}
		time.Sleep(3 * time.Minute) // of virtual time, in which the pages leave memory

		var seen []commit.ID
		store.take()
		view := must.Get(w.OpenView(replica.ViewOptions{Name: "all", Rows: func(page replica.PageChange, _ []crdt.Delta) (rows []replica.ViewRow, _ error) {
			seen = append(seen, page.ID)
			if len(seen) == 300 {
				must.Do(ann.Forget(l.ctx, seen[0].String()))
			}
			for i := range rowsPerPage {
				rows = append(rows, replica.ViewRow{Key: fmt.Appendf(nil, "%d %s.", i, page.Name)})
			}
			return rows, nil
		}}))
		defer view.Close()
		if total := must.Get(view.Read(l.ctx, allRows())).Total; total != (pages-1)*rowsPerPage {
			t.Errorf("%d rows", total)
		}

		lines := store.take()
		if n := len(linesWith(lines, "get /crdt/snapshots/", "")); n < pages || n > pages+10 {
			t.Errorf("%d loads", n)
		}
		if n := len(linesWith(lines, "get /crdt/derived/", "/rows/")); n > pages+10 {
			t.Errorf("%d reads of records", n)
		}
		chunks := linesWith(lines, "put /crdt/derived/", "/views/")
		if n := len(chunks); n > len(slices.Compact(slices.Sorted(slices.Values(chunks))))*3/2 {
			t.Errorf("%d writes for the order", n)
		}
	})
}
