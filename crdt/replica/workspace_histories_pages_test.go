package replica_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/pagefiles"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// This file has the parts of a story in which pages are merged, copied, exported, backed up and kept.

func isUnfetched(err error) bool {
	return errors.Is(err, replica.ErrOffline) || errors.Is(err, replica.ErrUnreachable)
}

func (s *story) nextName() string { return fmt.Sprint("page", len(s.pages)) }

func (s *story) notePage(who int, d *replica.Doc, name string) {
	s.log("%d creates %s as %s", who, s.nextName(), name)
	s.pages = append(s.pages, d.ID())
	s.names[d.ID()] = name
}

// namesakes returns a page and its twins.
func (s *story) namesakes(page commit.ID) []commit.ID {
	return slices.DeleteFunc(slices.Clone(s.pages), func(other commit.ID) bool { return s.names[other] != s.names[page] })
}

// createTwins has some people create and write a page of one name while they are apart.
func (s *story) createTwins() {
	name := s.nextName()
	for _, who := range s.dice.Perm(4)[:2+s.dice.IntN(2)] {
		p := s.people[who]
		defer p.SetOnline(p.Online())
		p.SetOnline(false)
		if d, err := p.acme().Create(s.ctx, name); s.done(err) {
			s.notePage(who, d, name)
			s.writeIn(who, d.ID(), 10)
		}
	}
}

func (s *story) mergeTwins(who int) {
	w := s.people[who].acme()
	for _, twin := range must.Get(w.Twins(s.ctx)) {
		_, err := w.Merge(s.ctx, twin.ID.String())
		s.log("%d merges page%d: %v", who, slices.Index(s.pages, twin.ID), err)
		if !isUnfetched(err) && !errors.Is(err, crdt.ErrMissing) {
			s.done(err)
		}
	}
}

// checkTwins has the owner merge what is left. Each page must then have the notes of all its twins, and count each once.
func (s *story) checkTwins() {
	w := s.people[0].acme()
	if len(must.Get(w.Twins(s.ctx))) > 0 {
		s.mergeTwins(0)
		time.Sleep(20 * time.Second)
	}
	for _, who := range s.members() {
		if twins := must.Get(s.people[who].acme().Twins(s.ctx)); len(twins) > 0 {
			s.t.Errorf("%d still has the twins %v", who, twins)
		}
	}
	for _, d := range must.Get(w.Docs(s.ctx)) {
		if len(s.namesakes(d.ID)) > 1 {
			s.checkMerged(d.ID)
		}
	}
}

func (s *story) checkMerged(page commit.ID) {
	content := view(s.t, s.people[0].open(page.String()))
	text, _ := content["text"].(string)
	var want int64
	for _, n := range s.notes {
		if s.names[n.page] != s.names[page] || !s.shows(0, n) {
			continue
		}
		want++
		if content[n.key] == nil || strings.Count(text, n.key+" ") != 1 {
			s.t.Errorf("the merged page%d must have %s once: %q", slices.Index(s.pages, page), n.key, text)
		}
	}

	isDropped := func(twin commit.ID) bool { return failure(s.people[0].Lookup(twin)) != nil } // its merged notes stay
	if got, _ := content["count"].(int64); got != want && !slices.ContainsFunc(s.namesakes(page), isDropped) {
		s.t.Errorf("the merged page%d counts %d notes, want %d", slices.Index(s.pages, page), got, want)
	}
}

func (s *story) copyPage(who int, page commit.ID) {
	p := s.people[who]
	defer p.SetOnline(p.Online())
	p.SetOnline(false) // so that the source stands still
	time.Sleep(time.Millisecond)
	from, err := p.acme().Open(s.ctx, page.String())
	if isUnfetched(err) || !s.done(err) {
		return
	}
	d, err := p.acme().Copy(s.ctx, from, s.nextName())
	if !s.done(err) {
		return
	}
	s.notePage(who, d, s.nextName())
	if !reflect.DeepEqual(view(s.t, d), view(s.t, from)) {
		s.t.Errorf("the copy differs from page%d", slices.Index(s.pages, page))
	}
}

// noAttachments is the node of a replica whose pages have none. The model test has those, and garbage collection.
type noAttachments struct{ pagefiles.Node[io.ReadCloser] }

func (noAttachments) PendingAttachments(context.Context, commit.ID) (missing, uncopied []cid.Cid, _ error) {
	return nil, nil, nil
}

// checkExport takes a member's export into a new workspace, which must have the same notes.
func (s *story) checkExport(who int) {
	p := s.people[who]
	other := must.Get(p.CreateWorkspace(s.ctx, "other", replica.PrivateOptions{Recovery: s.key.Card()}))
	files := pagefiles.Export(s.ctx, noAttachments{}, p.acme(), pagefiles.Whole)
	_, err := pagefiles.Import(s.ctx, noAttachments{}, other, p.Author(), files)
	s.expect("import", err, nil)

	for _, n := range s.notes {
		if s.shows(who, n) && view(s.t, p.open("other/"+s.names[n.page]))[n.key] == nil {
			s.t.Errorf("the import lacks %s", n.key)
		}
	}
}

// restoreBackup moves a person's documents to an empty store.
func (s *story) restoreBackup(who int) {
	s.log("%d restores a backup", who)
	p := s.people[who]
	p.stop()
	key := keyOf(byte(who + 1))
	backup := must.Get(replica.Open(s.ctx, replica.Options{Key: key, Store: p.store}))
	p.store = memory()
	restored := must.Get(replica.Open(s.ctx, replica.Options{Key: key, Store: p.store}))
	for _, d := range backup.Docs() {
		s.done(failure(restored.Restore(s.ctx, d, replica.RestoreOptions{Name: d.Name()})))
	}
	for _, w := range must.Get(restored.Workspaces(s.ctx)) {
		must.Get(w.Index().Confirm(s.ctx)) // the backup lacks nothing that the device knew
	}
	must.Succeed(s.t, backup.Close(), restored.Close())
	p.run(byte(who+1), s.options())
}

func (s *story) hireKeeper() {
	s.log("there is a keeper")
	owner := s.people[0]
	s.keeper = s.keeperFor(nil, replica.KeepOptions{}, owner)
	s.expect("add keeper", owner.acme().Index().AddKeeper(s.ctx, s.keeper.address()), nil)
}

// devices returns the people, and the keeper if there is one.
func (s *story) devices() []*person {
	if s.keeper == nil {
		return s.people
	}
	return append(slices.Clone(s.people), s.keeper)
}

// checkKeeper wants the keeper to have the pages in use, and none that the owner has dropped.
func (s *story) checkKeeper() {
	owner := s.people[0]
	s.expect("wait for the keeper", owner.acme().WaitKept(s.ctx), nil)
	for i, page := range s.pages {
		isKept := failure(s.keeper.Lookup(page)) == nil
		_, isDeleted, _ := owner.acme().Index().Get(s.ctx, "$p2pnode.trash", page.String())
		if isKept && (isDeleted || s.purged[page]) {
			s.t.Errorf("the keeper still has page%d", i)
		}
		if !isKept && s.isListed(0, page) {
			s.t.Errorf("the keeper lacks page%d", i)
		}
	}
}
