package replica_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func failure[T any](_ T, err error) error { return err }

func refuses(t *testing.T, what string, err error, want ...error) {
	t.Helper()
	for _, w := range want {
		if !errors.Is(err, w) {
			t.Errorf("%s: got %v, want %v", what, err, w)
		}
	}
}

// trio opens the replicas of the people 1 to 3.
func (l *lab) trio() (a, b, c *person) {
	return l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
}

// deviceOf returns the card of device n, which claims the person of device first.
func deviceOf(n, first byte) commit.Card {
	return commit.NewCard(keyOf(n), commit.Person(authorOf(first)))
}

// hasRoles checks the roles of the devices 1, 2, and so on.
func hasRoles(t *testing.T, d *replica.Doc, want ...commit.Role) {
	t.Helper()
	var got []commit.Role
	for i := range want {
		got = append(got, must.Get(d.Role(context.Background(), authorOf(byte(i+1)))))
	}
	if !slices.Equal(got, want) {
		t.Errorf("roles are %v, want %v", got, want)
	}
}

func shows(t *testing.T, d *replica.Doc, want string) {
	t.Helper()
	if got := fmt.Sprint(view(t, d)); got != want {
		t.Errorf("the document shows %s, want %s", got, want)
	}
}

func areDevices(t *testing.T, what string, got []crdt.Device, want ...byte) {
	t.Helper()
	missing := func(n byte) bool {
		return !slices.ContainsFunc(got, func(m crdt.Device) bool { return m.Card.Device == authorOf(n) })
	}
	if len(got) != len(want) || slices.ContainsFunc(want, missing) {
		t.Errorf("%s: got %d devices, want those numbered %v", what, len(got), want)
	}
}

func someEdit(tx *crdt.Tx) error { tx.Set("some", "edit"); return nil }

func TestOwnerCannotGiveUpTheRole(t *testing.T) {
	inLab(t, func(l *lab) {
		ann := l.person(1, replica.Options{})
		d := ann.found()
		refuses(l.t, "Invite", failure(d.Invite(l.ctx, ann.Author(), commit.Write)), crdt.ErrRole)
		refuses(l.t, "InviteCard", failure(d.InviteCard(l.ctx, ann.Card(), commit.Write)), crdt.ErrRole)
		refuses(l.t, "SetRole", failure(d.SetRole(l.ctx, ann.Author(), commit.Manage)), crdt.ErrRole)
		refuses(l.t, "Remove", failure(d.Remove(l.ctx, ann.Author(), replica.RemoveOptions{})), crdt.ErrRole)
		refuses(l.t, "Remove the recovery key", failure(d.Remove(l.ctx, authorOf(offlineKey), replica.RemoveOptions{})), crdt.ErrRole)
		must.Get(d.Share(l.ctx, commit.Write))
	})
}

func TestRemovedManagerAppointsNobody(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cem := l.trio()
		a := ann.found(grantTo(2, commit.Manage))
		edit(l.t, a, set("title", "by Ann"))
		b := bob.copyOf(a)
		must.Get(a.Remove(l.ctx, bob.Author(), replica.RemoveOptions{}))

		must.Get(b.InviteCard(l.ctx, cem.Card(), commit.Manage))
		c := cem.copyOf(b)
		edit(l.t, c, set("title", "by Cem"))
		must.Get(c.InviteCard(l.ctx, grantTo(4, 0).Card, commit.Manage))
		ann.copyOf(c)
		hasRoles(l.t, a, commit.Owner, commit.None, commit.None, commit.None)
		shows(l.t, a, "map[title:by Ann]")
	})
}

// Ann removes the manager Bob, and the manager Cem writes 100 notes. Bob was offline all that time.
func TestRemovedManagerErasesNoWork(t *testing.T) {
	for _, victim := range []commit.Role{commit.Manage, commit.Write} {
		inLab(t, func(l *lab) {
			ann, bob, cem := l.trio()
			a := ann.found(grantTo(2, commit.Manage), grantTo(3, victim))
			b := bob.copyOf(a)
			must.Get(a.Remove(l.ctx, bob.Author(), replica.RemoveOptions{}))
			c := cem.copyOf(a)
			for i := range 100 {
				edit(l.t, c, func(tx *crdt.Tx) { tx.Map("notes").Set(fmt.Sprint(i), "work") })
			}
			refuses(l.t, "Bob removes Ann", failure(b.Remove(l.ctx, ann.Author(), replica.RemoveOptions{})), crdt.ErrRole)
			if _, err := b.Remove(l.ctx, cem.Author(), replica.RemoveOptions{}); (err == nil) != (victim == commit.Write) {
				l.t.Errorf("Bob removes Cem, who has role %d: %v", victim, err)
			}
			cem.copyOf(b)
			l.connect(ann, bob, cem)
			within(l.t, time.Minute, a, c)
			if notes, _ := view(l.t, a)["notes"].(map[string]any); len(notes) != 100 {
				l.t.Errorf("%d of 100 notes are left", len(notes))
			}
			hasRoles(l.t, c, commit.Owner, commit.None, victim)
		})
	}
}

func TestRemovedMemberReadsNoMore(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, _ := l.trio()
		a := ann.found()
		b := must.Get(bob.Join(l.ctx, must.Get(a.Share(l.ctx, commit.Write)), "d"))
		edit(l.t, b, set("before", "by Bob"))
		must.Get(a.Remove(l.ctx, bob.Author(), replica.RemoveOptions{})) // it fetches that edit first
		edit(l.t, a, set("later", "not for Bob"))
		time.Sleep(2 * time.Minute) // of virtual time
		shows(l.t, a, "map[before:by Bob later:not for Bob]")
		shows(l.t, b, "map[before:by Bob]")
		refuses(l.t, "an edit after hearing of it", failure(b.Update(l.ctx, someEdit)), crdt.ErrRole, replica.ErrRemoved)

		bob.copyOf(a) // every block
		shows(l.t, b, "map[before:by Bob]")
		refuses(l.t, "an edit after importing it", failure(b.Update(l.ctx, someEdit)), crdt.ErrRole, replica.ErrRemoved)
		shows(l.t, must.Get(b.ForkPrivate(l.ctx, "mine", replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()})), "map[before:by Bob]")

		must.Get(bob.Join(l.ctx, must.Get(a.Share(l.ctx, commit.Write)), ""))
		edit(l.t, b, set("before", "again"))
		within(l.t, time.Minute, a, b)
		shows(l.t, b, "map[before:again later:not for Bob]")
	})
}

func TestRemovePersonOrDevice(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, _ := l.trio()
		a := ann.found(grantTo(2, commit.Manage))
		must.Get(a.AddDevice(l.ctx, deviceOf(3, 2)))
		must.Get(a.AddDevice(l.ctx, deviceOf(4, 2)))
		b := bob.copyOf(a)
		must.Get(b.InviteCard(l.ctx, grantTo(5, 0).Card, commit.Write))
		for i := range 8 { // whichever of these grants is shown, none may survive
			amendWith(l.t, b, crdt.Amendment{Grants: []commit.Grant{{Card: deviceOf(2, byte(100+i)), Role: commit.Write}}})
		}
		ann.copyOf(b)

		one := must.Get(a.Remove(l.ctx, authorOf(4), replica.RemoveOptions{Device: true}))
		areDevices(l.t, "removed", one.Removed, 4)
		all := must.Get(a.Remove(l.ctx, authorOf(3), replica.RemoveOptions{}))
		areDevices(l.t, "removed", all.Removed, 2, 3)
		areDevices(l.t, "invited", all.Invited, 5)
		hasRoles(l.t, a, commit.Owner, commit.None, commit.None, commit.None, commit.Write)
		refuses(l.t, "again", failure(a.Remove(l.ctx, authorOf(3), replica.RemoveOptions{})), crdt.ErrMember)
		refuses(l.t, "a stranger", failure(a.Remove(l.ctx, authorOf(9), replica.RemoveOptions{})), crdt.ErrMember)
	})
}

func TestRemovalIsRepeatedWithAnEarlierCut(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, _ := l.trio()
		a := ann.found(grantTo(2, commit.Manage))
		b := bob.copyOf(a)
		cut := edit(l.t, b, set("title", "by Bob"))
		edit(l.t, b, set("title", "by a thief"))
		must.Get(b.InviteCard(l.ctx, grantTo(3, 0).Card, commit.Write))
		ann.copyOf(b)
		areDevices(l.t, "invited", must.Get(a.Remove(l.ctx, bob.Author(), replica.RemoveOptions{})).Invited, 3)
		shows(l.t, a, "map[title:by a thief]")
		areDevices(l.t, "removed", must.Get(a.Remove(l.ctx, bob.Author(), replica.RemoveOptions{Cut: []commit.ID{cut}})).Removed, 3)
		shows(l.t, a, "map[title:by Bob]")
		edit(l.t, a, set("title", "by Ann"))
	})
}

func TestSetRole(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, _ := l.trio()
		a := ann.found(grantTo(2, commit.Manage))
		must.Get(a.AddDevice(l.ctx, deviceOf(3, 2)))
		b := bob.copyOf(a)
		edit(l.t, b, set("concurrent", "stays"))

		before := must.Get(a.Len(l.ctx))
		must.Get(a.SetRole(l.ctx, authorOf(3), commit.Write))
		amendments := 0
		for c, err := range a.Log(l.ctx) {
			if before--; before < 0 && must.Get(commit.ParseControl(must.Get(c, err))).Amendment != nil {
				amendments++
			}
		}
		if amendments != 1 {
			l.t.Errorf("a demotion took %d amendments", amendments)
		}
		ann.copyOf(b)
		hasRoles(l.t, a, commit.Owner, commit.Write, commit.Write)
		shows(l.t, a, "map[concurrent:stays]")

		if id := must.Get(a.SetRole(l.ctx, authorOf(2), commit.Write)); id != (commit.ID{}) {
			l.t.Error("the same role made a commit")
		}
		must.Get(a.SetRole(l.ctx, authorOf(3), commit.Owner))
		hasRoles(l.t, a, commit.Owner, commit.Manage, commit.Owner)
		refuses(l.t, "demote an owner", failure(a.SetRole(l.ctx, authorOf(3), commit.Read)), crdt.ErrRole)
		refuses(l.t, "grant recovery", failure(a.SetRole(l.ctx, authorOf(3), commit.Recovery)), commit.ErrMalformed)
		refuses(l.t, "an owner in version 1", failure(ann.create("").SetRole(l.ctx, authorOf(3), commit.Owner)), commit.ErrMalformed)
	})
}

func TestCardThatClaimsAMembersPerson(t *testing.T) {
	inLab(t, func(l *lab) {
		a := l.person(1, replica.Options{}).found(grantTo(2, commit.Read))
		for _, claimed := range []byte{1, 2, offlineKey} {
			refuses(l.t, "InviteCard", failure(a.InviteCard(l.ctx, deviceOf(3, claimed), commit.Write)), replica.ErrPerson)
		}
		refuses(l.t, "AddDevice for no member", failure(a.AddDevice(l.ctx, deviceOf(3, 9))), crdt.ErrMember)
		refuses(l.t, "AddDevice for the recovery key", failure(a.AddDevice(l.ctx, deviceOf(3, offlineKey))), crdt.ErrMember)
		must.Get(a.AddDevice(l.ctx, deviceOf(3, 2)))
		must.Get(a.AddDevice(l.ctx, deviceOf(4, 1)))
		hasRoles(l.t, a, commit.Owner, commit.Read, commit.Read, commit.Manage)

		must.Get(a.InviteCard(l.ctx, deviceOf(5, 6), commit.Read)) // the impostor comes first
		refuses(l.t, "the real one", failure(a.InviteCard(l.ctx, grantTo(6, 0).Card, commit.Read)), replica.ErrPerson)
	})
}

func TestForksOfPrivateDocuments(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, _ := l.trio()
		o := replica.PrivateOptions{Recovery: replica.NewRecoveryKey().Card()}
		old := ann.create("old")
		first := edit(l.t, old, set("title", "one"))
		edit(l.t, old, set("title", "two"))
		shows(l.t, must.Get(old.ForkPrivate(l.ctx, "", o, first)), "map[title:one]")
		d := must.Get(old.ForkPrivate(l.ctx, "new", o))
		if shows(l.t, d, "map[title:two]"); !d.Private() {
			l.t.Error("the fork is not private")
		}
		refuses(l.t, "a plain fork", failure(d.Fork(l.ctx, "plain")), crdt.ErrVersion)
		refuses(l.t, "a fork without the key", failure(bob.copyOf(d).ForkPrivate(l.ctx, "", o)), crdt.ErrLocked)
	})
}

func TestArchiveStaysLockedUntilAnInvitation(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, _ := l.trio()
		a := ann.found()
		edit(l.t, a, set("title", "a marker"))
		var archive strings.Builder
		if err := a.Export(l.ctx, &archive); err != nil || strings.Contains(archive.String(), "marker") {
			l.t.Fatalf("the export shows the content, or fails: %v", err)
		}
		empty, cancel := context.WithTimeout(l.ctx, time.Second)
		defer cancel()
		refuses(l.t, "Open by ID", failure(bob.Open(empty, a.ID().String())), replica.ErrEmpty)

		b := bob.copyOf(a)
		shows(l.t, b, "map[]")
		err := failure(b.Update(l.ctx, someEdit))
		if !b.Private() || !errors.Is(err, crdt.ErrRole) || !strings.Contains(err.Error(), "not a member") {
			l.t.Errorf("private %v; a stranger's edit: %v", b.Private(), err)
		}
		history := func() (locked, deltas int) {
			for e, err := range b.History(l.ctx) {
				if deltas += len(must.Get(e, err).Deltas); e.Locked {
					locked++
				}
			}
			return locked, deltas
		}
		if locked, deltas := history(); locked != 1 || deltas != 0 {
			l.t.Errorf("the history has %d locked commits and %d deltas, want 1 and 0", locked, deltas)
		}
		must.Get(a.InviteCard(l.ctx, bob.Card(), commit.Read))
		shows(l.t, bob.copyOf(a), "map[title:a marker]")
		if locked, deltas := history(); locked != 0 || deltas != 1 {
			l.t.Errorf("the history has %d locked commits and %d deltas, want 0 and 1", locked, deltas)
		}
	})
}

// Bob invites Cem while Ann replaces the key, writes, and removes another member.
func TestEditWaitsForAKey(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cem := l.trio()
		a := ann.found(grantTo(2, commit.Manage), grantTo(4, commit.Read), grantTo(5, commit.Read))
		b := bob.copyOf(a)
		must.Get(b.InviteCard(l.ctx, cem.Card(), commit.Write))
		must.Get(a.Remove(l.ctx, authorOf(4), replica.RemoveOptions{}))
		edit(l.t, a, set("title", "Trip"))
		must.Get(a.Remove(l.ctx, authorOf(5), replica.RemoveOptions{}))
		cem.copyOf(b)
		c := cem.copyOf(a)
		if _, err := c.Update(l.ctx, someEdit); !errors.Is(err, crdt.ErrLocked) || !strings.Contains(err.Error(), "sync with a member") {
			l.t.Errorf("an edit without the key: %v", err)
		}
		l.connect(ann, cem)
		settle()
		must.Get(c.Update(l.ctx, someEdit))
		shows(l.t, c, "map[some:edit title:Trip]")
	})
}
