package crdt

import (
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// A new member's keys follow all edits. Apply takes them from its commits before it admits any, or it would lock those
// edits and then compute the state again. If the keys come with a later call, the edits are still in memory.

// unopenedMax is the size in bytes of the locked commits that stay in memory. Others are read from the store.
const unopenedMax = 16 << 20

// unopened holds locked commits until their key arrives.
type unopened struct {
	blocks map[commit.ID]block.Block
	size   int
}

func (u *unopened) keep(id commit.ID, b block.Block) {
	u.size += b.Size() + waiterSize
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
	if d.unopened.size > 0 && (d.Locked() == 0 || d.keys.signing == nil || d.Role(d.author) > commit.None) {
		d.unopened = unopened{}
	}
}

// earlyKeys is the wraps for this device in a commit that is not admitted yet.
type earlyKeys struct {
	from  commit.ID
	wraps []commit.Wrap
}

// learnAhead gives the keyring the wraps of commits that are about to be admitted.
func (a *applying) learnAhead(list []*waiter) {
	d := a.doc
	for _, w := range list {
		if e := w.commit.Envelope; e == nil || e.IsEdit() {
			continue
		}
		control, err := commit.ParseControl(w.commit)
		if err != nil {
			continue
		}
		useless := func(x commit.Wrap) bool { _, known := d.keys.epochs[x.Epoch]; return known || x.To != d.author }
		if wraps := slices.DeleteFunc(control.Wraps, useless); len(wraps) > 0 {
			d.keys.learn(d.id, wraps)
			a.early = append(a.early, earlyKeys{w.id, wraps})
		}
	}
}

// unlearn takes back the keys that only rejected commits have brought. The state depends on applied commits alone,
// since a restart has no others.
func (a *applying) unlearn() {
	d, h := a.doc, a.doc.history
	used := make(map[commit.Digest]bool)
	for _, e := range a.early {
		if d.Has(e.from) {
			continue
		}
		for _, w := range e.wraps {
			used[w.Epoch] = d.keys.forget(w.Epoch) || used[w.Epoch]
		}
	}
	if len(used) == 0 || h.private == nil {
		return
	}
	for _, k := range h.private.keyCommits {
		d.keys.learn(d.id, slices.DeleteFunc(slices.Clone(k.control.Wraps), func(w commit.Wrap) bool { _, ok := used[w.Epoch]; return !ok }))
	}
	for epoch, opened := range used {
		if opened && a.hidden == nil && !d.keys.has(epoch) {
			a.hidden = h.hidden(h.Void(h.graph.Heads()))
		}
	}
}
