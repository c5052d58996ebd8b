package replica_test

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/workspace"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// storyTrashTime is short enough for deletions to expire in the middle of a history.
const storyTrashTime = time.Minute

// life is the part of a story in which pages are deleted. It has its own generator, so a seed keeps its other steps.
type life struct {
	dice      *rand.Rand
	names     map[commit.ID]string
	adoption  adoption
	forgotten map[copyOfPage]bool // as the remedy for NeedCopy
	deleters  map[copyOfPage]bool
	deleted   map[commit.ID]time.Time // when each page was first deleted
	purged    map[commit.ID]bool
	had       map[copyOfPage]bool // since the last look
}

// adoption says when the owner has the workspace own its new pages.
type adoption int

const (
	adoptsNever adoption = iota
	adoptsFirst
	adoptsHalfway
)

type copyOfPage struct {
	who  int
	page commit.ID
}

func newLife(seed uint64) life {
	return life{
		dice: rand.New(rand.NewPCG(seed, 1)), names: make(map[commit.ID]string), deleters: make(map[copyOfPage]bool),
		adoption: []adoption{adoptsNever, adoptsFirst, adoptsNever, adoptsHalfway}[seed%4], forgotten: make(map[copyOfPage]bool),
		deleted: make(map[commit.ID]time.Time), purged: make(map[commit.ID]bool), had: make(map[copyOfPage]bool),
	}
}

func (s *story) options() replica.Options {
	return replica.Options{Locator: new(dialOnly), TrashTime: storyTrashTime, Logger: slog.New(&s.givenUp)}
}

func (s *story) ownNewPages() {
	s.log("the workspace owns its new pages")
	s.expect("own new pages", s.people[0].acme().OwnNewDocs(s.ctx), nil)
}

// settleOptions has the recovery key only if a member may own a page.
func (s *story) settleOptions() replica.SettleOptions {
	if s.adoption == adoptsFirst {
		return replica.SettleOptions{}
	}
	return replica.SettleOptions{Key: &s.key}
}

// live follows each step.
func (s *story) live() {
	who, page := s.dice.IntN(4), s.pages[s.dice.IntN(len(s.pages))]
	switch n := s.dice.IntN(100); {
	case n < 10:
		s.deletePage(who, page)
	case n < 30:
		s.restorePage(who, page)
	case n < 35:
		s.purgePage(who, page)
	case n < 40 && len(s.deleted) > 0:
		time.Sleep(storyTrashTime)
	case n < 45:
		s.done(s.people[who].acme().SetTitle(s.ctx, fmt.Sprint("title ", n, who)))
	case n < 55:
		s.deliver(who)
	case n < 57:
		s.createTwins()
	case n < 58:
		s.copyPage(who, page)
	case n < 60:
		s.restoreBackup(who)
	default:
		s.mergeTwins(who)
		s.mergeTwins(s.dice.IntN(4))
	}
	s.checkCopies()
}

func (s *story) deletePage(who int, page commit.ID) {
	began := time.Now()
	if !s.done(s.people[who].acme().Delete(s.ctx, page.String())) {
		return
	}
	s.log("%d deletes page%d", who, slices.Index(s.pages, page))
	for _, d := range must.Get(s.people[who].acme().Trash(s.ctx)) {
		if s.names[d.ID] == s.names[page] { // merged twins go with their page
			s.noteDeletion(who, d.ID, began)
		}
	}
	s.noteDeletion(who, page, began)
}

func (s *story) noteDeletion(who int, page commit.ID, began time.Time) {
	s.deleters[copyOfPage{who, page}] = true
	if s.deleted[page].IsZero() {
		s.deleted[page] = began
	}
}

func (s *story) restorePage(who int, page commit.ID) {
	_, err := s.people[who].acme().Restore(s.ctx, page.String())
	isTaken := errors.Is(err, replica.ErrName) && len(s.namesakes(page)) > 1
	if !isUnfetched(err) && !isTaken && s.done(err) {
		s.log("%d restores page%d", who, slices.Index(s.pages, page))
	}
}

func (s *story) purgePage(who int, page commit.ID) {
	w := s.people[who].acme()
	if !s.done(w.Purge(s.ctx, page.String())) {
		return
	}
	s.log("%d purges page%d", who, slices.Index(s.pages, page))
	if s.role(who, who) < commit.Manage { // it has only discarded a spared copy
		return
	}

	s.purged[page] = true
	for _, twin := range s.namesakes(page) {
		if !s.deleted[twin].IsZero() && w.Team().Fate(twin) == workspace.Purged { // merged twins go with their page
			s.purged[twin] = true
		}
	}
}

// discardSpared has the members purge the pages that have outlasted their time for unseen edits.
func (s *story) discardSpared() {
	for _, who := range s.members() {
		for _, d := range must.Get(s.people[who].acme().Trash(s.ctx)) {
			if !d.Spared {
				continue
			}
			if !s.mayBeLost(d.ID) {
				s.t.Errorf("%d has page%d as spared before its time", who, slices.Index(s.pages, d.ID))
			}
			s.purgePage(who, d.ID)
		}
	}
}

// end follows the last check. A writer leaves with an edit that nobody has yet, or a member takes the workspace over
// or exports it.
func (s *story) end() {
	writers := slices.DeleteFunc(s.members(), func(who int) bool { return s.role(0, who) != commit.Write })
	switch n := s.dice.IntN(3); {
	case n == 0 && len(writers) > 0:
		s.leave(writers[s.dice.IntN(len(writers))])
	case n == 1:
		members := s.members()
		s.takeOver(members[1+s.dice.IntN(len(members)-1)])
	case n == 2:
		s.checkExport(choose(s, s.members()...))
	}
}

// writeLast makes an edit offline in each page in use, and returns the notes.
func (s *story) writeLast(who int) (notes []*note) {
	s.setOnline(who, false)
	defer s.setOnline(who, true)
	for _, page := range s.pages {
		n := &note{page: page, key: "last", author: who}
		if s.isListed(who, page) && s.put(who, page, set(n.key, true)) {
			notes = append(notes, n)
		}
	}
	return notes
}

// checkDeparture checks that a person is removed in the eyes of another, who shows that person's last edits.
func (s *story) checkDeparture(who, witness int, notes []*note) {
	time.Sleep(2 * time.Minute)
	if role := s.role(witness, who); role != commit.None {
		s.t.Errorf("%d still has the role %s", who, role)
	}
	for _, n := range notes {
		if !s.shows(witness, n) {
			s.t.Errorf("the last edit of %d in page%d is lost", who, slices.Index(s.pages, n.page))
		}
	}
}

func (s *story) leave(who int) {
	absent := s.dice.IntN(2)
	s.setOnline(absent, false)
	notes := s.writeLast(who)
	s.log("%d leaves", who)
	must.Get(s.people[who].acme().Leave(s.ctx, replica.LeaveOptions{}))

	// The manager who has heard of it may go, and leave the removal to the other.
	s.setOnline(1-absent, s.dice.IntN(2) == 0)
	s.setOnline(absent, true)
	time.Sleep(10 * time.Second)
	s.setOnline(1-absent, true)
	s.checkDeparture(who, 0, notes)
}

func (s *story) takeOver(heir int) {
	notes := s.writeLast(0)
	s.log("%d takes over", heir)
	_, pending, err := s.people[heir].acme().TakeOver(s.ctx, s.people[0].Author(), s.key)

	// The heir's new role makes the entry valid of a page whose only copy the heir has forgotten. It is lost, and unlisted.
	pending = slices.DeleteFunc(pending, func(d replica.PendingDoc) bool {
		return s.forgotten[copyOfPage{heir, d.ID}] && s.people[heir].acme().Unlist(s.ctx, d.ID.String()) == nil
	})
	if err != nil || len(pending) > 0 {
		s.t.Errorf("the takeover leaves %v: %v", pending, err)
	}

	// The heir's new role makes its own void deletions valid. Such a page must be in the trash with the last edit.
	notes = slices.DeleteFunc(notes, func(n *note) bool {
		return s.deleters[copyOfPage{heir, n.page}] && !s.isListed(heir, n.page) && s.shows(heir, n)
	})
	s.checkDeparture(0, 1, notes)
}

// deliver checks a confirmed delivery: some other person must have the version of each page in use.
func (s *story) deliver(who int) {
	w := s.people[who].acme()
	versions := make(map[commit.ID][]commit.ID)
	for _, page := range s.pages {
		d, err := s.people[who].Lookup(page)
		if err == nil && s.isListed(who, page) && s.hasWritten(who, page) {
			versions[page], _ = d.Heads(s.ctx) // it may have just been dropped
		}
	}
	if w.WaitDelivered(s.briefly()) != nil {
		return
	}

	s.log("%d has delivered", who)
	for page, heads := range versions {
		has := func(p *person) bool {
			d, err := p.Lookup(page)
			if err != nil || p == s.people[who] {
				return false
			}
			stored, _ := d.Has(s.ctx, heads...)
			return stored
		}
		isCompacted := slices.ContainsFunc(s.horizons, func(h horizon) bool { return h.page == page })
		if !slices.ContainsFunc(s.devices(), has) && !isCompacted && s.deleted[page].IsZero() {
			s.t.Errorf("nobody has the version of page%d that %d has delivered", slices.Index(s.pages, page), who)
		}
	}
}

func (s *story) hasWritten(who int, page commit.ID) bool {
	return slices.ContainsFunc(s.notes, func(n *note) bool { return n.author == who && n.page == page })
}

// about describes the title, the former members, the owners and the creators, as a person sees them.
func (s *story) about(who int) string {
	w := s.people[who].acme()
	var former []string
	for _, m := range must.Get(w.FormerMembers(s.ctx)) {
		former = append(former, m.Person.String())
	}
	slices.Sort(former)

	text := fmt.Sprint(must.Get(w.Title(s.ctx)), former, must.Get(w.Ownership(s.ctx)))
	for _, d := range must.Get(w.Docs(s.ctx)) {
		creation, _ := w.Creator(s.ctx, d.ID.String()) // a lost page has none for anybody
		text += fmt.Sprint(creation)
	}
	return text
}

// mayBeLost reports whether the time of a deletion of the page has passed.
func (s *story) mayBeLost(page commit.ID) bool {
	since, deleted := s.deleted[page]
	return s.purged[page] || (deleted && time.Since(since) >= storyTrashTime)
}

// checkCopies fails if a person has dropped a page too early.
func (s *story) checkCopies() {
	for who, p := range s.people {
		for i, page := range s.pages {
			d, err := p.Lookup(page)
			at := copyOfPage{who, page}
			if err != nil && s.had[at] && !s.mayBeLost(page) {
				s.t.Errorf("%d has dropped page%d before its time", who, i)
			}
			s.had[at] = err == nil && failure(d.Heads(s.ctx)) == nil && d.Workspace() != nil
		}
	}
}

func (s *story) isListed(who int, page commit.ID) bool {
	docs := must.Get(s.people[who].acme().Docs(s.ctx))
	return slices.ContainsFunc(docs, func(d replica.WorkspaceDoc) bool { return d.ID == page })
}

// checkLife lets the remaining deletions expire. All members must then have the owner's list, and no deleted page.
func (s *story) checkLife() {
	if len(s.deleted) > 0 {
		time.Sleep(2 * storyTrashTime)
		s.discardSpared()
	}
	s.checkTwins()
	if s.keeper != nil {
		s.checkKeeper()
	}

	want := must.Get(s.people[0].acme().Docs(s.ctx))
	for _, who := range s.members() {
		p := s.people[who]
		if got := must.Get(p.acme().Docs(s.ctx)); !slices.Equal(got, want) {
			s.t.Errorf("%d lists %v, and the owner %v", who, got, want)
		}
		if got, want := s.about(who), s.about(0); got != want {
			s.t.Errorf("%d sees %s, and the owner %s", who, got, want)
		}
		if trash := must.Get(p.acme().Trash(s.ctx)); len(trash) > 0 {
			s.t.Errorf("%d still has %v in the trash", who, trash)
		}
		for page := range s.purged {
			if failure(p.Lookup(page)) == nil || s.isListed(who, page) {
				s.t.Errorf("%d still has the purged page%d", who, slices.Index(s.pages, page))
			}
		}
	}
}
