//go:build campaign

package model

import (
	"errors"
	"os"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/node"
)

// lossOperations returns the rows of operations for the life of documents after a restore.
func lossOperations() []operation {
	both := []string{owner, holder}
	return []operation{
		{"restored-serves", 1, both, nil, restoreAllDevices},
		{"lose-laptop", 1, both, nil, loseLaptop},
		{"lose-laptop-unheard", 1, both, nil, loseLaptopUnheard},
	}
}

// household is a laptop with a private document, its linked phone, and its keeper. They have no bootstrap peer, so they
// meet only at remembered addresses.
type household struct {
	visit
	laptop, phone, keeper *device
	id                    commit.ID
	first                 int // among the world's devices
}

func (m *member) newHousehold() *household {
	h := &household{visit: visit{member: m}, first: len(m.devices)}
	h.laptop, h.phone = h.newDevice(node.Options{Repo: m.newPath("laptop")}), h.newDevice(node.Options{})
	h.keeper = h.newDevice(node.Options{Repo: m.newPath("keeper"), KeepFor: []peer.ID{h.laptop.ID()}})
	d, err := documentsOf(h.laptop.Node).CreatePrivate(m.ctx(), "", replica.PrivateOptions{Recovery: replica.RecoveryKey{}.Card()})
	must(err, "create a document")
	h.id, h.key = d.ID(), h.write(d)
	m.addKeeper(d, h.keeper)
	t, err := h.laptop.Link(m.ctx(), node.LinkOptions{})
	must(err, "issue a link")
	must(h.phone.JoinLink(m.ctx(), t, "phone"), "link a device")
	m.awaitKeeper(d)
	return h
}

func (h *household) newDevice(o node.Options) *device {
	o.Bootstrap = []string{}
	return h.world.newDevice(o)
}

func (h *household) close() {
	for _, d := range h.devices[h.first:] {
		d.stop()
	}
}

func (h *household) on(d *device) *replica.Doc {
	doc, err := documentsOf(d.Node).Lookup(h.id)
	require(err, keptIsReadable, "open the household's document")
	return doc
}

// copyOf backs a device up, and returns the options of a new repo into which that is restored.
func (h *household) copyOf(d *device, o node.RestoreOptions) node.Options {
	tar, err := os.Create(h.newPath("archive") + ".tar")
	must(err, "create an archive")
	must(errors.Join(d.Backup(h.ctx(), tar, nil), tar.Close()), "back up a device")
	dir := h.newPath("restored")
	n, err := node.Open(h.ctx(), node.Options{Repo: dir, Offline: true})
	must(err, "make a repo")
	_, err = n.Restore(h.ctx(), []string{tar.Name()}, o)
	require(errors.Join(err, n.Close()), backupIsComplete, "restore a device")
	return node.Options{Repo: dir, KeepFor: d.options.KeepFor}
}

// move restores a device with its key, at an address that no other knows.
func (h *household) move(d *device) *device {
	o := h.copyOf(d, node.RestoreOptions{Key: true})
	d.stop()
	return h.newDevice(o)
}

// checkJoin has a new reader fetch the document from one device.
func (h *household) checkJoin(manager, source *device, key string) *device {
	guest := h.newDevice(node.Options{})
	t := h.invite(h.on(manager), guest)
	h.awaitKeeper(h.on(manager))
	if t.Peer, t.Others = source.address(), nil; !h.shows(guest.join(t, ""), key) {
		violate(keptIsReadable, "a new reader lacks %s", key)
	}
	return guest
}

func restoreAllDevices(m *member, _ *file) {
	h := m.newHousehold()
	defer h.close()
	plain, err := documentsOf(h.laptop.Node).CreatePublic(m.ctx(), "")
	must(err, "create a document of version 1")
	t, err := plain.Share(m.ctx(), commit.Read)
	must(err, "share it")
	friend := h.newDevice(node.Options{}).join(t, "")
	m.settle()

	h.laptop = h.move(h.laptop)
	plain, err = documentsOf(h.laptop.Node).Lookup(t.Doc)
	require(err, backupIsComplete, "open the document of version 1")
	key, plainKey := h.write(h.on(h.laptop)), h.write(plain)
	m.await(backupIsComplete, "the restored laptop to sync", func() bool { return h.shows(h.on(h.phone), key) && h.shows(friend, plainKey) })
	h.checkJoin(h.laptop, h.laptop, key)
	h.keeper = h.move(h.keeper)
	h.checkJoin(h.laptop, h.keeper, h.write(h.on(h.laptop)))

	later, err := documentsOf(h.laptop.Node).CreatePrivate(m.ctx(), "", replica.PrivateOptions{Recovery: replica.RecoveryKey{}.Card()})
	must(err, "create a document")
	m.await(backupIsComplete, "the phone to get a new document", func() bool { _, err := documentsOf(h.phone.Node).Lookup(later.ID()); return err == nil })
	if _, _, err := h.laptop.RecoverDoc(m.ctx(), replica.RecoveryKey{}, replica.RecoverOptions{Doc: h.id}); !errors.Is(err, crdt.ErrMember) {
		violate(removalHolds, "a recovery under the restored key returns %v", err)
	}
}

// lose has the laptop remove a reader and write after its last backup. Only the keeper is left with that work.
func (h *household) lose(recoverOn func(heir *device)) {
	defer h.close()
	reader := h.checkJoin(h.laptop, h.keeper, h.key)
	backup := h.copyOf(h.laptop, node.RestoreOptions{})
	documentsOf(h.phone.Node).SetOnline(false)
	_, err := h.on(h.laptop).Remove(h.ctx(), documentsOf(reader.Node).Author(), replica.RemoveOptions{})
	must(err, "remove the reader")
	late := h.write(h.on(h.laptop))
	h.awaitKeeper(h.on(h.laptop))
	h.laptop.stop()

	heir := h.newDevice(backup)
	recoverOn(heir)
	h.checkJoin(heir, h.keeper, late)
	documentsOf(h.phone.Node).SetOnline(true)
	h.await(removalHolds, "the phone to unlink the lost laptop", func() bool {
		linked, _ := documentsOf(h.phone.Node).Linked(h.ctx())
		return len(linked) == 1
	})
	h.laptop.start()
	for _, removed := range []*device{h.laptop, reader} {
		h.checkShutOut(h.on(heir), documentsOf(removed.Node))
	}
}

func (h *household) recoverOn(heir *device) {
	_, _, err := heir.RecoverDoc(h.ctx(), replica.RecoveryKey{}, replica.RecoverOptions{Doc: h.id})
	must(err, "recover from a backup")
}

func loseLaptop(m *member, _ *file) {
	h := m.newHousehold()
	h.lose(h.recoverOn)
}

// loseLaptopUnheard recovers while the keeper is down.
func loseLaptopUnheard(m *member, _ *file) {
	h := m.newHousehold()
	h.lose(func(heir *device) {
		h.keeper.stop()
		h.recoverOn(heir)
		h.keeper.start()
		m.await(damageIsReported, "the lost work to be reported", func() bool { w, _ := h.on(heir).LostWork(m.ctx()); return len(w.Edits) > 0 })
		_, err := h.on(heir).Reapply(m.ctx(), replica.ReapplyOptions{Key: new(replica.RecoveryKey)})
		must(err, "apply the lost work again")
	})
}
