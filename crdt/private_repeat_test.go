package crdt_test

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var (
	repeatSeeds = flag.Uint64("repeat.seeds", testbed.Size[uint64](20, 200), "histories in which members repeat void edits")
	repeatFirst = flag.Uint64("repeat.first", 0, "the seed of the first of them")
)

func (d *device) version() (ids []commit.ID) {
	for _, h := range d.heads() {
		ids = append(ids, h.ID)
	}
	return ids
}

// hearing makes a change, and then repeats what that has voided, as package replica does.
func (d *device) hearing(change func()) {
	before := d.version()
	change()
	must.Get(d.RepeatAccepted(before...))
	for d.keep(d.Seal(d.key, 0)) {
	}
}

func (d *device) hear(from *device) { d.hearing(func() { d.pull(from) }) }

func (d *device) dismiss(o *device, cut ...commit.ID) {
	d.t.Helper()
	must.Succeed(d.t, d.amend(crdt.Amendment{Remove: &crdt.Removal{Device: o.card.Device, Cut: cut}}))
}

func (d *device) hasText(want string) {
	d.t.Helper()
	if d.text() != want {
		d.t.Errorf("the text is %q, want %q", d.text(), want)
	}
}

// newStaff returns an owner, two writers, a reader and a keeper, who have the same commits.
func newStaff(t *testing.T) (ann, bob, cem, reader, keeper *device) {
	team := newTeam(t, 6)
	ann, bob, cem, reader, keeper = team[0], team[1], team[2], team[3], team[4]
	for _, g := range []commit.Grant{
		{Card: bob.card, Role: commit.Write}, {Card: cem.card, Role: commit.Write},
		{Card: reader.card, Role: commit.Read}, {Card: keeper.card, Role: commit.Read, Keeper: true},
	} {
		must.Succeed(t, ann.amend(crdt.Amendment{Grants: []commit.Grant{g}}))
	}
	ann.jot(".")
	for _, d := range team[1:5] {
		d.pull(ann)
	}
	return ann, bob, cem, reader, keeper
}

// chronicle is a history with removals. Each edit inserts a word of its own and counts it, or deletes a word.
type chronicle struct {
	*testing.T
	random   *rand.Rand
	people   []*device // the owner, a manager, three writers, a reader, and a keeper or another reader
	entries  []*chronicleEntry
	revoked  map[*device]bool
	cut      map[*device]bool
	returned map[*device]bool
}

type chronicleEntry struct {
	id       commit.ID
	author   *device
	word     string
	deletes  bool
	accepted []*device // the writers and keepers for whom it has had its effect, but for its author
	isSeen   bool      // a revocation of its author follows it
}

func newChronicle(t *testing.T, seed uint64, private bool) *chronicle {
	cryptotest.SetGlobalRandom(t, seed)
	h := &chronicle{
		T: t, random: rand.New(rand.NewPCG(seed, 0)),
		revoked: make(map[*device]bool), cut: make(map[*device]bool), returned: make(map[*device]bool),
	}
	roles := []commit.Role{commit.Manage, commit.Write, commit.Write, commit.Write, commit.Read, commit.Read}
	if !private {
		h.people = newPublicTeam(t, roles...)
		return h
	}

	h.people = newTeam(t, 8)[:7]
	owner := h.people[0]
	for i, role := range roles {
		must.Succeed(t, owner.amend(crdt.Amendment{Grants: []commit.Grant{{Card: h.people[i+1].card, Role: role, Keeper: i == 5}}}))
	}
	owner.jot("")
	for _, d := range h.people[1:] {
		d.pull(owner)
	}
	return h
}

func (h *chronicle) anyOf(people []*device) *device { return people[h.random.IntN(len(people))] }

func (h *chronicle) step() {
	d := h.anyOf(h.people)
	switch n := h.random.IntN(100); {
	case n < 33:
		h.write(h.anyOf(h.people[:5]))
	case n < 83:
		h.sync(d, h.anyOf(h.people))
	case n < 92:
		h.revoke(h.anyOf(h.people[:2]), h.anyOf(h.people[1:5]))
	case n < 94:
		h.invite(h.anyOf(h.people[2:5]))
	default:
		d.reload()
	}
}

func (h *chronicle) write(d *device) {
	e := &chronicleEntry{author: d, word: fmt.Sprintf("<%d>", len(h.entries))}
	words := strings.SplitAfter(d.text(), ">")
	at := h.random.IntN(len(words))
	if e.deletes = words[at] != "" && h.random.IntN(4) == 0; e.deletes {
		e.word = words[at]
	}

	err := d.edit(func(tx *crdt.Tx) {
		text, pos := tx.Text("text"), len(strings.Join(words[:at], ""))
		if e.deletes {
			text.Delete(pos, len(e.word))
			return
		}
		text.Insert(pos, e.word)
		tx.Counter("count").Add(1)
	})
	if errors.Is(err, crdt.ErrRole) || errors.Is(err, crdt.ErrLocked) {
		return
	}
	must.Succeed(h, err)
	e.id, _ = commit.IDOf(d.log[len(d.log)-1].Cid())
	h.entries = append(h.entries, e)
}

// sync passes on all commits, unless one side knows that the other is no member.
func (h *chronicle) sync(to, from *device) {
	if to == from || to.Role(from.card.Device) == commit.None || from.Role(to.card.Device) == commit.None {
		return
	}
	to.hear(from)
	if to.Role(to.card.Device) < commit.Write && !(to == h.people[6] && to.Private()) {
		return
	}
	void := inspect.Void(to.Doc)
	for _, e := range h.entries {
		if e.author != to && to.Has(e.id) && !slices.Contains(void, e.id) && !slices.Contains(e.accepted, to) {
			e.accepted = append(e.accepted, to)
		}
	}
}

func (h *chronicle) revoke(by, target *device) {
	a := crdt.Amendment{Remove: &crdt.Removal{Device: target.card.Device}}
	if h.random.IntN(2) == 0 {
		a.Grants = []commit.Grant{{Card: target.card, Role: commit.Read}}
	}
	if h.random.IntN(8) == 0 && (by.Private() || a.Grants == nil) {
		a.Remove.Cut, _ = by.Version()
	}

	var err error
	by.hearing(func() { err = by.change(a) })
	if errors.Is(err, crdt.ErrRole) || errors.Is(err, crdt.ErrMember) {
		return
	}
	must.Succeed(h, err)
	h.revoked[target] = true
	h.cut[target] = h.cut[target] || len(a.Remove.Cut) > 0
	for _, e := range h.entries {
		e.isSeen = e.isSeen || (e.author == target && by.Has(e.id))
	}
}

func (h *chronicle) invite(target *device) {
	must.Succeed(h, h.people[0].change(crdt.Amendment{Grants: []commit.Grant{{Card: target.card, Role: commit.Write}}}))
	h.returned[target] = true
}

// check ends the history. All members must have the state that a new replica computes, with each accepted edit once.
func (h *chronicle) check() (repeated int) {
	owner := h.people[0]
	for range 3 {
		for _, d := range h.people[1:] {
			h.sync(owner, d)
			h.sync(d, owner)
		}
	}
	fresh := newTeam(h.T, 8)[0]
	fresh.Doc = crdt.New(owner.ID(), owner.card.Device, fresh)
	must.Succeed(h, fresh.Unlock(fresh.key))
	fresh.receive(owner.log, owner.heads())
	for _, d := range append(h.people[1:6:6], fresh) {
		if owner.Role(d.card.Device) > commit.None && string(d.Dump()) != string(owner.Dump()) {
			h.Fatalf("a member shows %q, and the owner %q", d.text(), owner.text())
		}
	}
	if !owner.Private() && !bytes.Equal(must.Get(owner.Snapshot()), must.Get(fresh.Snapshot())) {
		h.Error("the snapshot depends on the order of arrival")
	}

	void := inspect.Void(owner.Doc)
	want := make(map[string]int)
	var count int64
	for _, e := range h.entries {
		hasEffect := owner.Has(e.id) && !slices.Contains(void, e.id)
		h.checkEffect(e, hasEffect)
		switch {
		case hasEffect && e.deletes:
			want[e.word] = 0
		case hasEffect:
			want[e.word] = 1
			count++
		}
	}
	for _, e := range h.entries {
		if got := strings.Count(owner.text(), e.word); got != want[e.word] {
			h.Errorf("%q has %s %d times, want %d", owner.text(), e.word, got, want[e.word])
		}
	}
	if got, _ := owner.View()["count"].(int64); got != count {
		h.Errorf("the count is %d, want %d", got, count)
	}

	for _, w := range owner.LateWork() {
		repeated += len(w.Edits)
	}
	return repeated
}

func (h *chronicle) checkEffect(e *chronicleEntry, hasEffect bool) {
	remains := func(d *device) bool { return !h.revoked[d] }
	if !hasEffect && slices.ContainsFunc(e.accepted, remains) && !h.cut[e.author] {
		h.Errorf("an edit of %s is lost, though a remaining writer or the keeper had accepted it", e.word)
	}
	isOut := h.people[0].Role(e.author.card.Device) < commit.Write && !h.returned[e.author]
	if hasEffect && isOut && len(e.accepted) == 0 && !e.isSeen {
		h.Errorf("an edit of %s counts, though nobody had accepted it", e.word)
	}
}

func TestAcceptedEditsOutlastRemovals(t *testing.T) {
	for _, kind := range []string{"private", "public"} {
		repeated := 0
		for i := range *repeatSeeds {
			t.Run(fmt.Sprint(kind, "/", *repeatFirst+i), func(t *testing.T) {
				h := newChronicle(t, *repeatFirst+i, kind == "private")
				for range 60 {
					h.step()
				}
				repeated += h.check()
			})
		}
		t.Logf("%d edits were repeated in %s documents", repeated, kind)
	}
}

func TestRepeatedEditStaysVoidInTheLog(t *testing.T) {
	ann, bob, cem, _, _ := newStaff(t)
	bob.jot("late")
	cem.hear(bob)
	ann.dismiss(bob)
	cem.hear(ann)
	ann.hear(cem)
	ann.hasText("late.")
	for e, err := range ann.Commits() {
		if isBobs := e.Author == bob.card.Device; err != nil || e.Void != isBobs || e.Repeated != isBobs {
			t.Errorf("the log has %+v: %v", e, err)
		}
	}
	if !commit.IsExtended(cem.log[len(cem.log)-1]) {
		t.Error("release 0.6.0 would not refuse the repeat")
	}
}

func TestOnlyWritersAndKeepersRepeat(t *testing.T) {
	ann, bob, _, reader, keeper := newStaff(t)
	bob.jot("late")
	reader.hear(bob)
	keeper.hear(bob)
	ann.dismiss(bob)
	reader.hear(ann)
	ann.hear(reader)
	ann.hasText(".")

	keeper.hear(ann)
	repeat, _, err := commit.Decode(keeper.log[len(keeper.log)-1])
	must.Succeed(t, err)
	repeat.Author = reader.card.Device
	forged := must.Get(repeat.Encode())
	id, _ := commit.IDOf(forged.Cid())
	report := must.Get(ann.Apply([]block.Block{forged}, []crdt.Head{{ID: id, Signature: commit.Sign(reader.key, ann.ID(), id)}}))
	if len(report.Rejected) != 1 || !errors.Is(report.Rejected[0].Err, crdt.ErrRole) {
		t.Errorf("a reader's repeat gives %+v", report)
	}

	ann.hear(keeper)
	ann.hasText("late.")
}

func TestRepeatOfARemovedKeeperDoesNotCount(t *testing.T) {
	ann, bob, _, _, keeper := newStaff(t)
	bob.jot("late")
	keeper.hear(bob)
	ann.dismiss(bob)
	keeper.hear(ann)
	ann.dismiss(keeper)
	ann.hear(keeper)
	ann.hasText(".")
}

// Cem cannot read the edit yet, so his repeat does not follow it, and arrives before it.
func TestRepeatNamesALockedEdit(t *testing.T) {
	team := newTeam(t, 4)
	ann, bob, cem := team[0], team[1], team[2]
	ann.admit(bob, commit.Write)
	bob.jot("late") // under a key of his own
	ann.admit(cem, commit.Write)
	cem.hear(bob)
	ann.dismiss(bob)
	cem.hear(ann)

	repeat := cem.log[len(cem.log)-1]
	id, _ := commit.IDOf(repeat.Cid())
	signed := slices.DeleteFunc(cem.heads(), func(h crdt.Head) bool { return h.ID != id })
	isEdit := func(b block.Block) bool { return b.Cid() == bob.log[len(bob.log)-1].Cid() }
	ann.receive(slices.DeleteFunc(slices.Clone(cem.log), isEdit), signed)
	if !ann.Has(id) || ann.text() != "" {
		t.Fatalf("the repeat alone gives %q", ann.text())
	}

	ann.reload()
	ann.hear(cem)
	cem.hear(ann)
	ann.hasText("late")
	cem.hasText("late")
}

// Whether the repeat comes before the votes or after them, all replicas show the edit, and can compact afterwards.
func TestRepeatMeetsAHorizon(t *testing.T) {
	for _, byKeeper := range []bool{false, true} {
		ann, bob, cem, reader, keeper := newStaff(t)
		holder, want := cem, "late."
		if byKeeper { // it has no vote, and is away until the horizon is in effect
			holder = keeper
		}
		bob.jot("late")
		reader.hear(bob)
		holder.hear(bob)
		ann.dismiss(bob)
		ann.hear(reader)
		must.Succeed(t, ann.retire())

		cem.hear(ann)
		gather(ann, cem, reader)
		if _, inEffect := ann.Horizon(); inEffect != byKeeper {
			t.Fatalf("the horizon is in effect: %t", inEffect)
		}
		keeper.hear(ann)
		must.Succeed(t, reader.compact())
		gather(ann, cem, reader, keeper)
		for _, d := range []*device{ann, cem, reader} {
			d.hasText(want)
		}

		ann.jot("")
		agree(ann, cem, reader, keeper)
		must.Succeed(t, ann.compact())
		ann.reload()
		ann.hasText(want)
	}
}

// Ann has Bob's run, but not its repeat, when she runs the migration again. Hers then follows his.
func TestMigrationThatWasRunAgainBeforeItsRepeatCountsOnce(t *testing.T) {
	ann, bob, cem, reader, _ := newStaff(t)
	sealAll := func(d *device, err error) {
		for must.Succeed(t, err); d.keep(d.Seal(d.key, 0)); {
		}
	}
	migrate := func(d *device) {
		sealAll(d, d.Transact(func(tx *crdt.Tx) error {
			tx.Migrate("greet", func() { tx.Text("text").Insert(0, "Hello"); tx.Counter("count").Add(5) })
			return nil
		}))
	}
	migrate(bob)
	cem.hear(bob)
	reader.hear(bob)
	ann.dismiss(bob)
	ann.hear(reader)
	migrate(ann)

	for _, pair := range [][2]*device{{cem, ann}, {ann, cem}, {cem, ann}, {ann, cem}} {
		d, known := pair[0], len(pair[0].log)
		d.hear(pair[1])
		sealAll(d, d.CorrectUndos(d.log[known:]))
	}
	for _, d := range []*device{ann, cem} {
		if got := fmt.Sprint(d.View()); got != "map[count:5 text:Hello.]" {
			t.Errorf("the document shows %s", got)
		}
	}
}

func TestLateUndoIsRepeated(t *testing.T) {
	ann, bob, cem, _, _ := newStaff(t)
	ann.jot("do not pay")
	bob.hear(ann)
	must.Succeed(t, bob.edit(func(tx *crdt.Tx) { tx.Text("text").Delete(3, 4) }))
	ann.hear(bob)
	for must.Succeed(t, bob.Undo()); bob.keep(bob.Seal(bob.key, 0)); {
	}
	cem.hear(bob)
	must.Succeed(t, cem.edit(func(tx *crdt.Tx) { tx.Text("text").Insert(5, "-") }))

	ann.dismiss(bob)
	cem.hear(ann)
	ann.hear(cem)
	ann.reload()
	ann.hasText("do no-t pay.")
	cem.hasText("do no-t pay.")
}
