package core

import (
	"crypto/ed25519"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
)

// A new member's keys follow all edits. Apply takes them from its commits before it admits any, or it would lock those
// edits and then compute the state again. If the keys come with a later call, the edits are still in memory.

// Unlock gives the replica its author's key, and shows the commits that this opens.
func (d *Doc) Unlock(key ed25519.PrivateKey) error {
	if err := d.CheckKey(key); err != nil {
		return err
	}
	if !d.replica.Keys.Unlock(key) || !d.Rules.Unlocked() {
		return nil
	}
	if err := d.rebuild(d.Rules.Base(), d.History.IDs, d.Source()); err != nil {
		return d.Break(err)
	}
	if err := d.State.Merge(d); err != nil {
		return d.Break(err)
	}
	return nil
}

// Hold sets the check that precedes edits and wraps.
func (d *Doc) Hold(check func() error) { d.replica.Hold = check }

// unopenedMax is the size in bytes of the locked commits that stay in memory. Others are read from the store.
const unopenedMax = 16 << 20

// unopened holds locked commits until their key arrives.
type unopened struct {
	blocks map[commit.ID]block.Block
	size   int
}

func (u *unopened) keep(id commit.ID, b block.Block) {
	u.size += b.Size() + history.WaiterSize
	if u.size > unopenedMax {
		return
	}
	if u.blocks == nil {
		u.blocks = make(map[commit.ID]block.Block)
	}
	u.blocks[id] = b
}

// releaseUnopened drops the locked commits unless this device may be waiting for its invitation. A keeper is not, and
// a member's keys are rarely late.
func (d *Doc) releaseUnopened() {
	if d.unopened.size > 0 && (d.Rules.Locked() == 0 || !d.replica.Keys.IsUnlocked() || d.Rules.Role(d.Author) > commit.None) {
		d.unopened = unopened{}
	}
}

// earlyKeys is the wraps for this device in a commit that is not admitted yet.
type earlyKeys struct {
	from  commit.ID
	wraps []commit.Wrap
}

// learnAhead gives the keyring the wraps of commits that are about to be admitted.
func (a *applying) learnAhead(list []*history.Waiter) {
	d := a.doc
	for _, w := range list {
		if e := w.Commit.Envelope; e == nil || e.IsEdit() {
			continue
		}
		control, err := commit.ParseControl(w.Commit)
		if err != nil {
			continue
		}
		useless := func(x commit.Wrap) bool { return d.replica.Keys.HasUnwrapped(x.Epoch) || x.To != d.Author }
		if wraps := slices.DeleteFunc(control.Wraps, useless); len(wraps) > 0 {
			d.replica.Keys.Learn(d.ID, wraps)
			a.early = append(a.early, earlyKeys{w.ID, wraps})
		}
	}
}

// unlearn takes back the keys that only rejected commits have brought. The state depends on applied commits alone,
// since a restart has no others.
func (a *applying) unlearn() {
	d := a.doc
	var forgotten map[commit.Digest]bool // whether the keyring had the epoch's key
	for _, e := range a.early {
		if d.History.Has(e.from) {
			continue
		}
		if forgotten == nil {
			forgotten = make(map[commit.Digest]bool)
		}
		for _, w := range e.wraps {
			forgotten[w.Epoch] = d.replica.Keys.Forget(w.Epoch) || forgotten[w.Epoch]
		}
	}
	if forgotten != nil {
		d.Rules.Forgot(forgotten, &a.batch)
	}
}
