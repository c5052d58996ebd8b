package keep_test

import (
	"bytes"
	"crypto/ed25519"
	"reflect"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/keep"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func author(n byte) commit.Author {
	return commit.AuthorOf(ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize)))
}

func root(n byte) cid.Cid { return commit.ID{n}.Cid() }

func TestQuotasCountCommitsAndAttachmentsAcrossRestarts(t *testing.T) {
	ctx, store := t.Context(), ds.NewMapDatastore()
	policy := keep.Policy{Owners: []commit.Author{author(1), author(2)}, SizeMax: 1500e3, OwnerSizeMax: 1000e3}
	l, err := keep.OpenLedger(ctx, store, policy)
	must.Succeed(t, err)
	ann, bob := commit.ID{1}, commit.ID{2}
	must.Succeed(t, l.Open(ctx, ann, author(1), 2))
	must.Succeed(t, l.Open(ctx, bob, author(2), 2))
	reserve := func(doc commit.ID, n byte, size int64, want keep.Status) {
		t.Helper()
		if got, err := l.Reserve(ctx, doc, root(n), size, false); err != nil || got != want {
			t.Fatalf("attachment %d of %d bytes: status %d, %v; want %d", n, size, got, err, want)
		}
	}
	reserve(ann, 1, 900e3, keep.OK)
	reserve(ann, 1, 900e3, keep.OK) // charged once
	reserve(ann, 2, 90e3, keep.OwnerQuota)
	reserve(bob, 3, 700e3, keep.TotalQuota)
	reserve(bob, 4, -1, keep.Failed)
	reserve(bob, 4, 1<<62, keep.Failed)
	if s := l.Charge(ann, author(1), 90e3); s != keep.OK {
		t.Errorf("commits may use the reserve that attachments leave, but got status %d", s)
	}
	if l.Charge(ann, author(1), 50e3) != keep.OwnerQuota || l.Charge(ann, author(1), 0) != keep.OwnerQuota {
		t.Error("a pull is worthwhile although its commits have just been refused")
	}
	if s := l.Charge(ann, author(3), 0); s != keep.OK {
		t.Errorf("one member's refusal blocks another: status %d", s)
	}

	l, err = keep.OpenLedger(ctx, store, policy)
	must.Succeed(t, err)
	reserve(ann, 2, 100e3, keep.OwnerQuota)
	want := []keep.Lack{{Root: root(2), Status: keep.OwnerQuota}, {Root: root(5), Status: keep.Pending}}
	if got := l.Lacks(ann, []cid.Cid{root(1), root(2), root(5)}, map[cid.Cid]bool{root(1): true}); !reflect.DeepEqual(got, want) {
		t.Errorf("lacks %v, want %v", got, want)
	}
	must.Succeed(t, l.Release(ctx, ann, []cid.Cid{root(2)}))
	reserve(ann, 2, 900e3, keep.OK)
	must.Succeed(t, l.Close(ctx, ann, true))
	reserve(bob, 3, 700e3, keep.OK)

	l, err = keep.OpenLedger(ctx, store, policy)
	must.Succeed(t, err)
	if list := l.Accounts(); len(list) != 1 || list[0].Attachments != 700e3+keep.EntrySize || !l.Dropped(ann) {
		t.Errorf("accounts %+v, dropped %v", list, l.Dropped(ann))
	}
}

func TestNoticesFollowTheKeepers(t *testing.T) {
	ctx, store, doc, now := t.Context(), ds.NewMapDatastore(), commit.ID{1}, time.Unix(1e9, 0).UTC()
	n, err := keep.OpenNotices(ctx, store)
	must.Succeed(t, err)
	expect := func(want keep.Kind, keepers ...commit.Author) keep.Notice {
		t.Helper()
		must.Succeed(t, n.Set(ctx, doc, now, func() []commit.Author { return keepers }))
		n, err = keep.OpenNotices(ctx, store)
		must.Succeed(t, err)
		due := append(n.Due(), keep.Notice{})
		if due[0].Kind != want {
			t.Fatalf("due: %+v, want kind %d", due, want)
		}
		return due[0]
	}
	offer := expect(keep.Offer, author(1))
	dismissal := expect(keep.Dismiss)
	must.Succeed(t, n.Done(ctx, offer)) // too late to count
	expect(keep.Dismiss)
	if dismissal.Expired(now.Add(time.Hour)) || !dismissal.Expired(now.AddDate(0, 2, 0)) {
		t.Error("a dismissal must last for a while, and not for ever")
	}
	must.Succeed(t, n.Done(ctx, expect(keep.Offer, author(1))))
	expect(0, author(1))
	must.Succeed(t, n.Repeat(ctx, doc, author(1)))
	expect(keep.Offer, author(1))
	must.Succeed(t, n.Done(ctx, expect(keep.Dismiss)))
	expect(0)
}

// FuzzMessages checks that no bytes crash a decoder, and that what it accepts survives encoding.
func FuzzMessages(f *testing.F) {
	var request, reply bytes.Buffer
	_ = keep.NewConn(&request).WriteRequest(keep.Request{Kind: keep.Await, Doc: commit.ID{1}, Heads: []commit.ID{{2}}})
	_ = keep.NewConn(&reply).WriteReply(keep.Reply{Card: "card", Lacks: []keep.Lack{{Root: root(1), Status: keep.Pending}}})
	for _, seed := range [][]byte{request.Bytes(), reply.Bytes(), {0}, {1, 0}, {0xff, 0xff, 0xff, 0xff, 0x0f}} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		input := func() *keep.Conn { return keep.NewConn(bytes.NewBuffer(data)) }
		c := keep.NewConn(new(bytes.Buffer))
		if q, err := input().ReadRequest(); err == nil {
			must.Succeed(t, c.WriteRequest(q))
			if again, err := c.ReadRequest(); err != nil || !reflect.DeepEqual(q, again) {
				t.Errorf("%+v became %+v, %v", q, again, err)
			}
		}
		if p, err := input().ReadReply(); err == nil {
			must.Succeed(t, c.WriteReply(p))
			if again, err := c.ReadReply(); err != nil || !reflect.DeepEqual(p, again) {
				t.Errorf("%+v became %+v, %v", p, again, err)
			}
		}
		if list, err := input().ReadAmendments(4); err == nil {
			if _, err := keep.Prove(commit.ID{1}, list); err == nil {
				t.Error("random bytes prove a membership")
			}
		}
	})
}
