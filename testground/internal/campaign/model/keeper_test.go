//go:build campaign

package model

import (
	"bytes"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"testing/synctest"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
)

// horizonCommits is enough history for a horizon.
const horizonCommits = 20

// keeperOperations returns the rows of operations for keepers, compaction and transfers of attachments.
func keeperOperations() []operation {
	both := []string{owner, holder}
	return []operation{
		{"keep", 2, both, ownsAlbum, keepAlbum},
		{"unkeep", 1, both, ownsAlbum, unkeepAlbum},
		{"compact", 2, both, ownsAlbum, compactAlbum},
		{"compact-team", 1, both, nil, compactTeam},
		{"keeper-kill", 1, both, nil, killKeeper},
		{"keeper-down", 1, both, nil, loseOneOfTwoKeepers},
		{"attachment-drop", 1, both, nil, dropDuringRead},
		{"attachment-fetch-all", 1, both, nil, fetchAllAttachments},
	}
}

// device is a node beside the members, without a model.
type device struct {
	*node.Node // nil while it is down
	world      *world
	options    node.Options
	addr       netip.Addr
	nic        *fabric.NIC
}

// newDevice starts a device that the end of the run stops, at the latest.
func (w *world) newDevice(o node.Options) *device {
	n := w.next()
	d := &device{world: w, options: o, addr: netip.AddrFrom4([4]byte{20, 8, byte(n >> 8), byte(n)})}
	w.devices = append(w.devices, d)
	d.start()
	return d
}

func (w *world) newKeeper() *device {
	return w.newDevice(node.Options{Repo: w.newPath("keeper"), KeepFor: []peer.ID{w.owner.node.ID(), w.holder.node.ID()}})
}

// sharedKeeper returns the keeper that stays for the rest of the run.
func (w *world) sharedKeeper() *device {
	if w.keeper == nil {
		w.keeper = w.newKeeper()
	}
	return w.keeper
}

func (d *device) start() {
	w := d.world
	d.nic = w.fabric.NIC(d.addr, fabric.Line{})
	o := w.networked(d.addr, d.nic.Transport())
	o.Repo, o.KeepFor, o.FetchAttachments = d.options.Repo, d.options.KeepFor, d.options.FetchAttachments
	o.TrashTime = deviceTrashTime
	if d.options.Bootstrap == nil {
		o.Bootstrap = w.stranger.listener.Addrs()
	}
	var err error
	d.Node, err = node.Open(w.ctx(), o)
	must(err, "start a device")
}

func (d *device) stop() {
	if n := d.Node; n != nil {
		d.Node = nil
		must(n.Close(), "stop a device")
	}
}

// kill leaves the repo as kill -9 would, and the peers without a goodbye.
func (d *device) kill() {
	synctest.Wait()
	old, image := d.options.Repo, d.world.newPath("image")
	must(copyFolder(old, image), "copy the repo")
	d.nic.Crash()
	d.stop()
	must(os.RemoveAll(old), "remove the old repo")
	d.options.Repo = image
}

func (d *device) address() peer.AddrInfo {
	info, err := peer.AddrInfoFromString(d.Addrs()[0])
	must(err, "read the address of a device")
	return *info
}

// ownAlbum returns the first album that the member has made, or nil. In the others it only reads.
func (m *member) ownAlbum() *replica.Doc {
	docs := documentsOf(m.node)
	for _, name := range m.albums() {
		d, err := docs.Open(m.ctx(), name)
		must(err, "open %s", name)
		if role, _ := d.Role(m.ctx(), docs.Author()); role == commit.Owner {
			return d
		}
	}
	return nil
}

func ownsAlbum(m *member, _ *file) bool { return m.ownAlbum() != nil }

// catchUp syncs a document before it is changed. An edit on a restored backup could break a horizon at which all
// other replicas have compacted, and no merge is promised for that.
func (m *member) catchUp(d *replica.Doc) {
	ctx, cancel := m.within(patience)
	defer cancel()
	if m.keeper != nil {
		must(m.node.Connect(ctx, m.keeper.Addrs()[0]), "connect to the keeper")
	}
	m.settle()
	_ = d.Sync(ctx) // there may be no other replica
}

func (m *member) addKeeper(d *replica.Doc, k *device) {
	ctx, cancel := m.within(patience)
	defer cancel()
	must(d.AddKeeper(ctx, k.address()), "add a keeper")
}

func (m *member) awaitKeeper(d *replica.Doc) {
	ctx, cancel := m.within(patience)
	defer cancel()
	must(d.WaitKept(ctx), "wait for a keeper")
}

// invite returns a ticket with which a device reads a document.
func (m *member) invite(d *replica.Doc, guest *device) replica.Ticket {
	t, err := d.InviteCard(m.ctx(), documentsOf(guest.Node).Card(), commit.Read)
	must(err, "invite a device")
	return t
}

func (d *device) join(t replica.Ticket, name string) *replica.Doc {
	ctx, cancel := d.world.within(patience)
	defer cancel()
	doc, err := documentsOf(d.Node).Join(ctx, t, name)
	require(err, keptIsReadable, "join %s", name)
	return doc
}

// keepAlbum has a new reader get an album from the keeper, while the member is away.
func keepAlbum(m *member, _ *file) {
	d, k, guest := m.ownAlbum(), m.sharedKeeper(), m.newDevice(node.Options{})
	defer guest.stop()
	m.catchUp(d)
	m.addKeeper(d, k)
	t, name := m.invite(d, guest), d.Name()
	m.awaitKeeper(d)
	_, err := k.GC(m.ctx(), node.GCOptions{})
	must(err, "collect the keeper's garbage")
	m.stop()
	defer m.start()
	kept, err := documentsOf(k.Node).Lookup(t.Doc)
	require(err, keptIsReadable, "the keeper lacks %s", name)
	if view, _ := kept.View(m.ctx()); len(view) > 0 {
		violate(keeperReadsNone, "the keeper shows %v", view)
	}
	guest.join(t, name)
	m.readAttachment(guest.Node, name, keptIsReadable)
}

// unkeepAlbum removes the keeper, which must then drop the album.
func unkeepAlbum(m *member, _ *file) {
	d, k := m.ownAlbum(), m.sharedKeeper()
	m.catchUp(d)
	m.addKeeper(d, k)
	_, err := d.Remove(m.ctx(), documentsOf(k.Node).Author(), replica.RemoveOptions{})
	must(err, "remove the keeper")
	m.await(operationsSucceed, "the removed keeper to drop "+d.Name(), func() bool {
		return !slices.ContainsFunc(documentsOf(k.Node).Docs(), func(kept *replica.Doc) bool { return kept.ID() == d.ID() })
	})
}

// compact drops the history of a document that has one writer. Its content must not change.
func (m *member) compact(d *replica.Doc) {
	for range horizonCommits {
		_, err := d.Update(m.ctx(), func(tx *crdt.Tx) error { tx.Counter("fill").Add(1); return nil })
		must(err, "edit %s", d.Name())
	}
	before, err := d.View(m.ctx())
	must(err, "read %s", d.Name())
	c, err := d.CompactNow(m.ctx())
	must(err, "compact %s", d.Name())
	if c.Forgotten == 0 {
		violate(operationsSucceed, "the compaction of %s has dropped nothing: %s", d.Name(), c.Reason)
	}
	if after, err := d.View(m.ctx()); err != nil || fmt.Sprint(after) != fmt.Sprint(before) {
		violate(keptIsReadable, "%s shows %v after its compaction, and %v before: %v", d.Name(), after, before, err)
	}
}

// compactAlbum compacts on the member, and then on the keeper if it has the album.
func compactAlbum(m *member, _ *file) {
	d := m.ownAlbum()
	m.catchUp(d)
	m.compact(d)
	if keepers, _ := d.Keepers(m.ctx()); len(keepers) == 0 {
		return
	}
	m.awaitKeeper(d)
	kept, err := documentsOf(m.keeper.Node).Lookup(d.ID())
	require(err, keptIsReadable, "the keeper lacks %s", d.Name())
	_, err = kept.CompactNow(m.ctx())
	must(err, "compact %s on the keeper", d.Name())
}

// compactTeam compacts the team's document, which a new device must then read.
func compactTeam(m *member, _ *file) {
	v := m.newVisit()
	defer v.guest.Close()
	m.compact(v.team)
	var all bytes.Buffer
	_, err := v.team.InviteCard(m.ctx(), v.guestDocs.Card(), commit.Read)
	must(err, "invite a device")
	must(v.team.Export(m.ctx(), &all), "export the team's document")
	_, err = v.guestDocs.Import(m.ctx(), &all, teamName)
	must(err, "import the team's document")
	v.checkAdmitted()
	_, err = v.team.Remove(m.ctx(), v.guestDocs.Author(), replica.RemoveOptions{})
	must(err, "remove the guest")
	v.checkShutOut(v.team, v.guestDocs)
}
