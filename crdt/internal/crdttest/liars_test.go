package crdttest

import (
	"bytes"
	"crypto/hpke"
	"crypto/rand"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/seal"
)

// A liar sees every commit and builds on any version. It gives keys only to the readers of that version: no protocol
// stops a member from telling a key.

// lie makes one or two commits.
func (m *team) lie(d *device) {
	at := m.all
	if m.rng.IntN(2) == 0 {
		at = m.old(at)
	}
	switch x := m.rng.IntN(20); {
	case x < 4:
		if r := m.forgeEpoch(d, at, m.someGarbage(d)); r != nil {
			m.forgeEdit(d, r.past(), r.control.Epoch)
		}
	case x < 9:
		if epochs := m.epochsIn(pick(m.rng, []version{at, at, at, m.all})); len(epochs) > 0 {
			m.forgeEdit(d, at, pick(m.rng, epochs))
		}
	case x < 11:
		if epochs := m.epochsIn(m.all); len(epochs) > 0 {
			m.squat(d, at, epochs[len(epochs)-1])
		}
	case x < 17:
		if r := m.forgeAmendment(d, at, m.anyAmendment(d, at), ""); r != nil {
			m.forgeWraps(d, r)
		}
	default:
		m.forgeAmendment(d, at, m.anyAmendment(d, at), pick(m.rng, []string{
			"a bad signature", "another document", "a forged card", "hidden amendments", "a second recovery key", "a cut from elsewhere", "a cut with other amendments"}))
	}
}

func (m *team) someGarbage(d *device) func(*device) bool {
	return func(to *device) bool { return to != d && m.rng.IntN(10) < 3 }
}

func (m *team) epochsIn(v version) (epochs []commit.Digest) {
	for _, r := range m.of(v) {
		if r.control.Epoch != (commit.Digest{}) {
			epochs = append(epochs, r.control.Epoch)
		}
	}
	return epochs
}

// header returns a commit on a version, whose parents, signatures and refs are right.
func (m *team) header(d *device, at version, envelope commit.Envelope) *commit.Commit {
	parents := m.heads(at)
	c := &commit.Commit{Author: d.author(), Wall: m.rng.Uint64N(1 << 41), Envelope: &envelope}
	for _, p := range parents {
		parent := commit.Parent{ID: p.head.ID, Signature: p.head.Signature}
		if len(parents) == 1 && p.Author == c.Author && envelope.IsEdit() && envelope.Epoch == p.Envelope.Epoch {
			parent.Signature = nil
		}
		c.Gen, c.Parents = max(c.Gen, p.Gen+1), append(c.Parents, parent)
	}
	for _, back := range commit.Refs(c.Gen) {
		var ref commit.ID
		for on := c; on.Gen > c.Gen-back; on = m.byID[ref].Commit {
			ref = on.Parents[slices.IndexFunc(on.Parents, func(p commit.Parent) bool { return m.byID[p.ID].Gen == on.Gen-1 })].ID
		}
		c.Refs = append(c.Refs, ref)
	}
	return c
}

// forged signs a commit. It returns its record; or nil if it has a flaw, and then one device must reject it.
func (m *team) forged(d *device, at version, c *commit.Commit, flaw string) *record {
	b, err := c.Encode()
	m.must(err)
	control, err := commit.ParseControl(c)
	m.must(err)
	id, _ := commit.IDOf(b.Cid())
	head := crdt.Head{ID: id, Signature: commit.Sign(d.key, m.id, id)}
	if flaw == "" && !m.rules(at).accepts(c.Author, control.Amendment) {
		flaw = "too low a role"
	}
	if flaw == "" {
		return m.add(b, head, at)
	}
	m.invalid[id] = flaw
	to := m.anyInvited()
	if !to.lies {
		blocks, heads := m.parcel(to, at)
		m.receive(to, append([]block.Block{b}, blocks...), append(heads, head))
	}
	return nil
}

// forgeKeys makes a commit that wraps keys for the readers of a version, or garbage.
func (m *team) forgeKeys(d *device, at version, control commit.Control, keys []seal.Key, among []*device, spoil func(*device) bool) *record {
	garbage := make(map[commit.Wrap]bool)
	for _, key := range keys {
		for _, to := range among {
			if !m.rules(at).reads(to.author()) {
				continue
			}
			bad := spoil(to)
			w, err := key.Wrap(m.id, to.card)
			if m.must(err); bad {
				w.Box = m.falseBox(w, to)
			}
			garbage[w], control.Wraps = bad, append(control.Wraps, w)
		}
	}
	slices.SortFunc(control.Wraps, commit.Wrap.Compare)
	r := m.forged(d, at, m.header(d, at, commit.Envelope{Control: control.Encode()}), "")
	if r != nil {
		r.garbage = garbage
	}
	return r
}

// falseBox returns noise, or a box that decrypts to another key than the wrap names.
func (m *team) falseBox(w commit.Wrap, to *device) (box [commit.WrapSize]byte) {
	if rand.Read(box[:]); m.rng.IntN(2) == 0 {
		return box
	}
	public, err := hpke.NewDHKEMPublicKey(to.wrapKey.PublicKey())
	m.must(err)
	info := slices.Concat([]byte("p2pnode/crdt/wrap/2\x00"), m.id[:], w.Epoch[:], w.To[:])
	sealed, err := hpke.Seal(public, hpke.HKDFSHA256(), hpke.AES256GCM(), info, box[:len(seal.Key{})])
	m.must(err)
	return [commit.WrapSize]byte(sealed)
}

func (m *team) forgeEpoch(d *device, at version, spoil func(*device) bool) *record {
	key := seal.NewKey()
	r := m.forgeKeys(d, at, commit.Control{Epoch: key.Epoch(), Claim: key.Claim(m.id, d.author())}, []seal.Key{key}, m.devices, spoil)
	if r != nil {
		m.secrets[key.Epoch()], m.makers[key.Epoch()] = key, r
	}
	return r
}

// squat declares another's epoch again, with the claim of its maker.
func (m *team) squat(d *device, at version, epoch commit.Digest) *record {
	if m.makers[epoch].Author == d.author() {
		return nil
	}
	return m.forgeKeys(d, at, commit.Control{Epoch: epoch, Claim: m.makers[epoch].control.Claim}, nil, nil, nil)
}

// forgeWraps follows a grant with the liar's keys, or garbage.
func (m *team) forgeWraps(d *device, r *record) {
	var keys []seal.Key
	for epoch := range m.keys(d.author(), r.before) {
		if r.before.has(m.makers[epoch]) {
			keys = append(keys, m.secrets[epoch])
		}
	}
	slices.SortFunc(keys, func(a, b seal.Key) int { return bytes.Compare(a[:], b[:]) })
	if grants := r.control.Amendment.Grants; len(grants) > 0 && len(keys) > 0 {
		m.forgeKeys(d, r.past(), commit.Control{}, keys, []*device{m.deviceOf(grants[0].Card.Device)}, m.someGarbage(d))
	}
}

// forgeEdit makes an edit with unlikely operations, or with garbage for a ciphertext.
func (m *team) forgeEdit(d *device, at version, epoch commit.Digest) *record {
	c := m.header(d, at, commit.Envelope{Epoch: epoch})
	m.secrets[epoch].Seal(m.id, c, (&liar{rng: m.rng}).ops(nil))
	if !m.keys(d.author(), m.all)[epoch] || m.rng.IntN(5) == 0 {
		c.Envelope.Sealed = c.Envelope.Sealed[:m.rng.IntN(len(c.Envelope.Sealed))]
		rand.Read(c.Envelope.Sealed)
	}
	if !slices.Contains(m.epochsIn(at), epoch) {
		return m.forged(d, at, c, "an epoch that it does not follow")
	}
	return m.forged(d, at, c, "")
}

// forgeAmendment makes an amendment that has the named flaw, or none.
func (m *team) forgeAmendment(d *device, at version, change crdt.Amendment, flaw string) *record {
	a := commit.Amendment{After: m.headIDs(at.common(m.amendments)), Grants: change.Grants}
	if r := change.Remove; r != nil {
		var cut version
		for _, id := range r.Cut {
			cut = cut.union(m.byID[id].past())
		}
		a.Revocation = &commit.Revocation{Device: r.Device, Person: r.Person, Cut: r.Cut, CutAmendments: m.headIDs(cut.common(m.amendments))}
	}
	key, doc, first := d.key, m.id, []commit.ID{m.id}
	elsewhere := slices.DeleteFunc(m.of(m.all), at.has)
	switch {
	case flaw == "a bad signature":
		key = m.device("R").key
	case flaw == "another document":
		doc[0]++
	case flaw == "a forged card":
		a.Grants = give(m.anyDevice(), commit.Read)
		a.Grants[0].Card.WrapKey = m.device("R").card.WrapKey
	case flaw == "hidden amendments" && !slices.Equal(a.After, first):
		a.After = first
	case flaw == "a second recovery key":
		a.Grants = []commit.Grant{{Card: d.card, Role: commit.Recovery}}
	case flaw == "a cut from elsewhere" && len(elsewhere) > 0:
		r := elsewhere[0]
		a.Revocation = &commit.Revocation{Device: d.author(), Cut: []commit.ID{r.head.ID}, CutAmendments: m.headIDs(r.past().common(m.amendments))}
	case flaw == "a cut with other amendments" && !slices.Equal(a.After, first):
		a.Revocation = &commit.Revocation{Device: d.author(), Cut: m.headIDs(at), CutAmendments: first}
	default:
		flaw = ""
	}
	c := m.header(d, at, commit.Envelope{})
	commit.SignAmendment(key, doc, c, a)
	return m.forged(d, at, c, flaw)
}
