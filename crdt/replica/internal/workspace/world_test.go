package workspace

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/crdt/internal/inspect"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
)

// This file has devices with real documents, which do what package spaces does, one write at a time.

// identity is a key with its card.
type identity struct {
	name string
	key  ed25519.PrivateKey
	commit.Card
}

func identityOf(name string, person commit.Person) identity {
	key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte(name), ed25519.SeedSize)[:ed25519.SeedSize])
	return identity{name, key, commit.NewCard(key, person)}
}

type device struct {
	identity
	docs     map[commit.ID]*crdt.Doc // with the index
	team     *Team                   // nil without the index
	reviews  map[commit.ID]*Review
	accepted []edit
	side     int  // of the partition
	rogue    bool // it has ignored the rules
}

// world is one history.
type world struct {
	cast
	rand    *rand.Rand
	mistake mistake
	devices []*device // the owner first, the keeper last
	index   commit.ID
	docs    []commit.ID
	trace   []string

	blocks     map[commit.ID]block.Block
	signatures map[commit.ID]*commit.Signature
	amendments authority.Roster // of the index, on any device
	oracle
}

// failure ends a history.
type failure struct{ error }

func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

// refused reports whether the rules have refused a step. Any other error is a failure.
func refused(err error) bool {
	if !errors.Is(err, ErrHeld) && !errors.Is(err, crdt.ErrRole) && !errors.Is(err, crdt.ErrLocked) && !errors.Is(err, crdt.ErrMember) {
		check(err)
	}
	return err != nil
}

func (w *world) log(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf(format, args...))
}

// number names a document in the trace. The index is -1.
func (w *world) number(doc commit.ID) int { return slices.Index(w.docs, doc) }

func (w *world) Block(id commit.ID) (block.Block, error) { return w.blocks[id], nil }

// store records a new commit, if there is one.
func (w *world) store(b block.Block, head crdt.Head, err error) commit.ID {
	check(err)
	if b.Size() > 0 {
		w.blocks[head.ID], w.signatures[head.ID] = b, head.Signature
	}
	return head.ID
}

// open gives a device a document that was just made or loaded.
func (w *world) open(d *device, core *crdt.Doc) *crdt.Doc {
	check(core.Unlock(d.key))
	if core.ID() != w.index {
		core.Hold(func() error { return w.review(d, core).Hold(d.Device) })
	}
	d.docs[core.ID()] = core
	return core
}

func (w *world) review(d *device, core *crdt.Doc) *Review {
	if !d.reviews[core.ID()].IsOf(d.team, core) {
		d.reviews[core.ID()] = w.mistake.spoil(d.team.Review(core))
	}
	return d.reviews[core.ID()]
}

func headsOf(core *crdt.Doc) (ids []commit.ID) {
	for _, h := range must(core.Heads()) {
		ids = append(ids, h.ID)
	}
	return ids
}

// lacking returns the commits that only the first copy has, parents first. The second may be nil.
func lacking(from, to *crdt.Doc) []commit.ID {
	return slices.DeleteFunc(from.Since(headsOf(from), nil), func(id commit.ID) bool { return to != nil && to.Has(id) })
}

func (w *world) apply(core *crdt.Doc, ids []commit.ID) {
	var blocks []block.Block
	var heads []crdt.Head
	for _, id := range ids {
		c, _, err := commit.Decode(w.blocks[id])
		check(err)
		for _, p := range c.Parents {
			heads = slices.DeleteFunc(heads, func(h crdt.Head) bool { return h.ID == p.ID })
		}
		blocks, heads = append(blocks, w.blocks[id]), append(heads, crdt.Head{ID: id, Signature: w.signatures[id]})
	}
	for _, x := range must(core.Apply(blocks, heads)).Rejected {
		check(x.Err)
	}
}

// receive applies commits, and wraps the keys that the device then owes.
func (w *world) receive(d *device, doc commit.ID, ids []commit.ID) {
	if d.docs[doc] == nil {
		w.open(d, crdt.New(doc, d.Device, w))
	}
	core := d.docs[doc]
	before := headsOf(core)
	w.apply(core, ids)
	w.repeat(d, core, before)
	w.noteTeam(d)
	w.store(core.Supply(d.key, 0))
	w.noteAccepted(d, core)
}

// repeat has a device keep the edits that it had accepted before some commits arrived.
func (w *world) repeat(d *device, core *crdt.Doc, before []commit.ID) {
	if w.mistake == ignoreAccepted {
		return
	}
	if edits := must(core.RepeatAccepted(before...)); len(edits) > 0 {
		w.log("%s repeats %d edits in %d", d.name, len(edits), w.number(core.ID()))
		w.store(core.Seal(d.key, 0))
	}
}

// noteAccepted records the edits that have their effect for a writer or keeper.
func (w *world) noteAccepted(d *device, core *crdt.Doc) {
	if me, _ := roster.Of(core).Find(d.Device); me.Role < commit.Write && !me.Keeper {
		return
	}
	void := inspect.Void(core)
	for _, e := range w.edits {
		if core.Has(e.id) && !slices.Contains(void, e.id) && !slices.Contains(d.accepted, e) {
			d.accepted = append(d.accepted, e)
		}
	}
}

func (w *world) noteTeam(d *device) {
	index := d.docs[w.index]
	if d.team != nil && d.team.Amendments() == index.AmendmentCount() {
		return
	}
	d.team = TeamOf(index)
	for i := range d.team.Amendments() {
		if e := d.team.amendments.Entry(i); !w.amendments.Has(e.ID) {
			w.amendments.Add(*e)
		}
	}
	w.versions = append(w.versions, w.version(d))
}

// version returns the amendments in a device's index.
func (w *world) version(d *device) (s authority.Set) {
	if index := d.docs[w.index]; index != nil {
		s, _ = w.amendments.Past(index.LatestAmendments())
	}
	return s
}

// maySync reports whether one device would send a document to another.
func (w *world) maySync(from, to *device, doc commit.ID) bool {
	if from == to || from.side != to.side || from.docs[doc] == nil {
		return false
	}
	if doc == w.index {
		both := w.amendments.View(w.version(from).Union(w.version(to)))
		return min(both.Role(from.Device), both.Role(to.Device)) > commit.None
	}
	if to.team == nil || !from.team.Members.Has(to.Device) || !to.team.Members.Has(from.Device) {
		return false
	}
	proves := to.docs[doc] != nil && to.docs[doc].Role(to.Device) > commit.None
	return proves || from.docs[doc].Role(to.Device) > commit.None
}

// sync sends up to most commits of a document, and reports whether there were any.
func (w *world) sync(from, to *device, doc commit.ID, most int) bool {
	if from.docs[doc] == nil {
		return false
	}
	ids := lacking(from.docs[doc], to.docs[doc])
	if len(ids) == 0 || !w.maySync(from, to, doc) {
		return false
	}
	w.log("%s sends %s %d of %d commits of %d", from.name, to.name, min(most, len(ids)), len(ids), w.number(doc))
	w.receive(to, doc, ids[:min(most, len(ids))])
	return true
}

// edit returns its commit, or zero if it is refused.
func (w *world) edit(d *device, core *crdt.Doc, f func(*crdt.Tx)) commit.ID {
	w.store(core.Rekey(d.key, 0))
	if refused(core.Update(func(tx *crdt.Tx) error { f(tx); return nil })) {
		return commit.ID{}
	}
	return w.store(core.Seal(d.key, 0))
}

func (w *world) amend(by identity, core *crdt.Doc, a crdt.Amendment) (commit.ID, error) {
	b, head, _, err := core.Amend(by.key, 0, a)
	if err != nil {
		return commit.ID{}, err
	}
	w.log("%s amends %d: %s", by.name, w.number(core.ID()), w.describe(a))
	return w.store(b, head, nil), nil
}

func (w *world) describe(a crdt.Amendment) (text string) {
	for _, d := range w.devices {
		if a.Remove != nil && (a.Remove.Device == d.Device || a.Remove.Person == d.Person) {
			text += " -" + d.name
		}
		for _, g := range a.Grants {
			if g.Card == d.Card && g.Addrs == "" {
				text += fmt.Sprintf(" +%s:%s", d.name, g.Role)
			}
		}
	}
	return text
}

// changeTeam amends the index, and returns zero if that is refused.
func (w *world) changeTeam(d *device, a crdt.Amendment) commit.ID {
	id, err := w.amend(d.identity, d.docs[w.index], a)
	if !refused(err) {
		w.noteTeam(d)
		w.store(d.docs[w.index].Supply(d.key, 0))
	}
	return id
}

// follow makes a device's amendments of a copy, signed by itself or by the recovery key.
func (w *world) follow(d *device, signer identity, core *crdt.Doc) {
	by := Actor{Device: d.Device, Signer: signer.Device}
	amend := func(a crdt.Amendment) error { _, err := w.amend(signer, core, a); return err }
	a, ok := w.review(d, core).Next(core, by)
	if ok && w.mistake == none {
		refused(d.team.Follow(core, by, amend))
	} else if ok { // Follow would make a review of its own
		refused(amend(a))
	}
	w.store(core.Supply(signer.key, 0))
}

// settle uses the recovery key on the owner's copy, if that needs it.
func (w *world) settle(doc commit.ID) {
	owner := w.devices[0]
	own := owner.docs[doc]
	if own == nil || w.review(owner, own).Need() != NeedKey {
		return
	}
	if slices.Contains(w.keyless, doc) {
		check(fmt.Errorf("document %d needs the key, though its creator had the owner's notice", w.number(doc)))
	}
	core := must(crdt.Restore(must(own.Snapshot()), must(own.Heads()), w.recovery.Device, w))
	check(core.Unlock(w.recovery.key))
	core.Hold(func() error { return w.review(owner, core).Hold(owner.Device) })
	w.follow(owner, w.recovery, core)
	w.receive(owner, doc, lacking(core, own))
}

func (w *world) create(d *device) {
	doc := w.createFor(d, d.team)
	if d.docs[w.index].HasAmendment(w.adopted) {
		w.keyless = append(w.keyless, doc)
	}
}

// createFor creates a document with the members of a team, and returns zero if that is refused.
func (w *world) createFor(d *device, team *Team) commit.ID {
	blocks, head, err := team.Create(d.key, 0)
	if refused(err) {
		return commit.ID{}
	}
	id, _ := commit.IDOf(blocks[0].Cid())
	w.store(blocks[0], crdt.Head{ID: id, Signature: commit.Sign(d.key, id, id)}, nil)
	w.docs = append(w.docs, id)
	w.log("%s creates %d", d.name, w.number(id))
	w.receive(d, id, []commit.ID{id, w.store(blocks[1], head, nil)})
	return id
}

// kill leaves a device only what it has on disk.
func (w *world) kill(d *device) {
	w.log("%s is killed", d.name)
	for _, core := range d.docs {
		w.open(d, must(crdt.Restore(must(core.Snapshot()), must(core.Heads()), d.Device, w)))
	}
	d.team = nil
	w.noteTeam(d)
}
