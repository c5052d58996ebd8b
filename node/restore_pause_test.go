package node_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// replaceByBackup closes a node, and returns another that was restored from its backup and has its key and address.
func replaceByBackup(t *testing.T, lost *node.Node, backup string) (*node.Node, node.RestoreResult) {
	t.Helper()
	listen, _, _ := strings.Cut(lost.Addrs()[0], "/p2p/")
	must.Succeed(t, lost.Close())
	dir := t.TempDir()
	n := mustOpen(t, dir)
	res := must.Get(n.Restore(t.Context(), []string{backup}, node.RestoreOptions{Key: true}))
	must.Succeed(t, n.Close())
	return online(t, node.Options{Repo: dir, Listen: []string{listen}, NoNATTraversal: true}), res
}

func TestRestoredTicketsArePaused(t *testing.T) {
	t.Parallel()
	ctx, backup := t.Context(), t.TempDir()
	lost := unrelayed(t, node.Options{Repo: t.TempDir()})
	kept, ended := shared(t, lost, []byte("letter"), node.ShareOptions{}), shared(t, lost, []byte("letter"), node.ShareOptions{})
	public := addText(t, lost, "poster", node.AddOptions{Share: &node.ShareOptions{Public: true}})
	backUp(t, lost, backup)
	must.Get(lost.Withdraw(ctx, ended))

	n, res := replaceByBackup(t, lost, backup)
	if res.Paused != 2 {
		t.Errorf("got %+v, want 2 paused shares", res)
	}
	warns := func(f node.Finding) bool { return f.Name == "shares" && f.State == node.FindingWarning }
	if found := slices.Collect(n.Doctor(ctx)); !slices.ContainsFunc(found, warns) {
		t.Errorf("the doctor says nothing of the pause: %+v", found)
	}
	must.Get(n.GC(ctx, node.GCOptions{}))
	stranger, guest := newBystander(t), unrelayed(t, node.Options{})
	stranger.expect("paused", n, false, public, parsed(t, kept).Root)
	if _, err := receive(t, guest, kept); !errors.Is(err, node.ErrPaused) {
		t.Errorf("fetch by a paused ticket: %v", err)
	}

	root := must.Get(n.ResumeTicket(ctx, kept))
	must.Succeed(t, n.ResumeShare(ctx, public))
	must.Get(n.Restore(ctx, []string{backup}, node.RestoreOptions{})) // it pauses nothing that works here
	stranger.expect("resumed", n, true, public)
	if got, err := receive(t, guest, kept); string(got) != "letter" {
		t.Errorf("fetch by a resumed ticket: %q, %v", got, err)
	}
	if _, err := receive(t, unrelayed(t, node.Options{}), ended); !errors.Is(err, node.ErrPaused) {
		t.Errorf("fetch by the ticket that was not resumed: %v", err)
	}
	if tickets := must.Get(n.Tickets(ctx, root)); !slices.EqualFunc(tickets, []bool{false, true}, func(t node.IssuedTicket, p bool) bool { return t.Paused == p }) {
		t.Errorf("got %+v, want the second ticket paused", tickets)
	}
}

func TestFollowerOutlastsThePause(t *testing.T) {
	t.Parallel()
	ctx, backup := t.Context(), t.TempDir()
	lost := unrelayed(t, node.Options{Repo: t.TempDir()})
	text := publishText(t, lost, "one", node.ShareOptions{})
	f := startFollowing(t, unrelayed(t, node.Options{}), text)
	one := f.await("one")
	backUp(t, lost, backup)

	n, _ := replaceByBackup(t, lost, backup)
	if _, err := n.Add(ctx, strings.NewReader("two"), node.AddOptions{Share: &node.ShareOptions{Live: liveID}}); !errors.Is(err, node.ErrPaused) {
		t.Errorf("publish under a paused ticket: %v", err)
	}
	must.Succeed(t, f.Connect(ctx, n.Addrs()[0]))
	if _, err := f.Newest(ctx, text); !errors.Is(err, node.ErrPaused) {
		t.Errorf("ask a paused publisher: %v", err)
	}
	if v, err := n.Newest(ctx, text); err != nil || v.Cid != one.Cid {
		t.Errorf("the owner gets %v, %v", v, err)
	}

	must.Get(n.ResumeTicket(ctx, text))
	publishText(t, n, "two", node.ShareOptions{})
	f.await("two")
}

// A backup that serves as the repo knows of later withdrawals no more than a restored one.
func TestABackupAsARepoRevivesNoTicket(t *testing.T) {
	t.Parallel()
	ctx, backup := t.Context(), t.TempDir()
	lost := unrelayed(t, node.Options{Repo: t.TempDir()})
	text := shared(t, lost, []byte("salary"), node.ShareOptions{})
	public := addText(t, lost, "poster", node.AddOptions{Share: &node.ShareOptions{Public: true}})
	listen, _, _ := strings.Cut(lost.Addrs()[0], "/p2p/")
	backUp(t, lost, backup)
	must.Succeed(t, lost.Close())

	open := func(readOnly bool) *node.Node {
		n := must.Get(node.Open(ctx, node.Options{Repo: backup, ReadOnly: readOnly, Network: "test", Listen: []string{listen}, NoMDNS: true, NoNATTraversal: true}))
		t.Cleanup(func() { n.Close() })
		return n
	}
	for start, readOnly := range []bool{true, false, false} {
		n := open(readOnly)
		if _, err := receive(t, unrelayed(t, node.Options{}), text); !errors.Is(err, node.ErrPaused) {
			t.Errorf("start %d: fetch by the ticket: got %v, want ErrPaused", start, err)
		}
		if tickets := must.Get(n.Tickets(ctx, public)); !tickets[0].Paused || isPublic(t, n, public) {
			t.Errorf("start %d: the public share is not paused: %+v", start, tickets)
		}
		mustReceive(t, n, text, []byte("salary")) // the owner still reads
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
	}

	n := open(false)
	must.Get(n.ResumeTicket(ctx, text))
	must.Succeed(t, n.ResumeShare(ctx, public), n.Close())
	n = open(false)
	mustReceive(t, unrelayed(t, node.Options{}), text, []byte("salary"))
	if !isPublic(t, n, public) {
		t.Error("the resumed public share is hidden")
	}
}
