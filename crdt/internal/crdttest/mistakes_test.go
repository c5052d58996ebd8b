package crdttest_test

import (
	"flag"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/broken"
)

var long = flag.Uint64("converge.long", 0, "how many seeds of each kind of schedule, on all processors and with cached signatures")

const (
	view  = "crdt/internal/authority/view.go"
	check = "crdt/internal/authority/check.go"
	keys  = "crdt/internal/rules/version2/keys.go"
)

func mistake(name, doc, file, anchor, with string) broken.Bug {
	return broken.Bug{Name: name, Doc: doc, Test: "TestPrivateSchedules", Edits: []broken.Edit{{File: file, Anchor: anchor, With: with}}}
}

// privateMistakes are mistakes in authority and rotation.
func privateMistakes() []broken.Bug {
	const fresh = "p.amendmentsIn([]int{k.commit}).Covers(p.now().Effective())"
	claim := mistake("claim-unchecked", "a removed member can declare a newer epoch again", keys, "k.control.Claim == key.Claim(p.history.Doc, k.author)", "key != seal.Key{}")
	claim.Test = "TestEpochDeclaredAgainDoesNotLeak" // random schedules are unlikely to take its six steps
	return []broken.Bug{
		mistake("equals-revoke", "a member can remove an equal", view, "max(g.Role+1, commit.Manage)", "max(g.Role, commit.Manage)"),
		mistake("seen-grants-only", "a revocation spares concurrent grants", view, "!entries[g.in].past.Has(r)", "r != g.in && entries[r].past.Has(g.in)"),
		mistake("void-grants-count", "a removed manager's unseen invitations stay", view, "g.Role == role && v.valid(g, i)", "g.Role == role"),
		mistake("cut-ignored", "a removal ends the invitations that it keeps", view, "return !entries[r].cut.Has(i)", "return r >= 0"),
		mistake("writers-invite", "a writer can invite another person", view, "if own.Card.Person == g.Card.Person {", "if own.Role == commit.Write {"),
		mistake("links-unchecked", "an amendment can hide its ancestors", check, "!slices.Equal(a.After, v.roster.Latest(v.set))", "false"),
		mistake("cards-unchecked", "a manager can replace the X25519 key in a card", "crdt/commit/control.go", "g.Card.Verify(); err != nil", "g.Card.Verify(); err != nil && c.Gen == 1"),
		mistake("holders", "an epoch is used while all its known holders are members", keys, fresh,
			"!slices.ContainsFunc(p.keyCommits, func(o keyCommit) bool { return slices.ContainsFunc(o.control.Wraps, func(w commit.Wrap) bool { return w.Epoch == k.control.Epoch && p.Role(w.To) == commit.None }) })"),
		mistake("no-rotation", "an epoch outlasts a removal", keys, fresh, "p != nil"),
		mistake("trust-old-wraps", "the wraps of a removed writer count as delivered", keys, "if p.Role(k.author) >= commit.Write {", "if true {"),
		mistake("keepers-read", "keepers get keys", keys, "if !m.Keeper {", "if true {"),
		mistake("locked-grant", "a member writes before the grant that allows it", keys, "p.Locked() == 0 || p.roleAt(p.replica.Author, p.Tips()) >= commit.Write", "p != nil"),
		mistake("wrap-unchecked", "a wrap may hold another key than it names", "crdt/internal/seal/seal.go", "k.Epoch() == w.Epoch", "true"),
		claim,
	}
}

// Each mistake is found by schedules that pass without it.
func TestPrivateBroken(t *testing.T) {
	testbed.Long(t)
	for i, bug := range privateMistakes() {
		t.Run(bug.Name, func(t *testing.T) {
			bug.Edits = append(bug.Edits, broken.CachedSignatures()...)
			files := filesOf(t, bug)
			if i >= 1 && !*all {
				return // only its anchor is checked
			}
			out, err := run(t, files, bug.Test, "-converge.private", "20000")
			_, found, ok := strings.Cut(out, ": seed ")
			if err == nil || !ok {
				t.Fatalf("%s: not found: %v\n%s", bug.Doc, err, out)
			}
			t.Log("seed " + found[:strings.IndexByte(found, '\n')])
		})
	}
}

// TestLong plays many schedules with cached signatures. The source of keys is global, so each processor
// gets a process of its own.
func TestLong(t *testing.T) {
	if *long == 0 {
		t.Skip("set -converge.long")
	}
	files := filesOf(t, broken.Bug{Name: "cached-signatures", Edits: broken.CachedSignatures()})
	processes := uint64(runtime.GOMAXPROCS(0))

	for _, kind := range []struct{ test, countFlag string }{
		{"TestPrivateSchedules", "-converge.private"},
		{"TestSchedules", "-converge.schedules"},
		{"TestIntentSchedules", "-converge.intent"},
	} {
		var wg sync.WaitGroup
		for i := range processes {
			wg.Go(func() {
				from, to := *long*i/processes, *long*(i+1)/processes
				out, err := run(t, files, kind.test, "-v", "-cpu", "1", "-converge.first", fmt.Sprint(*first+from), kind.countFlag, fmt.Sprint(to-from))
				t.Log(out)
				if err != nil {
					t.Errorf("%s: %v", kind.test, err)
				}
			})
		}
		wg.Wait()
	}
}
