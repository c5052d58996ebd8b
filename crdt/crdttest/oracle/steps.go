package main

import (
	"crypto/ed25519"
	"fmt"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/rope"
)

func (w *world) changeMembers(r *replica) {
	if w.oneIn(2) {
		r = w.replicas[0]
	}
	target := pick(w, w.members[:4]).card
	role := commit.Role(w.IntN(4))
	if w.private == w.oneIn(20) { // now and then the call of the other version
		w.say(r.Update(func(tx *crdt.Tx) error { tx.Grant(target.Device, role); return nil }))
		w.count("grant", w.seal(r))
		return
	}

	var a crdt.Amendment
	last := w.replicas[len(w.replicas)-1]
	switch {
	case last.card == w.members[4].card && w.oneIn(2):
		r = last
		a.Remove = &crdt.Removal{Device: w.members[0].card.Device}
		a.Grants = []commit.Grant{{Card: w.members[1].card, Role: commit.Owner}}
	case role == commit.None:
		a.Remove = &crdt.Removal{Device: target.Device}
	default:
		a.Grants = []commit.Grant{{Card: target, Role: role, Keeper: role == commit.Read && w.oneIn(2)}}
		if w.oneIn(4) {
			a.Remove = &crdt.Removal{Person: target.Person}
		}
	}
	if a.Remove != nil && w.oneIn(4) {
		a.Remove.Cut = pick(w, w.versions)
	}
	b, head, report, err := r.Amend(r.key, 4, a)
	w.count("amend", w.made(r)(b, head, err))
	w.sayReport(report)
	w.watch(r)
	if r == last && w.oneIn(2) {
		w.syncAll()
	}
	w.recoverWork(w.replicas[1])
}

func (w *world) recoverWork(r *replica) {
	lost, err := r.LostWork()
	w.say(lost.Edits, lost.Removed, lost.Invited, lost.Empty(), err)
	for _, a := range lost.Removals {
		w.say(a.Grants, *a.Remove)
	}
	w.count("lost-members", len(lost.Removed)+len(lost.Invited) > 0)
	if len(lost.Edits) > 0 {
		w.made(r)(r.Rekey(r.key, 3))
	}
	w.say(r.ReapplyEdits())
	w.count("reapply", w.seal(r))
}

// compact takes the next step towards a compacted history.
func (w *world) compact(r *replica) {
	_, awaited, pending := r.Pending()
	at, inEffect := r.Horizon()
	w.say(awaited, pending, at, r.Founders(), r.Wrong(), r.Proven(), r.Recent(), r.InEffect(at), r.BeginsWith(at))
	switch {
	case inEffect && !r.BeginsWith(at) && !w.oneIn(4):
		w.drop(r, at)
	case pending:
		w.agree()
	default:
		if !w.oneIn(4) {
			r = w.replicas[0]
			w.syncAll()
		}
		blocks, head, err := r.Retire(r.key, 5)
		r.keep(blocks...)
		w.say(blocks, head, err)
		w.count("retire", err == nil)
		w.leaveTrail(r)
		if w.oneIn(2) {
			w.agree()
		}
	}
}

func (w *world) leaveTrail(r *replica) {
	at, _, pending := r.Pending()
	if !pending {
		at, _ = r.Horizon()
	}
	needs, err := r.NeedsTrail(at)
	w.say(needs, err)
	if needs && !w.oneIn(4) {
		w.say(r.LeaveTrail(at))
		w.count("trail", w.seal(r))
	}
}

func (w *world) agree() {
	for range 2 {
		w.syncAll()
		for _, r := range w.replicas {
			w.made(r)(r.Agree(r.key, 6))
		}
	}
}

func (w *world) drop(r *replica, at commit.ID) {
	other := pick(w, w.replicas)
	base, err := other.Base()
	w.say(base.Encode(), base.Blobs(), err, r.Outranks(other.Doc), r.Outranks(nil))
	if err == nil && w.oneIn(3) {
		w.begin(r, other, base)
		return
	}
	gone, err := []commit.ID(nil), error(nil)
	if w.oneIn(4) {
		gone, err = r.CompactTo(base)
	} else {
		gone, err = r.Compact()
	}
	slices.SortFunc(gone, commit.ID.Compare)
	w.say(gone, err, r.Compacted(), r.Proven(), r.Supersedes(other.Doc))
	w.count("compact", len(gone) > 0)
	origin, err := r.Origin()
	w.say(origin.Encode(), err)
	origin, err = r.BaseAt(at)
	w.say(origin.Encode(), err)
	w.watch(r)
	w.findCursors(r)
}

// begin replaces a replica by one that starts from another's base.
func (w *world) begin(r, from *replica, base crdt.Base) {
	base, _ = crdt.DecodeBase(base.Encode())
	if w.oneIn(6) {
		pick(w, [][]byte{base.Bytes, base.At[:], base.Author[:]})[w.IntN(32)] ^= 1
	}
	d, err := crdt.Begin(r.ID(), base, r.card.Device, r)
	w.say(err)
	if err != nil {
		return
	}
	before := r.Doc
	r.Doc = d
	w.say(d.Proven(), d.Unlock(r.key), d.MarkedContent(), d.Deltas())
	heads, _ := from.Heads()
	w.apply(r, from.log, heads)
	w.say(d.Proven(), d.Supersedes(before))
	w.count("begin", true)
}

func (w *world) restore(r *replica) {
	snapshot, err := r.Snapshot()
	w.say(snapshot, err)
	heads, _ := r.Heads()
	if w.oneIn(10) {
		heads = nil
	}
	d, err := crdt.Restore(snapshot, heads, r.card.Device, r)
	w.say(err, d == nil)
	if err != nil {
		return
	}
	r.Doc = d
	w.say(d.Unlock(r.key), d.MarkedContent(), d.Deltas(), d.Overhead())
	w.count("restore", true)
}

func (w *world) fork(r *replica) {
	blocks, head, err := r.Fork(r.key, crdt.Genesis{})
	if w.oneIn(2) {
		blocks, head, err = r.ForkPrivate(r.key, crdt.PrivateGenesis{Recovery: w.members[4].card})
	}
	w.say(blocks, head, err)
	w.count("fork", err == nil)
	if err != nil {
		return
	}
	forked := &replica{stored: make(map[commit.ID]block.Block)}
	forked.keep(blocks...)
	id, _ := commit.IDOf(blocks[0].Cid())
	forked.Doc = crdt.New(id, r.card.Device, forked)
	_, err = forked.Apply(blocks, []crdt.Head{head})
	w.say(err, forked.Unlock(r.key), forked.MarkedContent())
	w.say(forked.From())
}

// forge delivers an altered copy of a commit, which its author has signed.
func (w *world) forge(r *replica) {
	from := pick(w, w.replicas)
	c, _, err := commit.Decode(from.stored[pick(w, from.own)])
	if err != nil {
		return
	}
	signer := from.member
	switch w.IntN(5) {
	case 0:
		c.Gen++
	case 1:
		signer = pick(w, w.members)
		c.Author = signer.card.Device
	case 2:
		c.Parents[0].Signature = pick(w, []*commit.Signature{nil, {1}})
	case 3:
		signer = pick(w, w.members)
		c.Wall++
	default:
		c.Wall++
	}
	b, err := c.Encode()
	if err != nil {
		return
	}
	id, _ := commit.IDOf(b.Cid())
	w.apply(r, []block.Block{b}, []crdt.Head{{ID: id, Signature: commit.Sign(signer.key, r.ID(), id)}})
}

// misuse makes calls while edits are unsealed, or with another's key.
func (w *world) misuse(r *replica) {
	key := pick(w, []member{r.member, w.members[3]}).key
	if w.oneIn(2) {
		w.say(r.Update(func(tx *crdt.Tx) error { tx.Text("t").Insert(w.IntN(2), "z"); return nil }))
	}
	blocks, head, err := r.Retire(key, 0)
	r.keep(blocks...)
	w.say(blocks, head, err)
	for _, f := range []func(ed25519.PrivateKey, uint64) (block.Block, crdt.Head, error){r.Agree, r.Rekey, r.Supply, r.Merge} {
		w.made(r)(f(key, 0))
	}
	_, _, _, err = r.Amend(key, 0, crdt.Amendment{})
	w.say(err, r.Undo(), r.Revert(), r.EraseDeleted(), r.ReapplyEdits(), r.CorrectUndos(nil), r.Transact(nil), r.Update(nil), r.Len(), r.Near())
	w.say(r.Snapshot())
	w.say(r.Version())
	w.say(r.CompactTo(crdt.Base{}))
	w.seal(r)
}

func (w *world) findCursors(r *replica) {
	w.say(r.Renew(w.cursors))
	for _, c := range w.cursors[max(0, len(w.cursors)-3):] {
		w.say(r.Find(c))
		w.say(r.FindAt(c, pick(w, w.versions)...))
		w.say(r.Dropped(c.Heads...))
	}
}

func (w *world) read(r *replica) {
	version := pick(w, w.versions)
	switch w.IntN(7) {
	case 0:
		past, err := r.At(version...)
		w.say(err)
		w.count("at", err == nil)
		if err == nil {
			w.say(past.Dump(), past.MarkedContent(), past.Update(func(*crdt.Tx) error { return nil }))
			w.say(past.Snapshot())
		}
	case 1, 2:
		deltas, err := r.Diff(version...)
		w.say(deltas, err, r.Near(version...))
		w.count("diff", len(deltas) > 0)
	case 3:
		for e, err := range pick(w, []func(...commit.ID) iter.Seq2[crdt.Entry, error]{r.Log, r.Commits})(version...) {
			w.say(e.ID, e.Author[:], e.Gen, e.Wall, e.Parents, e.Void, e.Locked, e.Deltas, err)
		}
	case 4:
		w.findCursors(r)
	case 5:
		heads, _ := r.Version()
		w.say(r.Since(heads, version), r.Landmarks(5), r.Without(version, 3), r.Members(), r.Private(), r.Content())
		for id, gen := range r.Gens() {
			w.say(id, gen)
		}
		w.say(r.VoidEdit(heads...))
		w.say(r.AuthorOf(pick(w, version)))
		w.say(r.From())
		w.say(r.Get("m", "a"))
		fields := r.Fields()
		slices.SortFunc(fields, func(a, b crdt.Field) int { return slices.Compare(a.Path, b.Path) })
		w.say(fmt.Sprint(fields), r.Convert(2, rope.Runes, rope.Bytes, "t"))
		w.say(r.Field("m"))
	default:
		device := pick(w, w.members).card.Device
		w.say(r.Devices(), r.Amendments(), r.AmendmentCount(), r.LatestAmendments(), r.HasAmendment(r.ID()), r.RemovalProof(device))
		w.say(r.Amendments() == nil, r.LatestAmendments() == nil, r.Devices() == nil)
		w.say(r.RoleWith(device, pick(w, w.replicas).Amendments()))
		w.recoverWork(r)
	}
}
