package replica_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
)

func share(t *testing.T, l *lab, d *replica.Doc, role commit.Role) replica.Ticket {
	t.Helper()
	ticket, err := d.Share(l.ctx, role)
	if err != nil {
		t.Fatal(err)
	}
	return ticket
}

// A Join that fails leaves nothing behind, on disk or in memory, and the name is free.
func TestJoinFails(t *testing.T) {
	inLab(t, func(l *lab) {
		a, b, c := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
		d := a.create("board")
		used := share(t, l, d, commit.Write)
		if _, err := b.Join(l.ctx, used, "board"); err != nil {
			t.Fatal(err)
		}
		gone := share(t, l, a.create("gone"), commit.Read)
		if err := a.Forget(l.ctx, "gone"); err != nil {
			t.Fatal(err)
		}
		away := share(t, l, a.create("lost"), commit.Write) // and nobody else has it
		if err := a.Forget(l.ctx, "lost"); err != nil {
			t.Fatal(err)
		}
		away.Peer.ID = l.host(4).ID()
		for name, ticket := range map[string]replica.Ticket{"used": used, "of what is forgotten": gone, "of who is away": away} {
			ctx, cancel := context.WithTimeout(l.ctx, 10*time.Second)
			if d, err := c.Join(ctx, ticket, "board"); err == nil || d != nil {
				t.Errorf("a ticket %s: got %v, %v", name, d, err)
			}
			cancel()
			if n := left(t, c.store); len(c.Docs()) != 0 || n != 0 {
				t.Errorf("a ticket %s leaves %d documents, and %d keys", name, len(c.Docs()), n)
			}
		}
		c.create("mine")
		good := share(t, l, d, commit.Write)
		if _, err := c.Join(l.ctx, good, "mine"); !errors.Is(err, replica.ErrName) {
			t.Errorf("a name that is taken: %v", err)
		}
		if _, err := c.Join(l.ctx, good, "board"); err != nil {
			t.Errorf("the ticket was not used, and the name is free: %v", err)
		}
	})
}

// Who was removed gets no role back by a ticket that was used, neither at once nor after restarts, nor where
// the removal is not known yet; who has the role still is let in again.
func TestUsedTicket(t *testing.T) {
	for _, role := range []commit.Role{commit.Write, commit.Manage} {
		inLab(t, func(l *lab) {
			a, b, m := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
			da := a.create("notes", replica.Member{Author: authorOf(3), Role: commit.Manage})
			ticket := share(t, l, da, role)
			if _, err := b.Join(l.ctx, ticket, "notes"); err != nil {
				t.Fatal(err)
			}
			dm, err := m.Join(l.ctx, share(t, l, da, commit.Read), "notes")
			if err != nil {
				t.Fatal(err)
			}
			l.connect(a, b, m)
			within(t, time.Minute, da, dm)
			l.disconnect(a, m)
			edit(t, dm, func(tx *crdt.Tx) { tx.Grant(authorOf(2), commit.None) })
			if _, err := b.Join(l.ctx, ticket, ""); err != nil {
				t.Errorf("who has the role, as far as its maker knows: %v", err)
			}
			l.connect(a, m)
			within(t, time.Minute, da, dm)
			refused := func(when string) {
				t.Helper()
				if _, err := b.Join(l.ctx, ticket, ""); !errors.Is(err, replica.ErrRedeemed) {
					t.Errorf("%s: got %v", when, err)
				}
				if got, err := da.Role(l.ctx, authorOf(2)); got != commit.None || err != nil {
					t.Errorf("%s: the role is %d, %v", when, got, err)
				}
			}
			refused("after the removal")
			a.stop()
			a.host.Close()
			time.Sleep(time.Second) // of virtual time, for b to notice
			a = l.person(1, replica.Options{Store: a.store})
			da = a.open("notes")
			ticket.Peer.Addrs = a.host.Addrs()
			refused("after a restart")
			if _, err := b.Join(l.ctx, share(t, l, da, role), ""); err != nil {
				t.Errorf("another ticket: %v", err)
			}
		})
	}
}

// Wherever the process dies while a ticket is redeemed: it was used and the role is there, or neither.
func TestTicketCrash(t *testing.T) {
	for writes := 0; writes < 4; writes++ {
		inLab(t, func(l *lab) {
			store := &mortal{memory(), 100}
			a, b := l.person(1, replica.Options{Store: store}), l.person(2, replica.Options{})
			ticket := share(t, l, a.create("notes"), commit.Write)
			store.left = writes
			_, before := b.Join(l.ctx, ticket, "")
			a.stop()
			a.host.Close()
			time.Sleep(time.Second) // of virtual time, for b to notice
			a = l.person(1, replica.Options{Store: store.Batching})
			ticket.Peer.Addrs = a.host.Addrs()
			if _, err := b.Join(l.ctx, ticket, ""); err != nil {
				t.Errorf("after %d writes: %v, then %v", writes, before, err)
			}
			if role, err := a.open("notes").Role(l.ctx, authorOf(2)); role != commit.Write || err != nil {
				t.Errorf("after %d writes: the role is %d, %v", writes, role, err)
			}
		})
	}
}

// Where there is no network to make a ticket for, nobody gets a role by one that was asked for.
func TestInviteOffline(t *testing.T) {
	store := memory()
	r, err := replica.Open(t.Context(), replica.Options{Store: store, Key: keyOf(1)})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	d, err := r.CreatePublic(t.Context(), "notes")
	if err != nil {
		t.Fatal(err)
	}
	before := left(t, store)
	_, invite := d.Invite(t.Context(), authorOf(2), commit.Write)
	_, share := d.Share(t.Context(), commit.Write)
	if !errors.Is(invite, replica.ErrOffline) || !errors.Is(share, replica.ErrOffline) {
		t.Errorf("got %v, %v", invite, share)
	}
	if role, err := d.Role(t.Context(), authorOf(2)); role != commit.None || err != nil || left(t, store) != before {
		t.Errorf("the role is %d, %v; %d keys, and %d before", role, err, left(t, store), before)
	}
}

// Once a replica is closed, everything says so.
func TestClosed(t *testing.T) {
	inLab(t, func(l *lab) {
		a := l.person(1, replica.Options{})
		d := a.create("notes")
		edit(t, d, set("k", 1))
		ticket := share(t, l, d, commit.Read)
		var car bytes.Buffer
		if err := d.Export(l.ctx, &car); err != nil {
			t.Fatal(err)
		}
		a.stop()
		all := ways(l.ctx, d)
		all["Role"] = func() error { _, err := d.Role(l.ctx, authorOf(1)); return err }
		all["Heads"] = func() error { _, err := d.Heads(l.ctx); return err }
		all["Len"] = func() error { _, err := d.Len(l.ctx); return err }
		all["Wait"] = func() error { return d.Wait(l.ctx, d.ID()) }
		all["At"] = func() error { _, err := d.At(l.ctx, d.ID()); return err }
		all["Diff"] = func() error { _, err := d.Diff(l.ctx); return err }
		all["Fork"] = func() error { _, err := d.Fork(l.ctx, "copy"); return err }
		all["Invite"] = func() error { _, err := d.Invite(l.ctx, authorOf(2), commit.Read); return err }
		all["Share to read"] = func() error { _, err := d.Share(l.ctx, commit.Read); return err }
		all["Rebuild"] = func() error { return d.Rebuild(l.ctx) }
		all["History"] = func() (last error) {
			for _, err := range d.History(l.ctx) {
				last = err
			}
			return last
		}
		all["Watch"] = func() (last error) {
			for _, err := range d.Watch(l.ctx) {
				last = err
			}
			return last
		}
		all["Replica.CreatePublic"] = func() error { _, err := a.CreatePublic(l.ctx, "more"); return err }
		all["Replica.Open"] = func() error { _, err := a.Open(l.ctx, "notes"); return err }
		all["Replica.Open unknown"] = func() error { _, err := a.Open(l.ctx, "unknown"); return err }
		all["Replica.Join"] = func() error { _, err := a.Join(l.ctx, ticket, ""); return err }
		all["Replica.Import"] = func() error { _, err := a.Import(l.ctx, &car, ""); return err }
		all["Replica.Forget"] = func() error { return a.Forget(l.ctx, "notes") }
		all["Replica.Block"] = func() error { _, err := a.Block(l.ctx, d.ID().Cid()); return err }
		all["Replica.Run"] = func() error { return a.Run(l.ctx) }
		for name, f := range all {
			if err := f(); !errors.Is(err, replica.ErrClosed) {
				t.Errorf("%s: got %v", name, err)
			}
		}
		if err := a.Close(); err != nil {
			t.Errorf("close it again: %v", err)
		}
	})
}

// An issuer that stays connected and fails in the middle of its answer must not make a Join succeed.
func TestJoinReportsPartialDocument(t *testing.T) {
	inLab(t, func(l *lab) {
		a, b := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		d := a.create("notes", writer(2))
		blocks, heads := genesis(t, l, a, d)
		_, withheld := made(t, 2, d.ID(), blocks, heads, set("k", 1))
		var partial bytes.Buffer
		w := wire.NewBundleWriter(&partial)
		if err := errors.Join(w.Heads(heads), w.Block(blocks[0]), w.Heads([]crdt.Head{withheld}), w.Close()); err != nil {
			t.Fatal(err)
		}
		issuer := l.host(3)
		issuer.SetStreamHandler(wire.Protocol, answer(t, []byte{byte(wire.OK)}, partial.Bytes()))
		ticket := replica.Ticket{Doc: d.ID(), Peer: peer.AddrInfo{ID: issuer.ID(), Addrs: issuer.Addrs()}}
		if _, err := b.Join(l.ctx, ticket, "notes"); err == nil || !strings.Contains(err.Error(), "may be incomplete") {
			t.Errorf("got %v, want an error about an incomplete copy", err)
		}
	})
}
