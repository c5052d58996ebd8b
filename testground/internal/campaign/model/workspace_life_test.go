//go:build campaign

package model

import (
	"bytes"
	"errors"
	"io"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/pagefiles"
	"github.com/p2pnode/p2pnode/node"
)

// deviceTrashTime stands for 30 days on the devices beside the members.
const deviceTrashTime = 10 * time.Minute

const firmTitle = "The firm"

// workspaceLifeOperations returns the rows of operations for the later life of a workspace.
func workspaceLifeOperations() []operation {
	both := []string{owner, holder}
	row := func(name string, story func(*firm)) operation {
		return operation{name, 2, both, nil, func(m *member, _ *file) {
			f := m.newFirm()
			defer f.close()
			story(f)
		}}
	}
	return []operation{row("workspace-trash", trashPage), row("workspace-leave", leaveFirm), row("workspace-take-over", takeOverFirm),
		row("workspace-merge", mergePages), row("workspace-import", importPages)}
}

// firm is a workspace of a founder and a writer, with a keeper. The writer has created its page, which has an attachment.
type firm struct {
	*household
	founder, writer, keeper *device
	page                    commit.ID
	key                     string // of the writer's edit
	blob                    commit.Blob
	content                 []byte // of the attachment
}

func (m *member) newFirm() *firm {
	f := &firm{household: &household{visit: visit{member: m}, first: len(m.devices)}, content: randomBytes(m.next(), 3000)}
	f.founder, f.writer = f.newDevice(node.Options{Repo: m.newPath("founder")}), f.newDevice(node.Options{Repo: m.newPath("writer")})
	f.keeper = f.newDevice(node.Options{Repo: m.newPath("keeper"), KeepFor: []peer.ID{f.founder.ID()}})

	w, err := documentsOf(f.founder.Node).CreateWorkspace(m.ctx(), workspaceName, replica.PrivateOptions{Recovery: replica.RecoveryKey{}.Card()})
	must(err, "create a workspace")
	m.addKeeper(w.Index(), f.keeper)
	t, err := w.Index().Share(m.ctx(), commit.Write)
	must(err, "share the workspace")
	f.writer.join(t, workspaceName)

	d, err := f.spaceOf(f.writer).Create(m.ctx(), "page")
	must(err, "add a page")
	f.page, f.key = d.ID(), f.write(d)
	f.blob, err = f.writer.Attach(m.ctx(), bytes.NewReader(f.content), "file")
	must(err, "attach a file")
	_, err = d.Update(m.ctx(), func(tx *crdt.Tx) error { tx.Set("file", f.blob); return nil })
	must(err, "edit the page")
	return f
}

func (f *firm) spaceOf(d *device) *replica.Workspace {
	w, err := documentsOf(d.Node).Workspace(f.ctx(), workspaceName)
	must(err, "open the workspace")
	return w
}

func (f *firm) collectAll(devices ...*device) {
	for _, d := range devices {
		_, err := d.GC(f.ctx(), node.GCOptions{})
		must(err, "collect a device's garbage")
	}
}

// checkPage has a device read the page and its attachment.
func (f *firm) checkPage(d *device) *replica.Doc {
	ctx, cancel := f.within(patience)
	defer cancel()
	page, err := f.spaceOf(d).Open(ctx, "page")
	require(err, keptIsReadable, "open the page")
	a, err := d.OpenAttachment(ctx, f.blob)
	require(err, keptIsReadable, "open the page's attachment")
	defer a.Close()
	if got, err := io.ReadAll(a); err != nil || !bytes.Equal(got, f.content) || !f.shows(page, f.key) {
		violate(keptIsReadable, "the page lacks its edit or its attachment: %v", err)
	}
	return page
}

// checkAbout has a device read the title and the page's creator.
func (f *firm) checkAbout(d *device) {
	title, err := f.spaceOf(d).Title(f.ctx())
	must(err, "read the title")
	creation, err := f.spaceOf(d).Creator(f.ctx(), "page")
	must(err, "find the page's creator")
	if title != firmTitle || creation.Device != documentsOf(f.writer.Node).Author() {
		violate(keptIsReadable, "the title is %q, and the creation %v", title, creation)
	}
}

func (f *firm) checkDropped(what string, devices ...*device) {
	for _, d := range devices {
		if _, err := documentsOf(d.Node).Lookup(f.page); !errors.Is(err, replica.ErrUnknown) {
			violate(operationsSucceed, "a device still has the %s page: %v", what, err)
		}
	}
}

// trashPage takes a deleted page through a kill, a backup and garbage collections. It then expires, or is purged.
func trashPage(f *firm) {
	must(f.spaceOf(f.writer).SetTitle(f.ctx(), firmTitle), "set the title")
	must(f.spaceOf(f.writer).WaitDelivered(f.ctx()), "deliver the workspace")
	must(f.spaceOf(f.writer).WaitKept(f.ctx()), "wait for the keeper")
	if d, err := f.spaceOf(f.writer).Delivery(f.ctx()); err != nil || len(d.Undelivered)+len(d.Unsent) > 0 {
		violate(operationsSucceed, "a kept workspace has the delivery %v: %v", d, err)
	}
	must(f.spaceOf(f.writer).Delete(f.ctx(), "page"), "delete the page")
	f.writer.kill()
	f.writer.start()
	time.Sleep(deviceTrashTime / 10)
	f.founder = f.move(f.founder)
	f.collectAll(f.founder, f.writer, f.keeper)

	if trash, err := f.spaceOf(f.founder).Trash(f.ctx()); err != nil || len(trash) != 1 {
		violate(backupIsComplete, "the restored trash has %v: %v", trash, err)
	}
	_, err := f.spaceOf(f.founder).Restore(f.ctx(), "page")
	require(err, keptIsReadable, "restore the page")
	f.checkPage(f.founder)
	f.checkAbout(f.founder)

	must(f.spaceOf(f.founder).Delete(f.ctx(), "page"), "delete the page again")
	if f.next()%2 == 0 {
		must(f.spaceOf(f.founder).Purge(f.ctx(), "page"), "purge the page")
	} else {
		time.Sleep(deviceTrashTime)
	}
	time.Sleep(deviceTrashTime / 10)
	f.checkDropped("deleted", f.founder, f.writer, f.keeper)
}

// leaveFirm has the writer leave while the founder is down, so that its work and its request travel through the keeper.
func leaveFirm(f *firm) {
	f.founder.kill()
	must(f.spaceOf(f.writer).WaitKept(f.ctx()), "wait for the keeper")
	left, err := f.spaceOf(f.writer).Leave(f.ctx(), replica.LeaveOptions{})
	if err != nil || !left.Asked || len(left.Owned) > 0 {
		violate(operationsSucceed, "the writer leaves with %v: %v", left, err)
	}
	f.checkDropped("left", f.writer)
	f.collectAll(f.writer, f.keeper)

	f.founder.start()
	f.founder = f.move(f.founder)
	time.Sleep(2 * time.Minute)
	if former, err := f.spaceOf(f.founder).FormerMembers(f.ctx()); err != nil || len(former) != 1 {
		violate(removalHolds, "the former members are %v: %v", former, err)
	}
	if pending, err := f.spaceOf(f.founder).Pending(f.ctx()); err != nil || len(pending) > 0 {
		violate(removalHolds, "the removal leaves %v: %v", pending, err)
	}
	f.checkPage(f.founder)
}

// takeOverFirm has the writer replace the founder, and then lose its repo.
func takeOverFirm(f *firm) {
	_, pending, err := f.spaceOf(f.writer).TakeOver(f.ctx(), documentsOf(f.founder.Node).Author(), replica.RecoveryKey{})
	if err != nil || len(pending) > 0 {
		violate(operationsSucceed, "the takeover leaves %v: %v", pending, err)
	}
	f.writer = f.move(f.writer)
	f.collectAll(f.writer)

	key := f.write(f.checkPage(f.writer))
	must(f.spaceOf(f.writer).WaitKept(f.ctx()), "wait for the keeper")
	f.settle()
	if page, err := documentsOf(f.founder.Node).Lookup(f.page); err == nil && f.shows(page, key) {
		violate(removalHolds, "the former owner reads a later edit")
	}
}

// mergePages gives the page a twin. A late edit is merged after a kill and a backup, and only the keeper can supply it.
func mergePages(f *firm) {
	must(f.spaceOf(f.writer).Rename(f.ctx(), "page", "draft"), "rename the page")
	f.settle()
	documentsOf(f.writer.Node).SetOnline(false)
	must(f.spaceOf(f.writer).Rename(f.ctx(), "draft", "page"), "rename the page again")
	twin, err := f.spaceOf(f.founder).Create(f.ctx(), "page")
	must(err, "add a twin")
	keys := []string{f.write(twin)}
	documentsOf(f.writer.Node).SetOnline(true)
	f.merge(f.founder)
	f.settle()

	f.founder.kill()
	for _, id := range []commit.ID{f.page, twin.ID()} {
		d, err := f.spaceOf(f.writer).Open(f.ctx(), id.String())
		require(err, keptIsReadable, "open a merged document")
		keys = append(keys, f.write(d))
	}
	must(f.spaceOf(f.writer).WaitKept(f.ctx()), "wait for the keeper")
	f.writer.stop()
	f.founder.start()
	f.founder = f.move(f.founder)
	f.merge(f.founder)
	f.collectAll(f.founder, f.keeper)

	page := f.checkPage(f.founder)
	for _, key := range keys {
		if !f.shows(page, key) {
			violate(keptIsReadable, "the merged page lacks %s", key)
		}
	}
}

func (f *firm) merge(d *device) {
	f.await(keptIsReadable, "a twin", func() bool {
		twins, err := f.spaceOf(d).Twins(f.ctx())
		must(err, "list the twins")
		return len(twins) == 1
	})
	_, err := f.spaceOf(d).Merge(f.ctx(), "page")
	must(err, "merge the twins")
}

// importPages replaces the page by its import, and that by a copy. The writer reads the result from a backup alone, and
// the founder from the keeper.
func importPages(f *firm) {
	w, dir := f.spaceOf(f.writer), f.newPath("export")
	_, err := pagefiles.WriteFolder(dir, pagefiles.Export(f.ctx(), f.writer.Node, w, pagefiles.Whole))
	require(err, keptIsReadable, "export the workspace")
	must(w.Delete(f.ctx(), "page"), "delete the page")
	_, err = pagefiles.Import(f.ctx(), f.writer.Node, w, documentsOf(f.writer.Node).Author(), pagefiles.ReadFolder(dir))
	must(err, "import the page")
	imported, err := w.Open(f.ctx(), "page")
	must(err, "open the import")
	must(w.Delete(f.ctx(), "page"), "delete the import")
	_, err = w.Copy(f.ctx(), imported, "page")
	must(err, "copy the import")
	time.Sleep(deviceTrashTime * 11 / 10)
	f.checkDropped("exported", f.founder, f.writer, f.keeper)

	f.writer = f.move(f.writer)
	f.collectAll(f.founder, f.writer, f.keeper)
	documentsOf(f.writer.Node).SetOnline(false)
	for _, d := range []*device{f.writer, f.founder} {
		if !bytes.Equal(f.readPageAttachment(d.Node, f.spaceOf(d)), f.content) {
			violate(keptIsReadable, "the copy of an import has another attachment")
		}
		d.stop()
	}
}
