package crdt_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// What is before the horizon is not to be had any more.
func TestBeforeHorizon(t *testing.T) {
	r := group(t, 1)
	first := r[0].blocks[r[0].ID()]
	old := r[0].edit(func(tx *crdt.Tx) { tx.Text("t").Insert(0, "old") })
	r[0].retire()
	if r[0].compact() != 2 {
		t.Fatal("not all was forgotten")
	}
	want(t, r[0], `{"t":"old"}`)
	if _, err := r[0].At(); !errors.Is(err, crdt.ErrBeforeHorizon) {
		t.Error("At nothing:", err)
	}
	if _, err := r[0].Diff(r[0].ID()); !errors.Is(err, crdt.ErrBeforeHorizon) {
		t.Error("Diff:", err)
	}
	for _, err := range r[0].Log(r[0].ID()) {
		if !errors.Is(err, crdt.ErrBeforeHorizon) {
			t.Error("Log:", err)
		}
	}
	if err := r[0].Undo(); !errors.Is(err, crdt.ErrBeforeHorizon) {
		t.Error("Undo:", err)
	}
	if past, err := r[0].At(old.ID); err != nil || past.View()["t"] != "old" {
		t.Error("At the horizon:", err)
	}
	n := 0
	for _, err := range r[0].Log() {
		if n++; err != nil {
			t.Error(err)
		}
	}
	if n != 1 || r[0].Len() != 1 {
		t.Errorf("%d commits in the log, %d here", n, r[0].Len())
	}
	report := r[0].receive([]block.Block{first})
	if len(report.Rejected) != 1 || !errors.Is(report.Rejected[0].Err, crdt.ErrBeforeHorizon) {
		t.Errorf("the first commit: %v", report.Rejected)
	}
}

// What a writer who was removed sends too late is no part of the document, nor what was built on it
// where the horizon was not known yet; and it is the same where all the history is.
func TestOutside(t *testing.T) {
	r := group(t, 4)
	r[0].edit(func(tx *crdt.Tx) { tx.Text("t").Insert(0, "base") })
	sync(t, r...)
	late := r[2].edit(func(tx *crdt.Tx) { tx.Text("t").Insert(0, "late") })
	r[0].edit(func(tx *crdt.Tx) { tx.Grant(author(3), commit.None) })
	r[1].pull(r[0])
	r[0].retire()
	r[1].pull(r[0])
	r[1].edit(func(tx *crdt.Tx) { tx.Text("t").Insert(4, " one") })
	r[3].pull(r[0])
	r[3].edit(func(tx *crdt.Tx) { tx.Set("k", 1) })
	r[0].pull(r[1])
	r[0].pull(r[3])
	r[0].edit(func(tx *crdt.Tx) { tx.Text("t").Insert(8, " two") })
	if _, ok := r[0].Horizon(); !ok {
		t.Fatal("no horizon")
	}
	// Bob has not seen the witness, and what is late comes to him.
	r[1].receive(r[2].order, late)
	lost := r[1].edit(func(tx *crdt.Tx) { tx.Text("t").Insert(0, "lost") })
	old := join(t, key(8), r[0].ID()) // who reads
	old.pull(r[1])
	report := r[1].pull(r[0])
	if len(report.Outside) != 2 || !slices.Contains(report.Outside, late.ID) || !slices.Contains(report.Outside, lost.ID) {
		t.Fatalf("outside: %v", report.Outside)
	}
	r[0].compact()
	for _, x := range []*replica{r[0], r[1]} {
		report := x.receive(r[2].order, late)
		report.Rejected = append(report.Rejected, x.pull(old).Rejected...)
		if len(report.Rejected) == 0 || len(report.Applied) > 0 {
			t.Fatalf("applied %d, rejected %v", len(report.Applied), report.Rejected)
		}
		for _, no := range report.Rejected {
			if !errors.Is(no.Err, crdt.ErrBeforeHorizon) {
				t.Error(no.Err)
			}
		}
		want(t, x, `{"k":1,"t":"base one two"}`)
	}
	old.pull(r[0])
	equal(t, r[0], r[1], old)
	if x := begun(t, 9, r[0]); x.Has(late.ID) {
		t.Error("it is there for who begins with the base")
	}
	equal(t, r[0], begun(t, 9, r[1]))
}

// A horizon with a wrong digest, or by somebody who was made a manager later, has no effect.
func TestHorizonIsVerified(t *testing.T) {
	r := group(t, 1)
	at := r[0].edit(func(tx *crdt.Tx) { tx.Set("k", 1); tx.Grant(author(2), commit.Manage) })
	horizon := func(by byte, digest commit.Digest) {
		t.Helper()
		signature := commit.SignBase(key(by), r[0].ID(), at.ID, digest)
		var w commit.Writer
		w.Add(commit.Op{Code: commit.OpHorizon, Object: -1, Data: slices.Concat(at.ID[:], digest[:], signature[:])})
		head := r[0].heads()[0]
		c, _, err := commit.Decode(r[0].blocks[head.ID])
		if err != nil {
			t.Fatal(err)
		}
		p := commit.Parent{ID: head.ID}
		if c.Author != author(by) {
			p.Signature = head.Signature
		}
		forged := commit.Commit{Gen: c.Gen + 1, Author: author(by), Parents: []commit.Parent{p}, Ops: w.Bytes()}
		b, head := forge(t, r[0].ID(), key(by), forged)
		if report := r[0].receive([]block.Block{b}, head); len(report.Applied) != 1 {
			t.Fatal(report.Rejected)
		}
	}
	horizon(1, commit.Digest{})
	r[0].edit(func(tx *crdt.Tx) { tx.Set("k", 2); tx.Grant(author(2), commit.Manage) })
	if _, ok := r[0].Horizon(); ok {
		t.Error("a horizon is in effect of which a manager has not committed")
	}
	horizon(2, commit.Digest{})
	if _, ok := r[0].Horizon(); ok || !slices.Equal(r[0].Wrong(), []commit.ID{at.ID}) || r[0].compact() > 0 {
		t.Errorf("a wrong horizon is in effect; wrong: %v", r[0].Wrong())
	}
	two := join(t, key(2), r[0].ID())
	two.pull(r[0])
	if _, _, err := two.Retire(two.key, 0); !errors.Is(err, crdt.ErrRole) {
		t.Error("a later manager names a horizon:", err)
	}
}

// Pending tells who has to commit, and Agree does, where that is of use.
func TestAgree(t *testing.T) {
	r := group(t, 3)
	agree := func(x *replica) bool {
		t.Helper()
		b, head, err := x.Agree(x.key, 0)
		if err != nil {
			t.Fatal(err)
		}
		if b.Size() == 0 {
			return false
		}
		x.keep(b)
		if !x.Has(head.ID) {
			t.Fatal("the commit is not here")
		}
		return true
	}
	if _, _, ok := r[0].Pending(); ok || agree(r[0]) {
		t.Error("a horizon is pending that nobody has named")
	}
	r[0].edit(func(tx *crdt.Tx) { tx.Set("k", 1) })
	head := r[0].retire()
	sync(t, r...)
	id, awaited, ok := r[0].Pending()
	if !ok || !r[0].Has(id) || id == head.ID || len(awaited) != 2 || !slices.Contains(awaited, author(2)) || !slices.Contains(awaited, author(3)) {
		t.Errorf("pending: %v %v %v", id, awaited, ok)
	}
	if agree(r[0]) {
		t.Error("who is not awaited agrees")
	}
	if !agree(r[1]) || agree(r[1]) || !agree(r[2]) {
		t.Error("who is awaited does not agree, or twice")
	}
	sync(t, r...)
	if _, awaited, ok := r[0].Pending(); !ok || len(awaited) > 0 {
		t.Errorf("all have agreed, and %v are awaited", awaited)
	}
	if !agree(r[0]) {
		t.Error("nobody brings it into effect")
	}
	sync(t, r...)
	for _, x := range r {
		if _, _, ok := x.Pending(); ok || agree(x) || x.compact() == 0 {
			t.Error("it is pending, and in effect")
		}
	}
	equal(t, r...)
}
