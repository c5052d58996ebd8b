//go:build campaign

package model

import (
	"bytes"
	"io"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
)

const (
	filmName = "film"
	filmSize = 5 << 20 // six leaves
	// slowBits lets a leaf take about a second, so that a transfer can be cut in the middle.
	slowBits = 8e6
	// outage is how long a cut line stays down, as when a laptop changes its network.
	outage = 5 * time.Second
)

// film is a document with an attachment of several leaves. It lives for one step.
type film struct {
	*member
	doc     *replica.Doc
	blob    commit.Blob
	content []byte
}

func (m *member) newFilm() *film {
	d, err := documentsOf(m.node).CreatePrivate(m.ctx(), filmName, replica.PrivateOptions{Recovery: replica.RecoveryKey{}.Card()})
	must(err, "create a film")
	return &film{member: m, doc: d}
}

// shoot attaches new content.
func (f *film) shoot(size int) {
	var err error
	f.content = bytes.Repeat([]byte{byte(f.next())}, size)
	f.blob, err = f.node.Attach(f.ctx(), bytes.NewReader(f.content), "")
	must(err, "attach a film")
	f.secrets = append(f.secrets, secret{"the root of an attachment", f.blob.Root.Hash()})
	_, err = f.doc.Update(f.ctx(), func(tx *crdt.Tx) error { tx.Set("file", f.blob); return nil })
	must(err, "edit a film")
}

// end stops the step's devices, and forgets the document.
func (f *film) end(devices ...*device) {
	for _, d := range devices {
		d.stop()
	}
	must(documentsOf(f.node).Forget(f.ctx(), filmName), "forget a film")
}

// watch reads the attachment on a device, and calls midway once.
func (f *film) watch(d *device, midway func()) {
	ctx, cancel := f.within(patience)
	defer cancel()
	a, err := d.OpenAttachment(ctx, f.blob)
	require(err, keptIsReadable, "open a film")
	defer a.Close()
	var got bytes.Buffer
	_, err = io.CopyN(&got, a, f.blob.Size/3)
	require(err, keptIsReadable, "begin a film")
	midway()
	_, err = io.Copy(&got, a)
	if require(err, keptIsReadable, "read a film"); !bytes.Equal(got.Bytes(), f.content) {
		violate(keptIsReadable, "a film has other bytes")
	}
}

// watchWhileAway has a new reader get the attachment from keepers alone.
func (f *film) watchWhileAway(before func()) {
	guest := f.newDevice(node.Options{})
	defer guest.stop()
	t := f.invite(f.doc, guest)
	f.awaitKeeper(f.doc)
	f.stop()
	defer f.start()
	before()
	guest.join(t, filmName)
	f.watch(guest, func() {})
}

func (f *film) isComplete(d *device) bool {
	status, err := d.Attachments(f.ctx(), f.doc.ID())
	must(err, "list the attachments of a device")
	return status.Complete[f.blob.Root]
}

// await lets virtual time pass until a condition holds.
func (w *world) await(i invariant, what string, holds func() bool) {
	for end := time.Now().Add(patience); !holds(); w.settle() {
		if time.Now().After(end) {
			violate(i, "waited %v for %s", patience, what)
		}
	}
}

// killKeeper kills a keeper during a transfer, while the member waits for it; and again after its acknowledgement.
func killKeeper(m *member, _ *file) {
	f, k := m.newFilm(), m.newKeeper()
	m.addKeeper(f.doc, k)
	k.nic.SetLine(fabric.Line{Down: slowBits})
	f.shoot(filmSize)
	ctx, cancel := m.within(patience)
	defer cancel()
	synced := make(chan error, 1)
	go func() { synced <- f.doc.WaitKept(ctx) }()
	m.await(operationsSucceed, "a part of the film at the keeper", func() bool { return k.Stats().Store.Bytes > filmSize/3 })
	if len(synced) > 0 || f.isComplete(k) {
		violate(keptIsReadable, "the keeper has acknowledged a part of an attachment")
	}
	k.kill()
	k.start()
	must(<-synced, "wait for a keeper that was killed")
	if got := k.nic.Traffic().BytesIn; got > filmSize {
		violate(downloadIsKept, "the keeper has fetched %d bytes again", got)
	}
	f.watchWhileAway(func() { k.kill(); k.start() })
	f.end(k)
}

// loseOneOfTwoKeepers works with the second keeper alone. The first one catches up from it, and then serves alone.
func loseOneOfTwoKeepers(m *member, _ *file) {
	f, first, second := m.newFilm(), m.newKeeper(), m.newKeeper()
	m.addKeeper(f.doc, first)
	m.addKeeper(f.doc, second)
	first.kill()
	f.shoot(1 << 20)
	f.watchWhileAway(func() {})
	f.doc, _ = documentsOf(m.node).Lookup(f.doc.ID()) // the member has restarted
	f.watchWhileAway(func() {
		first.start()
		m.await(keptIsReadable, "the first keeper to catch up", func() bool { return f.isComplete(first) })
		second.kill()
	})
	f.end(first)
}

// dropDuringRead drops the connection on which an attachment is read: the line is cut for a while, and then the
// member dies without a goodbye and restarts.
func dropDuringRead(m *member, _ *file) {
	f, guest := m.newFilm(), m.newDevice(node.Options{Repo: m.newPath("guest")})
	guest.join(m.invite(f.doc, guest), filmName)
	guest.nic.SetLine(fabric.Line{Down: slowBits})
	guest.nic.SetGroup(1)
	for _, drop := range []func(){
		func() {
			m.fabric.SetCut(0, 1, fabric.Drop)
			time.AfterFunc(outage, func() { m.fabric.SetCut(0, 1, fabric.Open) })
		},
		func() { m.nic.Crash(); restart(m, nil) },
	} {
		f.shoot(filmSize)
		m.settle()
		before := guest.Stats().Store.Bytes
		f.watch(guest, func() {
			if guest.Stats().Store.Bytes-before >= filmSize {
				violate(operationsSucceed, "the film has arrived before the connection was dropped")
			}
			drop()
		})
	}
	f.end(guest)
}

// fetchAllAttachments has a device with the option FetchAttachments get an earlier attachment, and one that was added
// while it was down, without reading them.
func fetchAllAttachments(m *member, _ *file) {
	f, guest := m.newFilm(), m.newDevice(node.Options{Repo: m.newPath("guest"), FetchAttachments: true})
	f.shoot(100)
	guest.join(m.invite(f.doc, guest), filmName)
	m.await(operationsSucceed, "an earlier attachment", func() bool { return f.isComplete(guest) })
	guest.kill()
	f.shoot(1 << 20)
	guest.start()
	m.await(operationsSucceed, "a later attachment", func() bool { return f.isComplete(guest) })
	must(documentsOf(m.node).Forget(m.ctx(), filmName), "forget a film")
	f.watch(guest, func() {})
	guest.stop()
}
