package labels_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/fsio/derived"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/access/internal/labels"
	"github.com/p2pnode/p2pnode/node/internal/store/refcount"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// repo outlives the Labels that are opened on it.
type repo struct {
	t     *testing.T
	state ds.Batching
	store blockstore.Store
	roots []refcount.Root
	err   error // of listing the roots

	indexes *derived.DB // of the last open
	counts  *refcount.Index
}

func (r *repo) Watched(context.Context) ([]refcount.Root, error)      { return r.roots, r.err }
func (r *repo) Lookup(context.Context, string) (refcount.Root, error) { return r.roots[0], r.err }
func (r *repo) Unwatched(context.Context) ([]refcount.Root, error)    { return nil, nil }

func newRepo(t *testing.T) *repo {
	return &repo{t: t, state: ds.NewMapDatastore(), store: blockstore.NewMem()}
}

func (r *repo) open() *labels.Labels {
	r.indexes = new(derived.DB)
	r.counts = refcount.New(refcount.Options{DB: r.indexes, Roots: r, Blocks: r.store, Life: new(lifetime.Lifetime)})
	l, err := labels.Open(r.t.Context(), labels.Options{State: r.state, Store: r.store, Changed: func(context.Context, []cid.Cid) {},
		Indexes: r.indexes, Counts: r.counts})
	must.Succeed(r.t, err)
	return l
}

func (r *repo) leaf(data string) block.Block {
	b, err := block.New([]byte(data), block.Prefix{Codec: cid.Raw})
	must.Succeed(r.t, err)
	return b
}

func ticket(n byte) labels.Label { return labels.Scope{0: 0x80, 1: n}.Label() }

func isPrivate(ctx context.Context, l *labels.Labels, c cid.Cid) bool {
	status := l.SettledStatus(ctx, c)
	return status.Origin != labels.Unlabelled && !status.Public
}

// Every release has written these bytes.
func TestLabelsOnDisk(t *testing.T) {
	for stored, origin := range map[string]labels.Origin{
		"00000000000000000000000000000000": labels.Added,
		"01000000000000000000000000000000": labels.Withheld,
		"02000000000000000000000000000000": labels.Archived,
		"03000000000000000000000000000000": labels.Doubted,
		"626c6f620102030405060708090a0b0c": labels.Attachment,
		"0102030405060708090a0b0c0d0e0f10": labels.Ticket,
		"ffffffffffffffffffffffffffffffff": labels.Unlabelled,
	} {
		ctx, written := t.Context(), newRepo(t)
		c, encoded := written.leaf("a").Cid(), must.Get(hex.DecodeString(stored))
		l := written.open()
		l.Claim(ctx, labels.Scope(encoded).Label(), c)
		must.Succeed(t, l.Save(ctx))

		pages := must.Get(must.Get(written.state.Query(ctx, query.Query{Prefix: "/private"})).Rest())
		if len(pages) != 1 || !bytes.Equal(pages[0].Value, append(encoded, c.Hash()...)) {
			t.Errorf("%s: wrote %v", stored, pages)
		}
		if got := written.open().Status(c).Origin; got != origin {
			t.Errorf("%s: read origin %d, want %d", stored, got, origin)
		}
	}
}

type fullState struct{ ds.Batching }

func (fullState) Put(context.Context, ds.Key, []byte) error { return errors.New("disk is full") }

func TestLabelIsSavedBeforeItsBlock(t *testing.T) {
	ctx, r := t.Context(), newRepo(t)
	b, l := r.leaf("a"), r.open()
	l.Claim(ctx, ticket(1), b.Cid())
	must.Succeed(r.t, l.Guard(r.store).Put(ctx, b))
	if got := r.open().Status(b.Cid()); got != (labels.Status{Label: ticket(1)}) {
		t.Errorf("after a crash: %+v", got)
	}

	r.state = fullState{r.state}
	b, l = r.leaf("b"), r.open()
	l.Claim(ctx, ticket(1), b.Cid())
	if err := l.Guard(r.store).Put(ctx, b); err == nil {
		t.Error("a block was stored without its label")
	}
	must.Succeed(r.t, l.Guard(r.store).Put(ctx, r.leaf("public")))
}

func TestClaimTakesOnlyMissingBlocks(t *testing.T) {
	ctx, r := t.Context(), newRepo(t)
	l, first, second := r.open(), ticket(1), ticket(2)
	cached, received, missing, own := r.leaf("cached"), r.leaf("received"), r.leaf("missing"), r.leaf("own")
	l.Claim(ctx, first, received.Cid(), missing.Cid())
	must.Succeed(r.t, l.Hide(ctx, []cid.Cid{own.Cid()}))
	must.Succeed(r.t, r.store.Put(ctx, cached, received))
	l.Claim(ctx, second, cached.Cid(), received.Cid(), missing.Cid(), own.Cid())
	must.Succeed(r.t, l.Save(ctx))
	l = r.open()
	for c, want := range map[cid.Cid]labels.Label{received.Cid(): first, missing.Cid(): second, own.Cid(): {Origin: labels.Added}} {
		if got := l.Status(c); got != (labels.Status{Label: want}) {
			t.Errorf("%s: got %+v, want %+v", c, got, want)
		}
	}
	if isPrivate(ctx, l, cached.Cid()) {
		t.Error("a link has made a cached block private")
	}
}

func TestUnreadableRootsExposeNothing(t *testing.T) {
	ctx, r := t.Context(), newRepo(t)
	b, l := r.leaf("a"), r.open()
	must.Succeed(r.t, r.store.Put(ctx, b))
	r.roots = []refcount.Root{{ID: "pin", Cid: b.Cid(), Class: refcount.Whole | refcount.Public}}
	must.Succeed(r.t, l.Protect(ctx, b.Cid()))
	if isPrivate(ctx, l, b.Cid()) {
		t.Error("a pinned block is private")
	}
	r.err = retain.ErrDamaged
	r.counts.Changed("pin")
	l.RootChanged(ctx, b.Cid(), refcount.Public)
	if !isPrivate(ctx, l, b.Cid()) {
		t.Error("a block is public although its pin may be gone")
	}
	r.err = nil
	if isPrivate(ctx, l, b.Cid()) {
		t.Error("a pinned block stays private")
	}
}

func TestALostIndexExposesNothing(t *testing.T) {
	ctx, r := t.Context(), newRepo(t)
	l, private, public := r.open(), r.leaf("private").Cid(), r.leaf("public").Cid()
	must.Succeed(r.t, l.Hide(ctx, []cid.Cid{private}))
	r.indexes.Table("labels").Drop()
	if l.Empty() || !isPrivate(ctx, l, private) || isPrivate(ctx, l, public) {
		t.Error("a rebuild has changed the labels")
	}
	must.Succeed(r.t, r.state.Put(ctx, ds.NewKey("/private/0000000000000000"), []byte("torn")))
	r.indexes.Table("labels").Drop()
	if !isPrivate(ctx, l, private) || l.Empty() {
		t.Error("a block is public while its label cannot be read")
	}
}

func allGone(_ context.Context, deleted []cid.Cid) []cid.Cid { return deleted }

func TestPrune(t *testing.T) {
	ctx, r := t.Context(), newRepo(t)
	l, download := r.open(), ticket(1)
	kept, deleted, arrived, expected := r.leaf("kept"), r.leaf("deleted"), r.leaf("arrived"), r.leaf("expected")
	l.Claim(ctx, download, arrived.Cid(), expected.Cid())
	must.Succeed(r.t, l.Hide(ctx, []cid.Cid{kept.Cid(), deleted.Cid()}))
	must.Succeed(r.t, r.store.Put(ctx, kept, arrived))
	prune := func(when string, final, resumable bool, want map[cid.Cid]bool) {
		t.Helper()
		o := labels.PruneOptions{
			Gone:      func(context.Context, []cid.Cid) []cid.Cid { return nil },
			Resumable: func(s labels.Scope) (cid.Cid, bool) { return cid.Undef, resumable && s == download.Scope },
		}
		if final {
			o.Gone = allGone
		}
		_, err := l.Prune(ctx, o)
		must.Succeed(r.t, err)
		want[kept.Cid()], want[arrived.Cid()] = true, true
		for c, private := range want {
			if got := isPrivate(ctx, r.open(), c); got != private {
				t.Errorf("%s: %s is private: %t", when, c, got)
			}
		}
	}
	prune("not compacted", false, false, map[cid.Cid]bool{deleted.Cid(): true, expected.Cid(): true})
	release := l.Use(labels.Label{Origin: labels.Added})
	prune("during an add", true, true, map[cid.Cid]bool{deleted.Cid(): true, expected.Cid(): true})
	release()
	prune("ticket lives", true, true, map[cid.Cid]bool{deleted.Cid(): false, expected.Cid(): true})
	prune("ticket is over", true, false, map[cid.Cid]bool{expected.Cid(): false})
}

func TestOverlappingFetchesKeepOnlyTheLabelsThatTheyNeed(t *testing.T) {
	ctx, r := t.Context(), newRepo(t)
	l, followed := r.open(), ticket(2)
	stored, newest, old, late, again := r.leaf("stored"), r.leaf("newest"), r.leaf("old"), r.leaf("late"), r.leaf("again")
	o := labels.PruneOptions{Gone: allGone, Resumable: func(labels.Scope) (cid.Cid, bool) { return newest.Cid(), true }}

	endFirst := l.Use(followed)
	l.Claim(ctx, followed, stored.Cid(), newest.Cid(), old.Cid(), late.Cid(), again.Cid())
	must.Succeed(r.t, r.store.Put(ctx, stored))
	done, err := l.Prune(ctx, o)
	if err != nil || !done.Waiting || !isPrivate(ctx, l, old.Cid()) {
		t.Fatalf("during the first fetch: %+v, %v", done, err)
	}

	must.Succeed(r.t, r.store.Put(ctx, late))
	defer l.Use(followed)()
	l.Claim(ctx, followed, again.Cid())
	endFirst()
	_, err = l.Prune(ctx, o)
	must.Succeed(r.t, err)
	reopened := r.open()
	for _, b := range []block.Block{stored, newest, old, late, again} {
		if got := isPrivate(ctx, reopened, b.Cid()); got == (b.Cid() == old.Cid()) {
			t.Errorf("%q is private: %t", b.RawData(), got)
		}
	}
}

// FuzzPage opens labels from arbitrary bytes, which gives labels or an error.
func FuzzPage(f *testing.F) {
	f.Add(append(make([]byte, 16), 0x12, 2, 'a', 'b'))
	f.Fuzz(func(t *testing.T, page []byte) {
		r := newRepo(t)
		must.Succeed(r.t, r.state.Put(t.Context(), ds.NewKey("/private/0000000000000001"), page))
		l, err := labels.Open(t.Context(), labels.Options{State: r.state, Store: r.store})
		if (l == nil) == (err == nil) {
			t.Errorf("got %v, %v", l, err)
		}
	})
}

func TestPublicCopyBeyondTheLimitIsRefused(t *testing.T) {
	const limit = 1 << 16
	r := newRepo(t)
	l := r.open()
	for i := range limit + 1 {
		c := r.leaf(fmt.Sprint(i)).Cid()
		l.Claim(t.Context(), ticket(1), c)
		if err := l.AddPublicCopy(t.Context(), c); (err == nil) != (i < limit) {
			t.Fatalf("copy %d: %v", i, err)
		}
	}
	if !l.Status(r.leaf("0").Cid()).Copy || l.Status(r.leaf(fmt.Sprint(limit)).Cid()).Copy {
		t.Error("the refused copy has replaced the first")
	}
}
