package replica_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-datastore/query"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func (p *person) at() []peer.AddrInfo {
	return []peer.AddrInfo{{ID: p.host.ID(), Addrs: p.host.Addrs()}}
}

func (p *person) foundWith(key replica.RecoveryKey, members ...commit.Grant) *replica.Doc {
	return must.Get(p.CreatePrivate(p.l.ctx, "", replica.PrivateOptions{Recovery: key.Card(), Members: members}))
}

func (p *person) recover(key replica.RecoveryKey, o replica.RecoverOptions) (*replica.Doc, replica.Removal) {
	p.l.t.Helper()
	d, removal, err := p.Recover(p.l.ctx, key, o)
	if err != nil {
		p.l.t.Fatal(err)
	}
	return d, removal
}

func TestRecoveryKeyText(t *testing.T) {
	key := replica.NewRecoveryKey()
	text := key.String()
	if got, err := replica.ParseRecoveryKey("key of notes:\r\n" + strings.ToUpper(text[:30]+"\n "+text[30:]) + "\nstore it"); err != nil || got != key {
		t.Errorf("a wrapped key: %v", err)
	}
	for i := len("p2precovery"); i < len(text); i++ {
		for _, damaged := range []string{text[:i], text[:i] + text[i+1:], text[:i] + string(text[i]^1) + text[i+1:]} {
			_, err := replica.ParseRecoveryKey(damaged)
			if refuses(t, "a damaged key", err, replica.ErrRecoveryKey); err != nil && strings.Contains(err.Error(), text[11:20]) {
				t.Errorf("the error quotes the key: %v", err)
			}
		}
	}
}

func FuzzParseRecoveryKey(f *testing.F) {
	f.Add(replica.RecoveryKey{}.String())
	f.Fuzz(func(t *testing.T, text string) {
		if key, err := replica.ParseRecoveryKey(text); err == nil && must.Get(replica.ParseRecoveryKey(key.String())) != key {
			t.Error("the key changes when it is written")
		}
	})
}

func TestRecoverOnANewDevice(t *testing.T) {
	for _, holder := range []commit.Grant{grantTo(2, commit.Read), {Card: grantTo(2, 0).Card, Role: commit.Read, Keeper: true}} {
		inLab(t, func(l *lab) {
			ann, bob, fresh := l.trio()
			key := replica.NewRecoveryKey()
			a := ann.foundWith(key, holder)
			edit(l.t, a, set("title", "Trip"))
			b := bob.copyOf(a)
			bob.found() // under another key

			ids := must.Get(fresh.ListRecoverable(l.ctx, key, bob.at()[0]))
			if !slices.Equal(ids, []commit.ID{a.ID()}) {
				l.t.Fatalf("the key's documents are %v, want %v", ids, a.ID())
			}
			o, wrong := replica.RecoverOptions{Doc: ids[0], From: bob.at(), Name: "trip"}, replica.NewRecoveryKey()
			_, _, err := fresh.Recover(l.ctx, wrong, o)
			if refuses(l.t, "another key", err, replica.ErrRecoveryKey); len(fresh.Docs())+len(must.Get(fresh.ListRecoverable(l.ctx, wrong, bob.at()[0]))) > 0 {
				l.t.Error("another key got a document")
			}

			d, removal := fresh.recover(key, o)
			areDevices(l.t, "removed", removal.Removed, 1)
			hasRoles(l.t, b, commit.None, commit.Read, commit.Owner)
			edit(l.t, d, set("later", "not for the thief"))
			shows(l.t, d, "map[later:not for the thief title:Trip]")
			shows(l.t, ann.copyOf(d), "map[title:Trip]")
			if _, again := fresh.recover(key, o); again.Commit != (commit.ID{}) {
				l.t.Error("a repeated recovery made a commit")
			}
			for _, e := range must.Get(must.Get(fresh.store.Query(l.ctx, query.Query{})).Rest()) {
				if strings.Contains(string(e.Value), key.String()[11:]) {
					l.t.Errorf("%s holds the recovery key", e.Key)
				}
			}
		})
	}
}

func TestRecoveryUndoesAThief(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, fresh := l.trio()
		key := replica.NewRecoveryKey()
		a := ann.foundWith(key, grantTo(2, commit.Manage))
		cut := edit(l.t, a, set("title", "by Ann"))
		b := bob.copyOf(a)
		edit(l.t, b, set("notes", "by Bob"))

		must.Get(a.Remove(l.ctx, bob.Author(), replica.RemoveOptions{}))
		must.Get(a.InviteCard(l.ctx, grantTo(4, 0).Card, commit.Owner))
		edit(l.t, a, set("title", "by a thief"))
		bob.copyOf(a)
		fresh.copyOf(b)

		_, _, err := fresh.Recover(l.ctx, key, replica.RecoverOptions{Doc: a.ID()})
		refuses(l.t, "two owners", err, crdt.ErrMember)
		_, _, err = fresh.Recover(l.ctx, replica.NewRecoveryKey(), replica.RecoverOptions{Doc: a.ID()})
		refuses(l.t, "another key", err, replica.ErrRecoveryKey)
		d, removal := fresh.recover(key, replica.RecoverOptions{Doc: a.ID(), Lost: ann.Author(), RemoveOptions: replica.RemoveOptions{Cut: []commit.ID{cut}}})
		areDevices(l.t, "removed", removal.Removed, 1, 4)
		l.connect(bob, fresh)
		within(l.t, time.Minute, b, d)
		hasRoles(l.t, b, commit.None, commit.Manage, commit.Owner, commit.None)
		edit(l.t, b, set("more", "work"))
		shows(l.t, b, "map[more:work notes:by Bob title:by Ann]")
	})
}

// The phone must not let the stolen laptop back in.
func TestRecoveryOnALinkedDevice(t *testing.T) {
	inLab(t, func(l *lab) {
		laptop, phone, _ := l.trio()
		key := replica.NewRecoveryKey()
		a := laptop.foundWith(key)
		link(l, laptop, phone)
		l.disconnect(laptop, phone)
		d, _ := phone.recover(key, replica.RecoverOptions{Doc: a.ID()})
		l.connect(laptop, phone)
		settle()
		hasRoles(l.t, d, commit.None, commit.Owner)
	})
}

func TestRemovedManagerRecoversACompactedDocument(t *testing.T) {
	inLab(t, func(l *lab) {
		ann, bob, cem := l.trio()
		key := replica.NewRecoveryKey()
		a := ann.foundWith(key, grantTo(2, commit.Manage), grantTo(3, commit.Read))
		b, c := bob.copyOf(a), cem.copyOf(a)
		l.connect(ann, bob, cem)
		fillPrivate(l.t, a)
		l.compactAll(a, b, c)
		must.Get(a.Remove(l.ctx, bob.Author(), replica.RemoveOptions{})) // by a thief
		settle()
		refuses(l.t, "an edit", failure(b.Update(l.ctx, someEdit)), replica.ErrRemoved)

		if ids := must.Get(bob.ListRecoverable(l.ctx, key, cem.at()[0])); len(ids) != 1 {
			l.t.Errorf("the key's documents are %v, want one", ids)
		}
		bob.recover(key, replica.RecoverOptions{Doc: a.ID()})
		must.Get(b.Update(l.ctx, someEdit))
		within(l.t, time.Minute, b, c)
		hasRoles(l.t, c, commit.None, commit.Owner, commit.Read)

		fresh := l.person(4, replica.Options{})
		d, _ := fresh.recover(key, replica.RecoverOptions{Doc: a.ID(), From: cem.at()})
		if n := len(view(l.t, d)); n != 21 {
			l.t.Errorf("the new device shows %d of 21 values", n)
		}
	})
}
