package ui_test

import (
	"fmt"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func memberRow(device commit.Author) string { return fmt.Sprintf("#members [data-key='%s']", device) }

// storeRecoveryKey needs the dialog of a new private document.
func storeRecoveryKey(t *testing.T, u user) {
	u.see("#recovery-key", "p2precovery")
	u.Press("Escape") // it must not close the dialog
	u.look("recovery-key")
	key, err := replica.ParseRecoveryKey(u.copy("#copy-recovery"))
	must.Succeed(t, err)
	u.enter("#stored", "")
	u.see(memberRow(key.Card().Device), "recovery")
	if u.Eval(`(document.body.textContent + JSON.stringify([sessionStorage, localStorage])).includes("p2precovery")`).(bool) {
		t.Error("the page keeps the recovery key")
	}
}

// changeMembers needs an open private document in which guest writes.
func changeMembers(t *testing.T, owner, guest user) {
	card, err := commit.ParseCard(guest.copy("#copy-card"))
	must.Succeed(t, err)
	if guest.Eval(`document.querySelector("#invite").checkVisibility() || !!document.querySelector("#members button")`).(bool) {
		t.Error("a writer is offered to invite or remove")
	}
	owner.enter(memberRow(card.Device)+" [data-key=Remove]", "")
	owner.look("remove")
	owner.enter("#yes", "")
	owner.see("#members-state", "Removed")
	owner.See(fmt.Sprintf("!document.querySelector(%q)", memberRow(card.Device)), true)
	docs, err := guest.node.Docs()
	must.Succeed(t, err)
	_ = docs.Docs()[0].Sync(t.Context()) // it fails, and brings the news before the next periodic sync
	guest.see("#doc-state", "has removed this device")
	guest.see("#saved", "Read only")
	guest.see(memberRow(card.Device)+" .badge", "removed")
	owner.enter("textarea", "secret")
	owner.see("#saved", "Saved")

	owner.enter("#card", "p2pcardabc")
	owner.see("#invite .error", "cut off")
	owner.Eval(`document.querySelector("#card").value = ""; document.querySelector("#role").value = "manage"`)
	owner.enter("#card", card.String())
	owner.see("#ticket-facts", "Only the device with that card")
	owner.ticket()
	owner.see(memberRow(card.Device), "manage")
	guest.see("textarea", "secret")
	guest.see("#invite", "")
	owner.look("members")
	guest.look("members-phone")
}

func createUnencrypted(u user) {
	u.visit("documents")
	u.click("#doc-private")
	u.enter("#doc-name", "plain")
	u.see("#doc-title", "plain")
	u.see("#docs li:last-child", "unencrypted")
	u.see("#members li:only-child", "manage")
}
