package keeper

import (
	"context"
	"crypto/ed25519"
	"errors"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// stub is a document of which only the identity is used.
type stub struct{ Copy }

func (stub) ID() commit.ID { return commit.ID{1} }

func openServer(t *testing.T, p keep.Policy) *Server {
	t.Helper()
	o := Options{Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), Records: ds.NewMapDatastore()}
	k, err := OpenServer(t.Context(), o, p, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func TestQuotaLimitsOnlyKeptDocuments(t *testing.T) {
	const quota = 1 << 20
	owner, d := commit.Author{2}, stub{}
	k := openServer(t, keep.Policy{Owners: []commit.Author{owner}, SizeMax: quota})
	charge := func(size uint64) error { return k.Charge(d.ID(), roster.Peer(owner), size) }
	if err := errors.Join(charge(2*quota), k.ledger.Open(t.Context(), d.ID(), owner, 1), charge(quota/2)); err != nil {
		t.Fatal(err)
	}
	err := charge(quota / 2)
	if _, refused := k.Refusals(); !errors.Is(err, ErrQuota) || refused != 1 {
		t.Errorf("beyond the quota: %v, and %d refusals", err, refused)
	}
}

type noAttachments struct{ Attachments }

func (noAttachments) Holds(context.Context, cid.Cid) bool { return false }

func TestEndedFetchFreesOneSlot(t *testing.T) {
	k, owner, d := openServer(t, keep.Policy{}), commit.Author{2}, stub{}
	k.o.Attachments = noAttachments{}
	for i := range FetchesMax + 2 {
		k.backlogOf(d).add(commit.ID{byte(i)}.Cid())
	}
	claimAll := func() (roots []cid.Cid) {
		for {
			root, ok := k.claimFetch(d, owner, true)
			if !ok {
				return roots
			}
			roots = append(roots, root)
		}
	}

	first := claimAll()
	if more := claimAll(); len(first) != FetchesMax || len(more) != 0 {
		t.Fatalf("%d fetches, and then %d", len(first), len(more))
	}
	k.endFetch(t.Context(), d, owner, first[0], nil)
	if next := claimAll(); len(next) != 1 || slices.Contains(first, next[0]) {
		t.Errorf("got %v, want one new attachment", next)
	}
}
