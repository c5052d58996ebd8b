package access

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node/internal/store/pin"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// A scene is a store with one block, and the peers and tickets that concern it.
type scene struct {
	*Blocks
	t        *testing.T
	block    block.Block
	pins     *pin.Set
	ticketed bool // the block is the root of a ticket
}

func (s *scene) ProvenRoot(cid.Cid) bool               { return s.ticketed }
func (s *scene) LegacyDAGs(context.Context) []*dag.Set { return nil }

// Proof claims each proof that a peer's name has, whatever the label.
func (s *scene) Proof(p peer.ID, _ cid.Cid, _ Label) (proof Proof) {
	if strings.Contains(string(p), "share") {
		proof |= OfShare
	}
	if strings.Contains(string(p), "origin") {
		proof |= OfOrigin
	}
	return proof
}

func newScene(t *testing.T, label Label) *scene {
	ctx, state, store := t.Context(), dssync.MutexWrap(ds.NewMapDatastore()), blockstore.NewMem()
	s := &scene{t: t, block: must.Get(block.New([]byte("salary"), block.Prefix{Codec: cid.Raw})), pins: must.Get(pin.Open(ctx, state, false))}
	collector := retain.New(retain.Options{Store: store, State: state})
	copyBlock := func(dst []byte, c cid.Cid) ([]byte, bool) {
		b, err := store.Get(ctx, c)
		return append(dst, b.RawData()...), err == nil
	}
	s.Blocks = must.Get(Open(ctx, Options{State: state, Collector: collector, Known: store, Copy: copyBlock, Changed: func(context.Context, []cid.Cid) {}}))
	s.Consult(s)
	collector.Add(s.pins)
	collector.Watch(s.RootChanged)

	s.Claim(ctx, label, s.block.Cid())
	t.Cleanup(s.Use(Label{Origin: Added})) // or a public copy would remove a label that nothing needs
	must.Succeed(t, s.Guard(s.store).Put(ctx, s.block))
	return s
}

// seenBy lists the readers that get the block, through the stores that they are given.
func (s *scene) seenBy() string {
	ctx, c := s.t.Context(), s.block.Cid()
	var seen []string
	for _, r := range []struct {
		name   string
		reader Reader
	}{{"owner", Owner}, {"visitor", Visitor}, {"pin", PublicPin}, {"announcement", Announcement}} {
		view := s.For(r.reader)
		_, getErr := view.Get(ctx, c)
		_, sizeErr := view.Size(ctx, c)
		_, copied := view.Copy(ctx, nil, c)
		if ways := []bool{getErr == nil, sizeErr == nil, copied, !view.Hides(ctx, c)}; len(slices.Compact(ways)) > 1 {
			s.t.Errorf("%s: Get, Size, Copy and Hides disagree", r.name)
		}
		if getErr == nil {
			seen = append(seen, r.name)
		}
	}
	if !s.Secret(c) {
		seen = append(seen, "request")
	}

	isOutsider := func(p peer.ID) bool { return strings.HasPrefix(string(p), "outsider") }
	served := s.Served(Peers{Outsider: isOutsider, Provers: []Prover{s}, Denies: func(cid.Cid) bool { return false }})
	for _, p := range []peer.ID{"peer", "peer+share", "peer+origin", "outsider", "outsider+share", "outsider+origin"} {
		if served.MayServe(p, c) {
			seen = append(seen, string(p))
		}
	}
	return strings.Join(seen, " ")
}

func TestEveryOriginAgainstEveryReader(t *testing.T) {
	const (
		stored  = "stored"
		written = "written by a client"
		copied  = "with a public copy"
		pinned  = "pinned"
		root    = "root of a ticket"
	)
	prepare := map[string]func(*scene){
		stored: func(*scene) {},
		written: func(s *scene) {
			lease := s.store.Lease()
			defer s.store.Release(lease)
			must.Succeed(s.t, s.store.PutLeased(s.t.Context(), lease, []block.Block{s.block}))
			s.store.Grace(lease)
		},
		copied: func(s *scene) { must.Succeed(s.t, s.AddPublicCopy(s.t.Context(), s.block.Cid())) },
		pinned: func(s *scene) { must.Succeed(s.t, s.pins.Put(s.t.Context(), s.block.Cid(), "")) },
		root:   func(s *scene) { s.ticketed = true },
	}

	withoutScope := map[string]string{
		stored:  "owner peer+share outsider+share",
		root:    "owner peer+share outsider+share",
		written: "owner visitor pin peer+share outsider+share",
		copied:  "owner visitor pin peer peer+share peer+origin outsider+share",
		pinned:  "owner visitor pin announcement request peer peer+share peer+origin outsider+share",
	}
	withScope := map[string]string{
		stored:  "owner peer+share peer+origin outsider+share outsider+origin",
		root:    "owner peer+share peer+origin outsider+share outsider+origin",
		written: "owner visitor pin peer+share peer+origin outsider+share outsider+origin",
		copied:  "owner visitor pin peer peer+share peer+origin outsider+share outsider+origin",
		pinned:  "owner visitor pin announcement request peer peer+share peer+origin outsider+share outsider+origin",
	}
	const everyone = "owner visitor pin announcement request peer peer+share peer+origin outsider+share"
	table := map[Label]map[string]string{
		{Origin: Added}:    withoutScope,
		{Origin: Archived}: withoutScope,
		{Origin: Doubted}:  withoutScope,

		Scope{0x80}.Label():                withScope,
		AttachmentScope(cid.Undef).Label(): withScope,

		{Origin: Withheld}: {
			stored:  "owner request peer+share outsider+share",
			root:    "owner peer+share outsider+share",
			written: "owner visitor pin request peer+share outsider+share",
			copied:  "owner visitor pin request peer peer+share peer+origin outsider+share",
			pinned:  everyone,
		},
		{Origin: Unlabelled}: {
			stored: everyone, written: everyone, copied: everyone, pinned: everyone,
			root: "owner visitor pin announcement peer peer+share peer+origin outsider+share",
		},
	}

	listed := make(map[Origin]bool)
	for label, wants := range table {
		listed[label.Origin] = true
		for state, want := range wants {
			s := newScene(t, label)
			prepare[state](s)
			if got := s.seenBy(); got != want {
				t.Errorf("origin %d, %s:\nseen by %s\n   want %s", label.Origin, state, got, want)
			}
		}
	}
	if len(listed) != int(Unlabelled)+1 {
		t.Errorf("the table lacks an origin: it has %v", listed)
	}
}

// A visitor's read of it would tell peers the CID, and would get the block from the ticket's issuer.
func TestMissingRootOfATicketIsHidden(t *testing.T) {
	s := newScene(t, Label{Origin: Unlabelled})
	missing := must.Get(block.New([]byte("film"), block.Prefix{Codec: cid.Raw})).Cid()
	for _, ticketed := range []bool{false, true} {
		s.ticketed = ticketed
		if got := s.For(Visitor).Hides(t.Context(), missing); got != ticketed {
			t.Errorf("with a ticket: %t, hidden: %t", ticketed, got)
		}
	}
}
