//go:build campaign

package model

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
)

const removalHolds invariant = "a removed device reads nothing that is written later"

// teamName names a private document that each member has for itself. Its other devices come and go within one step,
// while it lives through the member's restarts, kills and restores. Its recovery key is the zero one.
const teamName = "team"

// membershipOperations returns the rows of operations for membership and linked devices.
func membershipOperations() []operation {
	both := []string{owner, holder}
	return []operation{
		{"invite-remove", 1, both, nil, inviteAndRemove},
		{"link-unlink", 1, both, nil, linkAndUnlink},
		{"recover-owner", 1, both, nil, recoverOwner},
	}
}

// visit is a new device beside a member's team document.
type visit struct {
	*member
	docs, guestDocs *replica.Replica
	guest           *node.Node
	team            *replica.Doc
	key             string // of a value that was written before the visit
}

// newVisit starts a device. The caller closes it.
func (m *member) newVisit() *visit {
	v := &visit{member: m}
	var err error
	v.docs, err = m.node.Docs()
	must(err, "open the documents")
	if v.team, err = v.docs.Open(m.ctx(), teamName); errors.Is(err, replica.ErrUnknown) {
		v.team, err = v.docs.CreatePrivate(m.ctx(), teamName, replica.PrivateOptions{Recovery: replica.RecoveryKey{}.Card()})
	}
	must(err, "open the team's document")
	m.noteCommit("the ID of a private document", v.team.ID())
	v.key = v.write(v.team)
	n := m.next()
	addr := netip.AddrFrom4([4]byte{20, 9, byte(n >> 8), byte(n)})
	v.guest, err = node.Open(m.ctx(), m.networked(addr, m.fabric.NIC(addr, fabric.Line{}).Transport()))
	must(err, "start a device")
	v.guestDocs, err = v.guest.Docs()
	must(err, "open the device's documents")
	return v
}

// write sets a new key.
func (v *visit) write(d *replica.Doc) string {
	key := fmt.Sprint("key-", v.next())
	value := "private " + key + " of a team"
	_, err := d.Update(v.ctx(), func(tx *crdt.Tx) error { tx.Set(key, value); return nil })
	must(err, "edit the team's document")
	v.secrets = append(v.secrets, secret{"the text of a private edit", []byte(value)})
	return key
}

func (v *visit) shows(d *replica.Doc, key string) bool {
	_, ok, err := d.Get(v.ctx(), key)
	must(err, "read the team's document")
	return ok
}

// checkAdmitted returns the guest's copy, which must show the past.
func (v *visit) checkAdmitted() *replica.Doc {
	d, err := v.guestDocs.Open(v.ctx(), teamName)
	must(err, "open the team's document on the new device")
	if !v.shows(d, v.key) {
		violate(keptIsReadable, "a new device cannot read what the %s wrote before", v.name)
	}
	return d
}

// checkShutOut writes to d, and hands all its blocks to a removed device.
func (v *visit) checkShutOut(d *replica.Doc, removed *replica.Replica) {
	key := v.write(d)
	var all bytes.Buffer
	must(d.Export(v.ctx(), &all), "export the team's document")
	theirs, err := removed.Import(v.ctx(), &all, "")
	must(err, "import the team's document")
	if v.shows(theirs, key) {
		violate(removalHolds, "a removed device reads %s", key)
	}
}

func inviteAndRemove(m *member, _ *file) {
	v := m.newVisit()
	defer v.guest.Close()
	t, err := m.node.ShareDoc(m.ctx(), teamName, node.DocShareOptions{Role: commit.Write})
	must(err, "share the team's document")
	_, err = v.guest.JoinDoc(m.ctx(), t, teamName)
	must(err, "join the team's document")
	key := v.write(v.checkAdmitted())
	_, err = v.team.Remove(m.ctx(), v.guestDocs.Author(), replica.RemoveOptions{})
	must(err, "remove the guest")
	if !v.shows(v.team, key) {
		violate(keptIsReadable, "the removal has voided the earlier edit of a connected member")
	}
	v.checkShutOut(v.team, v.guestDocs)
}

func linkAndUnlink(m *member, _ *file) {
	v := m.newVisit()
	defer v.guest.Close()
	t, err := m.node.Link(m.ctx(), node.LinkOptions{Name: m.name})
	must(err, "issue a link")
	must(v.guest.JoinLink(m.ctx(), t, "phone"), "link a device")
	v.checkAdmitted()
	_, err = v.docs.Unlink(m.ctx(), v.guestDocs.Author())
	must(err, "unlink the device")
	v.checkShutOut(v.team, v.guestDocs)
}

// recoverOwner has a new device replace the member, and the member then replace that device.
func recoverOwner(m *member, _ *file) {
	v := m.newVisit()
	defer v.guest.Close()
	from, err := peer.AddrInfoFromString(m.node.Addrs()[0])
	must(err, "read the address of the %s", m.name)
	o := replica.RecoverOptions{Doc: v.team.ID(), Name: teamName, From: []peer.AddrInfo{*from}}
	_, _, err = v.guest.RecoverDoc(m.ctx(), replica.RecoveryKey{}, o)
	must(err, "recover on a new device")
	v.checkShutOut(v.checkAdmitted(), v.docs)
	o.From, o.Lost = nil, v.guestDocs.Author() // a restored key must name the lost device
	_, _, err = m.node.RecoverDoc(m.ctx(), replica.RecoveryKey{}, o)
	must(err, "recover on the %s", m.name)
	v.checkShutOut(v.team, v.guestDocs)
}
