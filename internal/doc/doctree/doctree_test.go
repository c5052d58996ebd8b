package doctree

import (
	"context"
	"crypto/ed25519"
	"errors"
	"reflect"
	"sync/atomic"
	"syscall"
	"testing"

	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// disk is a datastore that can be full.
type disk struct {
	ds.Batching
	full atomic.Bool
}

func (d *disk) Batch(ctx context.Context) (ds.Batch, error) {
	if d.full.Load() {
		return nil, syscall.ENOSPC
	}
	return d.Batching.Batch(ctx)
}

func open(t *testing.T, o replica.Options) *Doc {
	t.Helper()
	o.Key = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	r, err := replica.Open(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	doc, err := r.CreatePrivate(t.Context(), "", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()})
	if err != nil {
		t.Fatal(err)
	}
	d, err := Open(t.Context(), doc, r.Author())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	return d
}

func prepend(ctx context.Context, d *Doc, base, s string) (string, error) {
	return d.Edit(ctx, Edit{Base: base, Func: func(root *docvalue.Node) (*docvalue.Node, error) {
		return docvalue.Patch(root, []docvalue.Op{{Action: docvalue.Splice, Path: []string{"t"}, Text: s}}, 0)
	}})
}

// expect checks the text in the tree and in the document.
func expect(t *testing.T, d *Doc, want string) {
	t.Helper()
	view, err := d.doc.View(t.Context())
	if got := d.latest().Root.Plain(); err != nil || !reflect.DeepEqual(got, view) || view["t"] != want {
		t.Fatalf("the tree has %v and the document %v, %v; want %q", got, view, err, want)
	}
}

func TestAnUnwrittenEditIsNeverShown(t *testing.T) {
	store := &disk{Batching: dssync.MutexWrap(ds.NewMapDatastore())}
	ctx, d := t.Context(), open(t, replica.Options{Store: store})
	v, err := prepend(ctx, d, "", "a")
	if err != nil {
		t.Fatal(err)
	}
	store.full.Store(true)
	if _, err := prepend(ctx, d, v, "lost"); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("an edit on a full disk: %v", err)
	}
	expect(t, d, "a")
	store.full.Store(false)
	if _, err := prepend(ctx, d, v, "b"); err != nil {
		t.Fatal(err)
	}
	expect(t, d, "ba")
	for c, err := range d.Changes(ctx, v) {
		if err != nil || len(c.Ops) != 1 || c.Ops[0].Text != "b" {
			t.Errorf("the next change is %+v, %v", c.Ops, err)
		}
		break
	}
}

func TestTreesOutlastEvictionAndRebuilds(t *testing.T) {
	ctx, d := t.Context(), open(t, replica.Options{Store: dssync.MutexWrap(ds.NewMapDatastore()), MemorySizeMax: 1})
	want := ""
	for i := range 40 {
		s := string(rune('A' + i))
		if _, err := prepend(ctx, d, d.latest().Version, s); err != nil {
			t.Fatal(err)
		}
		if want = s + want; i%4 == 0 {
			if err := d.doc.Rebuild(ctx); err != nil {
				t.Fatal(err)
			}
		}
		expect(t, d, want)
	}
}

func TestVersionsInMemoryAreBounded(t *testing.T) {
	ctx, d := t.Context(), open(t, replica.Options{Store: dssync.MutexWrap(ds.NewMapDatastore())})
	var first string
	for i := range 200 {
		v, err := d.Edit(ctx, Edit{Func: func(root *docvalue.Node) (*docvalue.Node, error) {
			return root.With("b", docvalue.NewScalar(append(make([]byte, 150<<10), byte(i)))), nil
		}})
		if err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			first = v
		}
	}
	if n := len(d.states); n*150<<10 > statesSizeMax+300<<10 {
		t.Errorf("%d versions of 150 KiB are in memory", n)
	}
	s, err := d.At(ctx, first)
	if b, _ := s.Root.Get("b").Scalar().([]byte); err != nil || len(b) == 0 || b[len(b)-1] != 0 {
		t.Errorf("the first version is not computed again: %v", err)
	}
}
