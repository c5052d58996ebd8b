//go:build campaign

package workspaces

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var (
	releaseFlag = flag.String("workspaces.release", "", "binary of release 0.6.0 (default: skip TestLife)")
	livesFlag   = flag.Uint64("workspaces.lives", 2, "number of seeds in TestLife")
	seedFlag    = flag.Uint64("workspaces.seed", 0, "the first of them")
)

// A team is an owner, two writers and a keeper of this code, and a writer of release 0.6.0.
type team struct {
	t           *testing.T
	rand        *rand.Rand
	members     []*member // of this code, the owner first
	old, keeper *member
	key         string
	pages       map[string]*page // in use, by name
	count       int              // of the names and notes so far
}

type page struct {
	id    string
	notes []string // the keys that were set
}

// TestLife takes each step twice in a seeded order. In the end a writer leaves, and the other takes over.
func TestLife(t *testing.T) {
	if *releaseFlag == "" {
		t.Skip("needs -workspaces.release")
	}
	binary := program(t)
	for seed := *seedFlag; seed < *seedFlag+*livesFlag; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			x := newTeam(t, binary, seed)
			steps := slices.Repeat([]func(*member){x.mergeTwins, x.deletePage, x.copyPage, x.importPage, x.restoreBackup, x.retitle}, 2)
			for _, i := range x.rand.Perm(len(steps)) {
				steps[i](x.members[x.rand.IntN(len(x.members))])
				x.check()
			}
			x.leave()
			x.takeOver()
		})
	}
}

func newTeam(t *testing.T, binary string, seed uint64) *team {
	owner := start(t, binary)
	x := &team{t: t, rand: rand.New(rand.NewPCG(seed, 0)), pages: make(map[string]*page)}
	x.members = []*member{owner, start(t, binary), start(t, binary)}
	x.old = start(t, *releaseFlag)
	x.keeper = start(t, binary)
	x.keeper.stop()
	x.keeper.run("config", "set", "keep_for", filepath.Base(owner.node.Addr()))
	x.keeper.resume()

	x.key = must.Get(owner.CreateWorkspace(t.Context(), "acme", "")).RecoveryKey
	owner.run("workspace", "keeper", "add", "acme", x.keeper.node.Addr())
	for _, m := range []*member{x.members[1], x.members[2], x.old} {
		m.join(owner.ticket(), "acme")
	}

	for _, m := range []*member{owner, x.members[2], x.old} {
		name := x.next("page")
		x.pages[name] = x.create(m, name)
	}
	x.check()
	return x
}

func (x *team) next(kind string) string {
	x.count++
	return fmt.Sprint(kind, x.count)
}

func (x *team) anyName() string { return slices.Sorted(maps.Keys(x.pages))[x.rand.IntN(len(x.pages))] }

func (x *team) create(m *member, name string) *page {
	p := &page{id: m.run("workspace", "add", "acme", name)}
	x.write(m, p)
	return p
}

func (x *team) write(m *member, p *page) {
	note := x.next("note")
	m.run("doc", "set", p.id, "/"+note, "1")
	p.notes = append(p.notes, note)
}

// mergeTwins has the old member create a twin, and edit it after the merge.
func (x *team) mergeTwins(m *member) {
	name := x.next("page")
	x.old.stop()
	theirs, ours := x.create(x.old, name), x.create(m, name)
	x.old.resume()
	m.awaitPage(theirs)
	m.run("workspace", "merge", "acme", name)

	x.write(x.old, theirs)
	m.awaitPage(theirs)
	id := m.run("workspace", "merge", "acme", name)
	x.pages[name] = &page{id, slices.Concat(theirs.notes, ours.notes)}
	if twins := m.run("workspace", "twins", "acme"); twins != "" {
		x.t.Errorf("a merge leaves %s", twins)
	}
}

// deletePage deletes a page while the old member edits and renames it. It is then restored or purged.
func (x *team) deletePage(m *member) {
	name, later := x.anyName(), x.next("page")
	p := x.pages[name]
	x.old.stop()
	m.run("workspace", "delete", "acme", name)
	delete(x.pages, name)
	x.write(x.old, p)
	x.old.run("workspace", "rename", "acme", p.id, later)
	x.old.resume()
	m.awaitOutput(later, "workspace", "trash", "acme")
	x.check()

	if x.rand.IntN(2) == 0 {
		x.members[0].run("workspace", "purge", "acme", p.id)
		testbed.Await(x.t, patience, "the keeper to drop a page", func() bool { return !strings.Contains(x.keeper.run("keeper", "ls"), p.id) })
		return
	}
	m.run("gc")
	m.run("workspace", "restore", "acme", later)
	x.pages[later] = p
}

func (x *team) copyPage(m *member) {
	from, name := x.anyName(), x.next("page")
	m.run("doc", "copy", "acme/"+from, "acme/"+name)
	x.pages[name] = &page{m.list()[name], slices.Clone(x.pages[from].notes)}
}

// importPage takes a page through another workspace and plain files.
func (x *team) importPage(m *member) {
	from, name, other := x.anyName(), x.next("page"), x.next("workspace")
	dir := filepath.Join(x.t.TempDir(), "export")
	m.run("workspace", "create", other)
	m.run("doc", "copy", "acme/"+from, other+"/"+name)
	m.run("workspace", "export", other, dir)
	m.run("workspace", "import", "acme", dir)
	x.pages[name] = &page{m.list()[name], slices.Clone(x.pages[from].notes)}
}

func (x *team) restoreBackup(m *member) {
	backup := filepath.Join(x.t.TempDir(), "backup")
	m.stop()
	x.write(m, x.pages[x.anyName()])
	m.run("backup", backup)
	m.node.Repo = x.t.TempDir()
	m.run("restore", backup, "--key")
	m.run("doc", "confirm", "acme")
	m.resume()
	m.run("gc")
	x.keeper.run("gc")
}

func (x *team) retitle(m *member) {
	title := x.next("title")
	m.run("workspace", "retitle", "acme", title)
	m.run("workspace", "wait", "acme")
	m.run("workspace", "creator", "acme", x.anyName())
	for _, other := range x.members {
		other.awaitOutput(title, "workspace", "title", "acme")
	}
}

func (x *team) leave() {
	owner, leaver := x.members[0], x.members[2]
	x.write(leaver, x.pages[x.anyName()])
	leaver.run("workspace", "leave", "acme")
	testbed.Await(x.t, patience, "the removal", func() bool { return owner.run("workspace", "former", "acme") != "" })
	must.Get(owner.SettleWorkspace(x.t.Context(), "acme", x.key, false))
	x.members = x.members[:2]
	x.check()
}

func (x *team) takeOver() {
	founder, heir := x.members[0], x.members[1]
	must.Get(heir.TakeOverWorkspace(x.t.Context(), "acme", founder.card(), x.key))
	x.members = x.members[1:]
	for _, p := range x.pages {
		x.write(heir, p)
	}
	x.check()

	for name, p := range x.pages {
		x.write(x.old, p)
		heir.awaitPage(p)
		if founder.hasNote(p, p.notes[len(p.notes)-1]) {
			x.t.Errorf("the removed founder reads a later edit of %s", name)
		}
	}
}

// check waits until all members have the same list and all notes.
func (x *team) check() {
	isPage := func(id string, p *page) bool { return id == p.id }
	for _, m := range append(slices.Clone(x.members), x.old) {
		testbed.Await(x.t, patience, "the list", func() bool { return maps.EqualFunc(m.list(), x.pages, isPage) })
		m.awaitComplete()
		for _, p := range x.pages {
			m.awaitPage(p)
		}
	}
	must.Succeed(x.t, x.members[0].WaitWorkspaceKept(x.t.Context(), "acme", patience))
}

// list returns the ID of each name. Those of twins are joined.
func (m *member) list() map[string]string {
	ids := make(map[string]string)
	for d, err := range m.WorkspaceDocs(m.t.Context(), "acme") {
		must.Succeed(m.t, err)
		ids[d.Name] += d.ID
	}
	return ids
}

func (m *member) hasNote(p *page, note string) bool {
	_, err := m.GetDoc(m.t.Context(), control.DocPath{Doc: "acme/" + p.id, Path: "/" + note})
	return err == nil
}

func (m *member) awaitPage(p *page) {
	m.t.Helper()
	for _, note := range p.notes {
		testbed.Await(m.t, patience, note, func() bool { return m.hasNote(p, note) })
	}
}

func (m *member) awaitOutput(want string, args ...string) {
	m.t.Helper()
	testbed.Await(m.t, patience, want, func() bool { return strings.Contains(m.run(args...), want) })
}
