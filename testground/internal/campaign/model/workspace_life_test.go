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
	"github.com/p2pnode/p2pnode/node"
)

// deviceTrashTime stands for 30 days on the devices beside the members.
const deviceTrashTime = 10 * time.Minute

const firmTitle = "The firm"

// workspaceLifeOperations returns the rows of operations for the later life of a workspace.
func workspaceLifeOperations() []operation {
	both := []string{owner, holder}
	return []operation{
		{"workspace-trash", 1, both, nil, trashPage},
		{"workspace-leave", 1, both, nil, leaveFirm},
		{"workspace-take-over", 1, both, nil, takeOverFirm},
	}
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
func trashPage(m *member, _ *file) {
	f := m.newFirm()
	defer f.close()
	must(f.spaceOf(f.writer).SetTitle(m.ctx(), firmTitle), "set the title")
	must(f.spaceOf(f.writer).WaitDelivered(m.ctx()), "deliver the workspace")
	must(f.spaceOf(f.writer).WaitKept(m.ctx()), "wait for the keeper")
	if d, err := f.spaceOf(f.writer).Delivery(m.ctx()); err != nil || len(d.Undelivered)+len(d.Unsent) > 0 {
		violate(operationsSucceed, "a kept workspace has the delivery %v: %v", d, err)
	}
	must(f.spaceOf(f.writer).Delete(m.ctx(), "page"), "delete the page")
	f.writer.kill()
	f.writer.start()
	time.Sleep(deviceTrashTime / 10)
	f.founder = f.move(f.founder)
	f.collectAll(f.founder, f.writer, f.keeper)

	if trash, err := f.spaceOf(f.founder).Trash(m.ctx()); err != nil || len(trash) != 1 {
		violate(backupIsComplete, "the restored trash has %v: %v", trash, err)
	}
	_, err := f.spaceOf(f.founder).Restore(m.ctx(), "page")
	require(err, keptIsReadable, "restore the page")
	f.checkPage(f.founder)
	f.checkAbout(f.founder)

	must(f.spaceOf(f.founder).Delete(m.ctx(), "page"), "delete the page again")
	if m.next()%2 == 0 {
		must(f.spaceOf(f.founder).Purge(m.ctx(), "page"), "purge the page")
	} else {
		time.Sleep(deviceTrashTime)
	}
	time.Sleep(deviceTrashTime / 10)
	f.checkDropped("deleted", f.founder, f.writer, f.keeper)
}

// leaveFirm has the writer leave while the founder is down, so that its work and its request travel through the keeper.
func leaveFirm(m *member, _ *file) {
	f := m.newFirm()
	defer f.close()
	f.founder.kill()
	must(f.spaceOf(f.writer).WaitKept(m.ctx()), "wait for the keeper")
	left, err := f.spaceOf(f.writer).Leave(m.ctx(), replica.LeaveOptions{})
	if err != nil || !left.Asked || len(left.Owned) != 1 {
		violate(operationsSucceed, "the writer leaves with %v: %v", left, err)
	}
	f.checkDropped("left", f.writer)
	f.collectAll(f.writer, f.keeper)

	f.founder.start()
	f.founder = f.move(f.founder)
	time.Sleep(2 * time.Minute)
	if former, err := f.spaceOf(f.founder).FormerMembers(m.ctx()); err != nil || len(former) != 1 {
		violate(removalHolds, "the former members are %v: %v", former, err)
	}
	f.checkPage(f.founder)
}

// takeOverFirm has the writer replace the founder, and then lose its repo.
func takeOverFirm(m *member, _ *file) {
	f := m.newFirm()
	defer f.close()
	_, pending, err := f.spaceOf(f.writer).TakeOver(m.ctx(), documentsOf(f.founder.Node).Author(), replica.RecoveryKey{})
	if err != nil || len(pending) > 0 {
		violate(operationsSucceed, "the takeover leaves %v: %v", pending, err)
	}
	f.writer = f.move(f.writer)
	f.collectAll(f.writer)

	key := f.write(f.checkPage(f.writer))
	must(f.spaceOf(f.writer).WaitKept(m.ctx()), "wait for the keeper")
	m.settle()
	if page, err := documentsOf(f.founder.Node).Lookup(f.page); err == nil && f.shows(page, key) {
		violate(removalHolds, "the former owner reads a later edit")
	}
}
