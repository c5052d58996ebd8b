package replica_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/broken"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// The histories of package workspace try its rules, one write at a time. These have whole replicas in virtual time, and so
// also try the waits and limits. A seed fixes the steps, but not the order of goroutines.

var (
	teamHistories = flag.Uint64("histories", testbed.Size[uint64](3, 20), "the number of seeded histories of a workspace")
	teamSeed      = flag.Uint64("histories.first", 0, "the seed of the first")
	teamLong      = flag.Uint64("histories.long", 0, "the number of histories in TestLongHistories")
)

// story is one history. Person 0 owns the workspace, 1 manages it, and 2 and 3 begin as writers.
type story struct {
	*lab
	rand     *rand.Rand
	key      replica.RecoveryKey
	people   []*person
	pages    []commit.ID
	keeper   *person // or nil
	guests   byte
	notes    []*note
	changes  []*roleChange
	horizons []horizon
	lastEdit commit.ID
	givenUp  givenUp
	isSlow   [4]bool // by person: the line takes seconds for a note
	life
	readers readers
	trace   []string
}

// horizon is a compaction that needed no vote of a person, who was no writer then. It excludes that person's edits of
// an older copy, whatever a later removal does.
type horizon struct {
	page    commit.ID
	heads   []commit.ID
	without int
}

// note is an edit that sets a key of its own.
type note struct {
	page   commit.ID
	key    string
	author int
	judged bool // a removal or demotion of its author has followed, or a horizon excludes it

	commit   commit.ID
	accepted []int // the writers that have shown it
	isKept   bool  // the keeper has had it, unaware of any such change
	isBarred bool  // everybody else knew that its author was removed, and nobody has invited it since
}

// roleChange is a removal or demotion.
type roleChange struct {
	commit     commit.ID
	target     int
	concurrent bool    // with another of the same target
	promised   []*note // that the remover had, or an online device that repeats nothing and has not used up its time
}

// givenUp is a log that notes the documents of which a removal has not fetched an online device's version.
type givenUp struct{ docs sync.Map }

func (g *givenUp) Enabled(_ context.Context, l slog.Level) bool { return l == slog.LevelWarn }
func (g *givenUp) WithAttrs([]slog.Attr) slog.Handler           { return g }
func (g *givenUp) WithGroup(string) slog.Handler                { return g }

func (g *givenUp) Handle(_ context.Context, r slog.Record) error {
	for a := range r.Attrs {
		if a.Key == "doc" && strings.Contains(r.Message, "goes on without") {
			g.docs.Store(a.Value.Any(), true)
		}
	}
	return nil
}

func TestWorkspaceHistories(t *testing.T) {
	promised := 0
	seeds := []uint64{
		19629,         // a member on a full line closes its connection while it is asked
		1799057989969, // a supplier hears of a removal between its offer and the pull
		1799057997431, // two horizons under concurrent epochs
	}
	for n := range *teamHistories {
		seeds = append(seeds, *teamSeed+n)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &story{rand: rand.New(rand.NewPCG(seed, 0)), key: replica.NewRecoveryKey(), life: newLife(seed), readers: newReaders(seed)}
			defer func() {
				if t.Failed() {
					t.Logf("-histories.first %d:\n%s", seed, strings.Join(s.trace, "\n"))
				}
			}()
			latency := choose(s, 5*time.Millisecond, 40*time.Millisecond, 300*time.Millisecond)
			inLabWith(t, latency, func(l *lab) {
				s.begin(l)
				for i := range 10 {
					if s.adoption == adoptsHalfway && i == 5 {
						s.ownNewPages()
					}
					s.step()
					s.noteAccepted()
					s.live()
					s.readers.visit(s.people)
				}
				if s.keeper != nil {
					s.revokeBehindKeeper()
				}
				s.heal()
				promised += s.check()
				s.checkLife()
				s.readers.checkAll(s.people)
				s.end()
			})
		})
	}
	t.Logf("%d edits have outlasted a removal or demotion as promised", promised)
}

// TestLongHistories plays many histories with cached signatures. Virtual time is cheapest on one thread, so each
// processor gets a process of its own.
func TestLongHistories(t *testing.T) {
	if *teamLong == 0 {
		t.Skip("set -histories.long")
	}
	cached := broken.Bug{Name: "cached-signatures", Edits: broken.CachedSignatures(), Package: "crdt/replica", Test: "TestWorkspaceHistories"}
	root := must.Get(broken.Root(t.Context()))
	processes := uint64(runtime.GOMAXPROCS(0))

	for i := range processes {
		from, to := *teamLong*i/processes, *teamLong*(i+1)/processes
		flags := []string{"-timeout=0", "-cpu=1", fmt.Sprint("-histories.first=", *teamSeed+from), fmt.Sprint("-histories=", to-from)}
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			if failures, err := cached.RunTest(t.Context(), root, t.TempDir(), flags...); failures != "" || err != nil {
				t.Error(failures, err)
			}
		})
	}
}

func choose[T any](s *story, list ...T) T { return list[s.rand.IntN(len(list))] }

func (s *story) log(format string, args ...any) {
	s.trace = append(s.trace, time.Now().Format("04:05 ")+fmt.Sprintf(format, args...))
}

// done reports whether a step has succeeded. The rules may refuse it; any other error is a failure.
func (s *story) done(err error) bool {
	s.t.Helper()
	refusals := []error{nil, crdt.ErrRole, crdt.ErrLocked, crdt.ErrMember, replica.ErrHeld, replica.ErrUnconfirmed, replica.ErrUnknown, replica.ErrEmpty}
	if !slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) }) {
		s.t.Fatal(err)
	}
	return err == nil
}

func (s *story) begin(l *lab) {
	s.lab = l
	for n := range byte(4) {
		s.people = append(s.people, s.person(n+1, s.options()))
	}
	members := []commit.Grant{grantTo(2, commit.Manage), grantTo(3, commit.Write), grantTo(4, commit.Write)}
	must.Get(s.people[0].CreateWorkspace(s.ctx, "acme", replica.PrivateOptions{Recovery: s.key.Card(), Members: members}))
	if s.dice.IntN(4) == 0 {
		s.hireKeeper()
	}
	if s.adoption == adoptsFirst {
		s.ownNewPages()
	}
	for _, p := range s.people[1:] {
		must.Get(s.people[0].carry("acme", p).Confirm(s.ctx))
	}
	s.connect(s.devices()...)
	s.create(choose(s, 0, 2, 2))
	time.Sleep(10 * time.Second) // of virtual time, as all waits here
}

func (s *story) step() {
	anyone, manager, writer := s.rand.IntN(4), s.rand.IntN(2), choose(s, 2, 2, 3)
	switch n := s.rand.IntN(100); {
	case n < 20:
		s.write(writer)
	case n < 25:
		s.create(anyone)
	case n < 35:
		s.setOnline(anyone, !s.people[anyone].Online())
	case n < 43:
		s.slowDown(anyone)
	case n < 53:
		s.restart(anyone)
	case n < 57:
		s.hostGuests(manager)
	case n < 66:
		s.compactPage(manager, choose(s, s.pages...), manager, 1-manager)
	case n < 75:
		s.invite(manager, writer)
	case n < 86:
		s.revoke(manager, writer)
	default: // a holiday, after which the manager acts at once
		s.setOnline(manager, false)
		s.write(writer)
		time.Sleep(5 * time.Second)
		s.setOnline(writer, choose(s, true, false))
		s.slowDown(manager)
		s.setOnline(manager, true)
		s.revoke(manager, writer)
	}
	time.Sleep(choose(s, 0, time.Second, 8*time.Second))
}

func (s *story) setOnline(who int, online bool) {
	s.log("%d is online: %t", who, online)
	s.people[who].SetOnline(online)
}

func (s *story) slowDown(who int) {
	line := choose(s, fabric.Line{Down: 24_000}, fabric.Line{Down: 24_000, Up: 24_000}, fabric.Line{Down: 2_000_000})
	s.log("%d has %d bit/s down, %d up", who, line.Down, line.Up)
	s.people[who].nic.SetLine(line)
	s.isSlow[who] = line.Down == 24_000
}

func (s *story) restart(who int) {
	s.log("%d restarts", who)
	p := s.people[who]
	p.stop()
	p.run(byte(who+1), s.options())
}

func (s *story) create(who int) {
	d, err := s.people[who].acme().Create(s.ctx, s.nextName())
	if s.done(err) {
		s.notePage(who, d, s.nextName())
	}
}

// put edits a person's copy of a page, if the person has one and may write.
func (s *story) put(who int, page commit.ID, edit func(*crdt.Tx)) bool {
	d, err := s.people[who].Lookup(page)
	if err == nil {
		s.lastEdit, err = d.Update(s.ctx, func(tx *crdt.Tx) error { edit(tx); return nil })
	}
	return s.done(err)
}

func (s *story) write(who int) {
	s.writeIn(who, choose(s, s.pages...), choose(s, 10, 30_000)) // the latter takes ten seconds on a slow line
}

func (s *story) writeIn(who int, page commit.ID, size int) {
	n := &note{page: page, key: fmt.Sprint("note", len(s.notes)), author: who}
	text := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(len(s.notes))}).Read(text)
	edit := func(tx *crdt.Tx) {
		tx.Set(n.key, text)
		jot(n.key + " ")(tx)
	}
	if s.put(who, n.page, edit) {
		s.log("%d writes %s of %d bytes in page%d", who, n.key, len(text), slices.Index(s.pages, n.page))
		n.judged = s.missesHorizon(who, n.page)
		n.commit = s.lastEdit
		n.isBarred = s.isShunned(who)
		s.notes = append(s.notes, n)
	}
}

func (s *story) missesHorizon(who int, page commit.ID) bool {
	d := must.Get(s.people[who].Lookup(page))
	return slices.ContainsFunc(s.horizons, func(h horizon) bool {
		return h.page == page && h.without == who && !must.Get(d.Has(s.ctx, h.heads...))
	})
}

func (s *story) noteHorizon(by int, d *replica.Doc) {
	for who := range s.people {
		if s.role(by, who) >= commit.Write {
			continue
		}
		s.horizons = append(s.horizons, horizon{d.ID(), must.Get(d.Heads(s.ctx)), who})

		// The person may have written already, unaware of having lost the role.
		for _, n := range s.notes {
			if n.author == who && n.page == d.ID() && !s.shows(by, n) {
				n.judged = true
			}
		}
	}
}

// hostGuests lets readers come and go, now and then many, and some with a second device.
func (s *story) hostGuests(who int) {
	count := 1
	if s.rand.IntN(20) == 0 {
		count = 12
	}
	s.log("%d hosts %d guests", who, count)
	for range count {
		s.guests++
		card := deviceOf(10+s.guests, 10+s.guests)
		w := s.people[who].acme()
		s.done(failure(w.Index().InviteCard(s.ctx, card, commit.Read)))
		if s.guests%4 == 2 {
			s.done(failure(w.Index().AddDevice(s.ctx, deviceOf(130+s.guests, 10+s.guests))))
		}
		_, _, err := w.Remove(s.ctx, card.Device, replica.WorkspaceRemoveOptions{})
		s.done(err)
	}
}

// compactPage gives a page enough commits for a horizon, and has some people drop its history if all writers vote.
func (s *story) compactPage(who int, page commit.ID, droppers ...int) {
	online := s.people[who].Online()
	s.people[who].SetOnline(false) // one bundle is cheaper than a message for each commit
	for i := range 12 {
		if !s.put(who, page, set("filler", i)) {
			break
		}
	}
	s.people[who].SetOnline(online)

	for i, p := range append([]int{who}, droppers...) {
		if d, err := s.people[p].Lookup(page); err == nil {
			c, err := d.CompactNow(s.ctx)
			s.done(err)
			s.log("%d compacts page%d by %d commits", p, slices.Index(s.pages, page), c.Forgotten)
			if c.Forgotten > 0 {
				s.noteHorizon(p, d)
			}
		}
		if i == 0 {
			time.Sleep(15 * time.Second)
		}
	}
}

// revokeBehindKeeper has the keeper alone confirm a note. It is away while the author loses its role and the others compact.
func (s *story) revokeBehindKeeper() {
	s.heal()
	page, writer := choose(s, s.pages...), choose(s, 2, 3)
	s.log("only %d and the keeper are online", writer)
	offline(s.people...)
	s.people[writer].SetOnline(true)
	s.writeIn(writer, page, 10)
	time.Sleep(40 * time.Second)
	s.noteAccepted()

	s.log("the keeper is away")
	offline(s.keeper, s.people[writer])
	others := slices.DeleteFunc([]int{0, 1, 2, 3}, func(who int) bool { return who == writer })
	for _, who := range others {
		s.setOnline(who, true)
	}
	s.revoke(choose(s, 0, 1), writer)
	time.Sleep(15 * time.Second)
	s.compactPage(choose(s, 0, 1), page, others...)
	s.keeper.SetOnline(true)
}

func (s *story) invite(by, target int) {
	s.log("%d makes %d a writer", by, target)
	for _, n := range s.notes {
		n.isBarred = n.isBarred && n.author != target
	}
	s.done(failure(s.people[by].acme().Index().InviteCard(s.ctx, s.people[target].Card(), commit.Write)))
}

// role returns one person's role in another's index.
func (s *story) role(in, of int) commit.Role {
	return must.Get(s.people[in].acme().Index().Role(s.ctx, s.people[of].Author()))
}

func (s *story) shows(who int, n *note) bool {
	d, err := s.people[who].Lookup(n.page)
	if err != nil {
		return false
	}
	_, ok, _ := d.Get(s.ctx, n.key)
	return ok
}

// isShunned reports whether all other devices know that a person is no member.
func (s *story) isShunned(who int) bool {
	return !slices.ContainsFunc(s.devices(), func(p *person) bool {
		index, err := p.Lookup(s.people[0].acme().Index().ID())
		return p != s.people[who] && (err != nil || must.Get(index.Role(s.ctx, s.people[who].Author())) > commit.None)
	})
}

// noteAccepted records which writers show each note, and whether the keeper has it as a valid one.
func (s *story) noteAccepted() {
	synctest.Wait()
	for _, n := range s.notes {
		for who := range s.people {
			if s.role(who, who) >= commit.Write && !slices.Contains(n.accepted, who) && s.shows(who, n) {
				n.accepted = append(n.accepted, who)
			}
		}
		if s.keeper == nil {
			continue
		}
		if d, err := s.keeper.Lookup(n.page); err == nil {
			has, _ := d.Has(s.ctx, n.commit) // it may have just been dropped
			role, _ := d.Role(s.ctx, s.people[n.author].Author())
			n.isKept = n.isKept || (has && role >= commit.Write)
		}
	}
}

// reachable returns the notes of a target that the remover has, or that a reader or the target has who is online with it,
// by holder.
func (s *story) reachable(by, target int) map[int][]*note {
	synctest.Wait()
	notes := make(map[int][]*note)
	for who, p := range s.people {
		isMember := min(s.role(0, who), s.role(1, who), s.role(who, who)) > commit.None
		_, removed := p.acme().Index().Removed()
		repeats := who != target && s.role(by, who) >= commit.Write
		isReached := isMember && !repeats && !removed && p.Online() && s.people[by].Online()
		for _, n := range s.notes {
			if (who == by || isReached) && n.author == target && !n.judged && s.shows(who, n) && !s.awaitsGrant(by, n) {
				notes[who] = append(notes[who], n)
			}
		}
	}
	return notes
}

// awaitsGrant reports whether an earlier revocation still holds in a note's page, as the remover has it. A new grant cannot
// reach the page of a removed creator without the recovery key, so the note is void already.
func (s *story) awaitsGrant(by int, n *note) bool {
	d, err := s.people[by].Lookup(n.page)
	if err != nil || !slices.ContainsFunc(s.changes, func(x *roleChange) bool { return x.target == n.author }) {
		return false
	}
	role, err := d.Role(s.ctx, s.people[n.author].Author())
	return err == nil && role < commit.Write
}

func (s *story) revoke(by, target int) {
	x := &roleChange{target: target}
	var held map[int][]*note
	if min(s.role(0, target), s.role(1, target)) >= commit.Write { // or they may be void already
		held = s.reachable(by, target)
	}
	role := choose(s, commit.None, commit.Read)
	index := s.people[by].acme().Index()
	s.log("%d gives %d the role %s", by, target, role)

	s.givenUp.docs.Clear()
	began := time.Now()
	var err error
	x.commit, err = index.SetRole(s.ctx, s.people[target].Author(), role)
	if x.commit == (commit.ID{}) {
		s.done(err)
		return
	}

	// Concurrent demotions end each other's grants, so the wait may have shown that a holder is no member.
	for holder, notes := range held {
		if holder != target && s.role(by, holder) == commit.None && s.hasConcurrentChanges(holder) {
			continue
		}

		// Only a slow line can use up the wait, and the target has two minutes.
		mayRunOut := holder != by && (s.isSlow[by] || s.isSlow[holder]) && (holder != target || time.Since(began) >= 2*time.Minute)
		for _, n := range notes {
			if _, isLogged := s.givenUp.docs.Load(n.page); !slices.Contains(x.promised, n) && !(isLogged && mayRunOut) {
				x.promised = append(x.promised, n)
			}
		}
	}

	for _, n := range s.notes {
		n.judged = n.judged || n.author == target
	}
	for _, earlier := range s.changes {
		if earlier.target == target && !must.Get(index.Has(s.ctx, earlier.commit)) {
			earlier.concurrent = true
			x.concurrent = true
		}
	}
	s.changes = append(s.changes, x)
}

func (s *story) hasConcurrentChanges(target int) bool {
	return slices.ContainsFunc(s.changes, func(x *roleChange) bool { return x.target == target && x.concurrent })
}

func (s *story) members() (list []int) {
	for who := range s.people {
		if s.role(0, who) > commit.None {
			list = append(list, who)
		}
	}
	return list
}

// heal brings everybody online, and takes the manual's steps until nothing is pending.
func (s *story) heal() {
	s.log("all are back")
	for _, p := range s.people {
		p.nic.SetLine(fabric.Line{})
		p.SetOnline(true)
	}
	for range 8 {
		time.Sleep(15 * time.Second)
		must.Get(s.people[0].acme().Settle(s.ctx, s.settleOptions()))
		s.discardSpared()
		time.Sleep(5 * time.Second)

		complete := true
		for _, who := range s.members() {
			pending, err := s.people[who].acme().Pending(s.ctx)
			complete = s.done(err) && complete && len(pending) == 0
			for _, d := range pending {
				s.remedy(who, d)
			}
		}
		if complete && s.agree() {
			return
		}
	}
	s.t.Error("the documented steps leave a page incomplete")
}

func (s *story) remedy(who int, d replica.PendingDoc) {
	s.log("%d needs %s for page%d", who, d.Need, slices.Index(s.pages, d.ID))
	p := s.people[who]
	has := func(member int) bool { return failure(s.people[member].Lookup(d.ID)) == nil }
	switch d.Need {
	case replica.NeedFetch:
		if !slices.ContainsFunc(s.members(), has) {
			s.done(p.acme().Unlist(s.ctx, d.ID.String()))
		}
	case replica.NeedCopy:
		s.done(p.Forget(s.ctx, d.ID.String()))
		s.forgotten[copyOfPage{who, d.ID}] = true
	}
}

// agree reports whether all members have the owner's version of each page that the owner has.
func (s *story) agree() bool {
	for i, page := range s.pages {
		own, err := s.people[0].Lookup(page)
		if err != nil || !s.isListed(0, page) { // each device drops a deleted page in its own time
			continue
		}
		for _, who := range s.members() {
			if d, err := s.people[who].Lookup(page); err != nil || !same(s.t, own, d) {
				s.log("%d differs in page%d", who, i)
				return false
			}
		}
	}
	return true
}

// check returns the number of edits that had to stay.
func (s *story) check() (promised int) {
	hasLostRole := func(who int) bool {
		return slices.ContainsFunc(s.changes, func(x *roleChange) bool { return x.target == who })
	}
	for _, n := range s.notes {
		remaining := slices.DeleteFunc(slices.Clone(n.accepted), hasLostRole)
		mustStay := (len(remaining) > 0 || n.isKept) && !s.mayBeLost(n.page)
		if mustStay && hasLostRole(n.author) {
			promised++
		}
		if mustStay && !s.shows(0, n) {
			s.t.Errorf("%s is lost, although the writers %v had accepted it; the keeper had it: %t", n.key, remaining, n.isKept)
		}
		if n.isBarred && s.role(0, n.author) == commit.None && s.shows(0, n) {
			s.t.Errorf("%s is shown, although everybody knew of its author's removal", n.key)
		}
	}

	for _, x := range s.changes {
		if x.concurrent {
			continue
		}
		promised += len(x.promised)
		for _, n := range x.promised {
			if !s.shows(0, n) && !s.mayBeLost(n.page) {
				s.t.Errorf("%s is void, although an online member had it", n.key)
			}
		}
	}
	return promised
}
