package replica_test

import (
	"context"
	"errors"
	"flag"
	"reflect"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var largeRestoreFlag = flag.Bool("restore.large", false, "restore a history that no archive can hold, in about 2 GB of memory")

func restored(t *testing.T, to *replica.Replica, from *replica.Doc, o replica.RestoreOptions) *replica.Doc {
	t.Helper()
	d, err := to.Restore(context.Background(), from, o)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(heads(t, d), heads(t, from)) {
		t.Error("the restored document has other heads")
	}
	return d
}

func TestRestoreKeepsSavedVersions(t *testing.T) {
	inLab(t, func(l *lab) {
		d, strike := appointee(l, l.person(1, replica.Options{}), l.person(2, replica.Options{}))
		work, version := view(t, d), heads(t, d)
		strike()
		length(t, d)
		compact(t, d)
		to := alone(l.t, 1, memory())
		restored(l.t, to, d, replica.RestoreOptions{})
		checkRecovery(l, restored(l.t, to, d, replica.RestoreOptions{}), version, work)
		to.Close()
	})
}

// A ticket that a backup has as unused may have been used or withdrawn since.
func TestRestoreRevivesNoTicket(t *testing.T) {
	ways := map[string]func(l *lab, old *person, d *replica.Doc) *person{
		"Restore": func(l *lab, old *person, d *replica.Doc) *person {
			from := must.Get(alone(l.t, 1, old.store).Open(l.ctx, d.ID().String()))
			issuer := l.person(1, replica.Options{})
			for range 2 {
				must.Get(issuer.Restore(l.ctx, from, replica.RestoreOptions{Tickets: true}))
			}
			return issuer
		},
		"NoteRestored": func(l *lab, old *person, _ *replica.Doc) *person {
			must.Succeed(l.t, replica.NoteRestored(l.ctx, old.store))
			return l.person(1, replica.Options{Store: old.store})
		},
	}
	for name, restore := range ways {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				old, member := l.person(1, replica.Options{}), l.person(2, replica.Options{})
				d := old.create("")
				used, unused := must.Get(d.Share(l.ctx, commit.Write)), must.Get(d.Share(l.ctx, commit.Write))
				must.Get(member.Join(l.ctx, used, ""))
				old.stop()
				old.host.Close()
				member.stop()
				member.host.Close()

				issuer := restore(l, old, d)
				used.Peer.Addrs, unused.Peer.Addrs = issuer.host.Addrs(), issuer.host.Addrs()
				stranger := l.person(3, replica.Options{})
				for _, ticket := range []replica.Ticket{used, unused} {
					if _, err := stranger.Join(l.ctx, ticket, ""); !errors.Is(err, replica.ErrRedeemed) {
						l.t.Errorf("a stranger joins: got %v, want ErrRedeemed", err)
					}
				}
				if _, err := l.person(2, replica.Options{}).Join(l.ctx, used, ""); err != nil {
					l.t.Errorf("the member repeats its join: %v", err)
				}
			})
		})
	}
}

func TestRestoreCopiesTicketsOnRequest(t *testing.T) {
	inLab(t, func(l *lab) {
		old := l.person(1, replica.Options{})
		d := old.create("")
		ticket := must.Get(d.Share(l.ctx, commit.Write))
		must.Get(l.person(2, replica.Options{}).Join(l.ctx, ticket, ""))

		to := alone(l.t, 1, memory())
		for _, step := range []struct {
			tickets bool
			want    error
		}{{false, replica.ErrTicket}, {true, replica.ErrRedeemed}} {
			must.Get(to.Restore(l.ctx, d, replica.RestoreOptions{Tickets: step.tickets}))
			if err := to.Withdraw(l.ctx, ticket); !errors.Is(err, step.want) {
				l.t.Errorf("withdraw with Tickets %v: got %v, want %v", step.tickets, err, step.want)
			}
		}
		to.Close()
	})
}

func TestRestoreCancelsNoTicketThatIsHere(t *testing.T) {
	inLab(t, func(l *lab) {
		issuer, backup := l.person(1, replica.Options{}), alone(l.t, 1, memory())
		d := issuer.create("")
		ticket := must.Get(d.Share(l.ctx, commit.Write))
		saved := must.Get(backup.Restore(l.ctx, d, replica.RestoreOptions{Tickets: true}))
		must.Get(issuer.Restore(l.ctx, saved, replica.RestoreOptions{Tickets: true}))
		backup.Close()
		must.Get(l.person(2, replica.Options{}).Join(l.ctx, ticket, ""))
	})
}

func TestRestoreOfLargeHistory(t *testing.T) {
	if !*largeRestoreFlag {
		t.Skip("needs -restore.large")
	}
	value := strings.Repeat("x", 32<<10)
	d := createAlone(t, alone(t, 1, memory()))
	for range archive.SizeMax/len(value) + 1 {
		edit(t, d, func(tx *crdt.Tx) { tx.Set("key", value) })
	}
	restored(t, alone(t, 1, memory()), d, replica.RestoreOptions{})
}

// One author's history exceeds a section, and passes from copy to copy.
func TestCopiesOfALongHistoryCanBeJoined(t *testing.T) {
	testbed.SlowUnderRace(t)
	inLab(t, func(l *lab) {
		ann, bob, cem := l.trio()
		a, value := ann.found(grantTo(3, commit.Read), grantTo(4, commit.Read)), strings.Repeat("x", 200<<10)
		cem.copyOf(a)
		for range wire.SectionSizeMax/len(value) + 9 {
			edit(l.t, a, set("key", value))
		}
		cem.copyOf(restored(l.t, bob.Replica, a, replica.RestoreOptions{}))
		ticket := replica.Ticket{Doc: a.ID(), Encrypted: true, Peer: cem.at()[0]}
		if d := must.Get(l.person(4, replica.Options{}).Join(l.ctx, ticket, "")); !same(l.t, a, d) {
			l.t.Error("the new member has another document")
		}
	})
}
