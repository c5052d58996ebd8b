//go:build campaign

package workspaces

import (
	"crypto/ed25519"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/cputime"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/testground/internal/bench/score"
)

var (
	docsFlag   = flag.Int("workspaces.docs", 0, "number of documents in TestScale (default: skip it)")
	onlineFlag = flag.Int("workspaces.online", memberCount, "how many members of TestScale run a daemon; at least 3")
)

const memberCount = 10

// The goals.
const (
	firstOpenMax = 2   // seconds
	removalMax   = 10  // seconds
	residentMax  = 150 // MB
)

// Ten daemons on two cores miss the goal of a removal. They are bound by the processor, so the record counts in its time
// for one signature check, and for each document.
const (
	removalRecord = 110
	removalNoise  = 0.3
)

// checkTime returns the seconds of CPU time that one signature check takes.
func checkTime() float64 {
	const checks = 5000
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	signature := ed25519.Sign(key, nil)

	before := cputime.Used()
	for range checks {
		ed25519.Verify(key.Public().(ed25519.PublicKey), nil, signature)
	}
	return (cputime.Used() - before).Seconds() / checks
}

// TestScale runs all daemons on one machine. All but the newcomer have created an equal share of the documents.
func TestScale(t *testing.T) {
	if *docsFlag == 0 {
		t.Skip("needs -workspaces.docs")
	}
	removalGoal := score.AtMost(removalMax).Recorded(removalRecord*float64(*docsFlag)*checkTime(), removalNoise)
	ctx, binary, began := t.Context(), program(t), time.Now()
	owner := start(t, binary)
	key := must.Get(owner.CreateWorkspace(ctx, "acme", "")).RecoveryKey
	members := []*member{owner}
	for range memberCount - *onlineFlag {
		absent := replica.NewRecoveryKey().Card() // any key will do
		must.Get(owner.InviteCard(ctx, "acme", absent.String(), control.InviteOptions{Role: "write"}))
	}
	for len(members) < *onlineFlag-1 {
		m := start(t, binary)
		m.join(owner.ticket(), "acme")
		members = append(members, m)
	}
	for i := range *docsFlag {
		members[i%len(members)].add(fmt.Sprint("doc", i))
	}
	last := fmt.Sprint("acme/doc", *docsFlag-1)
	awaitAll := func(what string) {
		for _, m := range members {
			m.awaitValue(last, "1")
			m.awaitComplete()
		}
		t.Logf("%s: %.1f s", what, time.Since(began).Seconds())
	}
	awaitAll("all members have all documents")

	newcomer, ticket := start(t, binary), owner.ticket()
	began = time.Now()
	newcomer.join(ticket, "acme")
	if got := newcomer.get(last); got != "1" {
		t.Errorf("the newcomer reads %q", got)
	}
	score.AtMost(firstOpenMax).Check(t, "a newcomer joins and reads a document, s", time.Since(began).Seconds())
	members = append(members, newcomer)
	awaitAll("all members have the newcomer in all documents")

	began = time.Now()
	spent := owner.cpuTime()
	if r := must.Get(owner.RevokeInWorkspace(ctx, "acme", members[1].card(), key, false)); !r.Complete {
		t.Errorf("the removal lacks %d documents", len(r.Pending))
	}
	removalGoal.Check(t, "the owner removes a member, s", time.Since(began).Seconds())
	t.Logf("its CPU time for that: %v", owner.cpuTime()-spent)
	members = slices.Delete(members, 1, 2)
	awaitAll("all members have the removal in all documents")

	largest := func() (size int) {
		for _, m := range members {
			size = max(size, m.resident())
		}
		return size
	}
	t.Logf("the largest member right afterwards: %d MB", largest())
	began = time.Now()
	testbed.Await(t, patience, "the members to give their memory back", func() bool { return largest() <= residentMax })
	t.Logf("the same after %.0f s of rest: %d MB", time.Since(began).Seconds(), largest())
}
