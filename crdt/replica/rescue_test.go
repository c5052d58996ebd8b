package replica_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func grant(n byte, role commit.Role) func(*crdt.Tx) {
	return func(tx *crdt.Tx) { tx.Grant(authorOf(n), role) }
}

// handOver brings a document's commits to another person in an archive.
func (l *lab) handOver(d *replica.Doc, to *person) *replica.Doc {
	l.t.Helper()
	var b bytes.Buffer
	if err := d.Export(l.ctx, &b); err != nil {
		l.t.Fatal(err)
	}
	theirs, err := to.Import(l.ctx, &b, "")
	if err != nil {
		l.t.Fatal(err)
	}
	return theirs
}

func writeNotes(t *testing.T, d *replica.Doc) {
	t.Helper()
	for i := range 20 {
		edit(t, d, func(tx *crdt.Tx) { tx.Map("notes").Set(fmt.Sprint(i), "work"); tx.Text("body").Insert(0, "x") })
	}
}

// A feud sets a document up so that the victim, person 1, has work that her rival, person 2, has not seen.
// strike then takes that work out of her document.
type feud func(l *lab, victim, rival *person) (d *replica.Doc, strike func())

func removalInReturn(l *lab, victim, rival *person) (*replica.Doc, func()) {
	judge := l.person(3, replica.Options{})
	d := victim.create("", replica.Member{Author: authorOf(2), Role: commit.Manage}, replica.Member{Author: authorOf(3), Role: commit.Manage})
	his := l.handOver(d, rival)
	edit(l.t, d, grant(2, commit.None))
	writeNotes(l.t, d)
	return d, func() {
		edit(l.t, his, grant(1, commit.None))
		l.connect(victim, rival)
		within(l.t, time.Minute, d, his)
		third := l.handOver(d, judge) // whose horizon lets the victim drop her void commits
		compact(l.t, third)
		l.handOver(third, victim)
	}
}

func appointee(l *lab, victim, rival *person) (*replica.Doc, func()) {
	d := victim.create("", replica.Member{Author: authorOf(2), Role: commit.Manage})
	his := l.handOver(d, rival)
	edit(l.t, d, grant(2, commit.None))
	edit(l.t, d, set("title", "hers"))
	return d, func() {
		edit(l.t, his, grant(3, commit.Manage))
		third := l.handOver(his, l.person(3, replica.Options{}))
		for range 20 {
			edit(l.t, third, set("title", "the appointee's"))
		}
		l.handOver(third, victim)
	}
}

// oldHorizon has the removed creator name a horizon on an old copy. If he forgets the history before it, the
// victim gets a base in place of commits.
func oldHorizon(forgets, online bool) feud {
	return func(l *lab, victim, rival *person) (*replica.Doc, func()) {
		his := rival.create("")
		var backup bytes.Buffer
		if err := his.Export(l.ctx, &backup); err != nil {
			l.t.Fatal(err)
		}
		edit(l.t, his, grant(1, commit.Manage))
		d := l.handOver(his, victim)
		edit(l.t, d, grant(2, commit.None))
		writeNotes(l.t, d)
		return d, func() {
			rival.stop()
			rival.host.Close()
			restored := l.person(2, replica.Options{})
			old, err := restored.Import(l.ctx, &backup, "")
			if err != nil {
				l.t.Fatal(err)
			}
			for i := range 40 {
				edit(l.t, old, set("old", i))
			}
			if !forgets {
				l.retire(old, d)
			} else if compact(l.t, old); online {
				l.connect(victim, restored)
				within(l.t, time.Minute, old, d)
			} else {
				l.handOver(old, victim)
			}
		}
	}
}

// retire gives d all commits of person 2's document, and a horizon that he names after them.
func (l *lab) retire(his, d *replica.Doc) {
	l.t.Helper()
	blocks := make(blockMap)
	core := crdt.New(his.ID(), authorOf(2), blocks)
	var all []block.Block
	for c, err := range his.Log(l.ctx) {
		if err != nil {
			l.t.Fatal(err)
		}
		b, _ := c.Encode()
		id, _ := commit.IDOf(b.Cid())
		blocks[id], all = b, append(all, b)
	}
	last := heads(l.t, his)[0]
	_, applied := core.Apply(all, []crdt.Head{{ID: last, Signature: commit.Sign(keyOf(2), his.ID(), last)}})
	named, head, err := core.Retire(keyOf(2), 0)
	if err := errors.Join(applied, err, d.Receive(l.ctx, append(all, named...), head)); err != nil {
		l.t.Fatal(err)
	}
}

type blockMap map[commit.ID]block.Block

func (m blockMap) Block(id commit.ID) (block.Block, error) { return m[id], nil }

// However a removed manager takes work out of a document, its author is told how to get it back, and can
// after a compaction and a restart.
func TestRecoverVoidedWork(t *testing.T) {
	for name, f := range map[string]feud{
		"removal in return":  removalInReturn,
		"appointee":          appointee,
		"horizon":            oldHorizon(false, false),
		"base from a peer":   oldHorizon(true, true),
		"base in an archive": oldHorizon(true, false),
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, func(l *lab) {
				var log bytes.Buffer
				victim := l.person(1, replica.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
				d, strike := f(l, victim, l.person(2, replica.Options{}))
				work, version := view(t, d), heads(t, d)
				if list, err := d.Recoverable(l.ctx); len(list) > 0 || err != nil {
					t.Errorf("before the strike: %v, %v", list, err)
				}
				strike()
				if reflect.DeepEqual(view(t, d), work) {
					t.Fatal("the strike has changed nothing")
				}
				if err := d.Rebuild(l.ctx); err != nil { // from the log alone, as after a crash
					t.Fatal(err)
				}
				if past, err := d.At(l.ctx, version...); err != nil || !reflect.DeepEqual(past.View(), work) {
					t.Errorf("At does not show the work before a compaction: %v", err)
				}
				length(t, d)
				compact(t, d)
				compact(t, d)
				victim = l.reopen(victim, 1)
				d = victim.open(d.ID().String())
				if _, err := d.At(l.ctx, d.ID()); !errors.Is(err, crdt.ErrBeforeHorizon) {
					t.Errorf("the history is not forgotten: %v", err)
				}
				if command := fmt.Sprintf("p2pnode doc fork %s NEW %s", d.ID(), version[0]); !strings.Contains(log.String(), command) {
					t.Errorf("the log lacks %q:\n%s", command, &log)
				}
				checkRecovery(l, d, version, work)
			})
		})
	}
}

func checkRecovery(l *lab, d *replica.Doc, version []commit.ID, work map[string]any) {
	t := l.t
	t.Helper()
	if list, err := d.Recoverable(l.ctx); err != nil || !reflect.DeepEqual(list, [][]commit.ID{version}) {
		t.Errorf("recoverable: got %v, %v, want %v", list, err, version)
	}
	if role, _ := d.Role(l.ctx, authorOf(1)); role < commit.Write {
		_, err := d.Update(l.ctx, func(*crdt.Tx) error { return nil })
		if !errors.Is(err, crdt.ErrRole) || !strings.Contains(err.Error(), version[0].String()) {
			t.Errorf("a refused edit says %v", err)
		}
	}
	if past, err := d.At(l.ctx, version...); err != nil || !reflect.DeepEqual(past.View(), work) {
		t.Errorf("At does not show the work: %v", err)
	}
	for range 2 {
		fork, err := d.Fork(l.ctx, "", version...)
		if err != nil {
			t.Fatal(err)
		}
		if got := view(t, fork); !reflect.DeepEqual(got, work) {
			t.Errorf("the fork has %v, want %v", got, work)
		}
		edit(t, fork, grant(3, commit.Write))
	}
	if list, err := d.Recoverable(l.ctx); len(list) > 0 || err != nil {
		t.Errorf("after the fork: %v, %v", list, err)
	}
}

// Until the node compacts, the older versions that a horizon has excluded can be read too, and a
// newcomer still gets the document.
func TestAtExcludedCommit(t *testing.T) {
	inLab(t, func(l *lab) {
		victim := l.person(1, replica.Options{})
		d, strike := oldHorizon(false, false)(l, victim, l.person(2, replica.Options{}))
		older, then := heads(t, d), view(t, d)
		edit(t, d, set("later", true))
		strike()
		if past, err := d.At(l.ctx, older...); err != nil || !reflect.DeepEqual(past.View(), then) {
			t.Errorf("At does not show the older version: %v", err)
		}
		fresh := l.person(4, replica.Options{})
		l.connect(victim, fresh)
		within(t, time.Minute, d, fresh.open(d.ID().String()))
		if _, err := d.Fork(l.ctx, "", commit.ID{1}); !errors.Is(err, crdt.ErrMissing) {
			t.Errorf("a fork of an unknown commit: %v", err)
		}
	})
}

// An ordinary removal saves a version for the removed writer alone, and Forget removes it.
func TestRemovalRescuesOwnWorkOnly(t *testing.T) {
	inLab(t, func(l *lab) {
		owner, removed, reader := l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})
		empty := left(t, removed.store)
		d := owner.create("", writer(2))
		his := l.handOver(d, removed)
		writeNotes(t, his)
		read := l.handOver(his, reader)
		edit(t, d, grant(2, commit.None))
		l.handOver(d, reader)
		l.handOver(d, removed)
		l.handOver(his, owner)
		for doc, want := range map[*replica.Doc]int{d: 0, read: 0, his: 1} {
			if list, err := doc.Recoverable(l.ctx); len(list) != want || err != nil {
				t.Errorf("got %v, %v, want %d versions", list, err, want)
			}
		}
		if err := removed.Forget(l.ctx, d.ID().String()); err != nil || left(t, removed.store) != empty {
			t.Errorf("Forget leaves %d keys: %v", left(t, removed.store)-empty, err)
		}
	})
}

// An edit that is acknowledged in the same write as the commit that voids it is saved too.
func TestRescueHoldsPendingEdits(t *testing.T) {
	inLab(t, func(l *lab) {
		owner, removed := l.person(1, replica.Options{}), l.person(2, replica.Options{Window: time.Minute})
		d := owner.create("", writer(2))
		his := l.handOver(d, removed)
		edit(t, d, grant(2, commit.None))
		done := make(chan error)
		go func() {
			_, err := his.Update(l.ctx, func(tx *crdt.Tx) error { tx.Set("k", "late"); return nil })
			done <- err
		}()
		synctest.Wait()
		l.handOver(d, removed)
		edited := <-done
		list, err := his.Recoverable(l.ctx)
		if edited != nil || err != nil || len(list) != 1 {
			t.Fatalf("edit: %v; recoverable: %v, %v", edited, list, err)
		}
		checkRecovery(l, his, list[0], map[string]any{"k": "late"})
	})
}

// A removed manager cannot use up the slots that a member's own work needs.
func TestRescuesAreLimited(t *testing.T) {
	inLab(t, func(l *lab) {
		victim, rival := l.person(1, replica.Options{}), l.person(2, replica.Options{})
		d := victim.create("", replica.Member{Author: authorOf(2), Role: commit.Manage})
		his := l.handOver(d, rival)
		edit(t, d, grant(2, commit.None))
		for i := range byte(12) {
			edit(t, his, grant(10+i, commit.Read))
			l.handOver(his, victim)
		}
		writeNotes(t, d)
		version := heads(t, d)
		edit(t, his, grant(1, commit.None))
		l.handOver(his, victim)
		if list, err := d.Recoverable(l.ctx); err != nil || len(list) != 5 || !reflect.DeepEqual(list[4], version) {
			t.Errorf("got %v, %v, want four versions and %v", list, err, version)
		}
	})
}

// Whenever Compact forgets nothing, it says why.
func TestCompactExplains(t *testing.T) {
	inLab(t, func(l *lab) {
		people := []*person{l.person(1, replica.Options{}), l.person(2, replica.Options{}), l.person(3, replica.Options{})}
		founder := people[0].create("", writer(3))
		check := func(d *replica.Doc, want error, says string) {
			t.Helper()
			c, err := d.Compact(l.ctx)
			if !errors.Is(err, want) || c.Forgotten > 0 || !strings.Contains(fmt.Sprint(c.Reason, err), says) {
				t.Errorf("got %+v, %v, want %v and %q", c, err, want, says)
			}
		}
		check(founder, nil, "too short")
		edit(t, founder, grant(2, commit.Manage))
		writeNotes(t, founder)
		heir, writer := l.handOver(founder, people[1]), l.handOver(founder, people[2])
		check(heir, crdt.ErrRole, authorOf(1).String()+" must compact")
		check(writer, nil, authorOf(1).String()+" must compact")
		check(founder, nil, "awaits 2")

		reader := l.person(4, replica.Options{})
		for _, p := range people[1:] { // both agree, and neither has seen the other
			d := l.handOver(founder, p)
			check(d, nil, "awaits 1")
			l.handOver(d, reader)
		}
		check(reader.open(founder.ID().String()), nil, "once more")

		edit(t, heir, grant(1, commit.None))
		l.handOver(writer, people[1])
		if c := compact(t, heir); c.Forgotten == 0 || c.Reason != "" {
			t.Errorf("the founder's last horizon: %+v", c)
		}
		check(heir, crdt.ErrRole, "p2pnode doc fork")
	})
}

func TestLastManagerStays(t *testing.T) {
	inLab(t, func(l *lab) {
		d := l.person(1, replica.Options{}).create("")
		if _, err := d.Invite(l.ctx, authorOf(1), commit.Write); !errors.Is(err, crdt.ErrRole) {
			t.Errorf("Invite with the own key: %v", err)
		}
		if _, err := d.Share(l.ctx, commit.Manage+1); err == nil {
			t.Error("a ticket for no such role")
		}
		if _, err := d.Share(l.ctx, commit.Write); err != nil {
			t.Error(err)
		}
	})
}

func TestRecoveryCommandOfAPrivateDocument(t *testing.T) {
	inLab(t, func(l *lab) {
		var log bytes.Buffer
		ann := l.person(1, replica.Options{})
		bob := l.person(2, replica.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		a := ann.found(grantTo(2, commit.Write))
		b := bob.copyOf(a)
		late := edit(l.t, b, set("title", "by Bob"))
		must.Get(a.SetRole(l.ctx, bob.Author(), commit.Read))
		bob.copyOf(a)
		bob.stop()
		if want := fmt.Sprintf("p2pnode doc fork --private %s NEW %s", b.ID(), late); !strings.Contains(log.String(), want) {
			l.t.Errorf("the log lacks %q:\n%s", want, &log)
		}
	})
}
