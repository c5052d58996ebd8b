package crdttest

import (
	"crypto/ecdh"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/seal"
)

// identity is a device's keys. The first letter of its name is its person.
type identity struct {
	name    string
	signing ed25519.PrivateKey
	wrapKey *ecdh.PrivateKey
	card    commit.Card
}

// identities returns the devices of a team: A1 owns the document, K is only ever a keeper, and R is the recovery key.
func identities() (list []identity) {
	for i, name := range []string{"A1", "A2", "B1", "B2", "C1", "C2", "X1", "Y1", "K", "R"} {
		key := keyOf(i)
		list = append(list, identity{name, key, commit.WrapKeyOf(key), commit.NewCard(key, commit.Person{name[0]})})
	}
	return list
}

// device is a replica of a private document. A liar has no Doc: it reads the ledger, and forges its commits.
type device struct {
	*replica
	identity
	lies   bool
	has    version
	backup *backup
	twin   *twin
	part   int // of the network
}

func (d *device) author() commit.Author { return d.card.Device }

// team is a private document, its devices, and the reference.
type team struct {
	ledger
	t       *testing.T
	seed    uint64
	rng     *rand.Rand
	id      commit.ID
	devices []*device
	secrets map[commit.Digest]seal.Key
	makers  map[commit.Digest]*record // of each epoch
	invalid map[commit.ID]string      // commits that every replica must reject, and why
	mail    []letter
	now     int

	voids       map[version]version
	compactions int
}

func newTeam(t *testing.T, seed uint64, all []identity) *team {
	m := &team{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 2)), secrets: make(map[commit.Digest]seal.Key),
		makers: make(map[commit.Digest]*record), invalid: make(map[commit.ID]string), voids: make(map[version]version)}
	m.byID, m.cache = make(map[commit.ID]*record), make(map[version]*rules)
	stored := make(map[commit.ID]block.Block)
	for i, who := range all {
		m.devices = append(m.devices, &device{replica: &replica{number: i, key: who.signing, all: stored}, identity: who})
	}
	owner := m.device("A1")
	creator, genesis := owner, crdt.PrivateGenesis{Recovery: m.device("R").card}
	if m.isDelegated() {
		m.devices[1], m.devices[2] = m.devices[2], m.devices[1]
		creator = m.devices[1]
		genesis.Role = pick(m.rng, []commit.Role{commit.Write, commit.Manage})
		genesis.Members = give(owner, commit.Owner)
	}
	genesis.Person = creator.card.Person
	first, head, err := crdt.CreatePrivate(creator.key, genesis)
	m.must(err)
	m.id = head.ID
	m.add(first, head, version{})
	for _, d := range m.devices {
		m.start(d)
	}
	m.pull(owner, m.all)
	return m
}

// isDelegated reports whether B1, as the second device, creates the document for A1.
func (m *team) isDelegated() bool { return m.seed%4 == 3 }

func (m *team) fail(format string, args ...any) {
	m.t.Helper()
	m.t.Fatalf("seed %d, step %d: %s%s", m.seed, m.now, fmt.Sprintf(format, args...), m.story())
}

func (m *team) must(err error) {
	if err != nil {
		m.t.Helper()
		m.fail("%v", err)
	}
}

func (m *team) device(name string) *device {
	return m.devices[slices.IndexFunc(m.devices, func(d *device) bool { return d.name == name })]
}

func (m *team) deviceOf(a commit.Author) *device {
	return m.devices[slices.IndexFunc(m.devices, func(d *device) bool { return d.author() == a })]
}

// start gives a device an empty replica.
func (m *team) start(d *device) {
	d.start(m.id)
	d.has = version{}
	m.must(d.doc.Unlock(d.key))
}

// add enters a valid commit in the ledger.
func (m *team) add(b block.Block, head crdt.Head, seen version) *record {
	if r := m.byID[head.ID]; r != nil {
		return r // a restored backup has made it again
	}
	c, _, err := commit.Decode(b)
	m.must(err)
	r := &record{Commit: c, number: len(m.records), block: b, head: head}
	r.control, err = commit.ParseControl(c)
	m.must(err)
	for _, p := range c.Parents {
		r.before = r.before.union(m.byID[p.ID].past())
	}
	r.seen, r.cut = seen.with(r), r.before
	m.records, m.byID[head.ID], m.all = append(m.records, r), r, m.all.with(r)
	if a := r.control.Amendment; a != nil {
		m.amendments = m.amendments.with(r)
		if a.Revocation != nil && len(a.Revocation.Cut) > 0 {
			r.cut = version{}
			for _, id := range a.Revocation.Cut {
				r.cut = r.cut.union(m.byID[id].past())
			}
		}
	}
	if c.Envelope.IsEdit() {
		r.claimed = slices.ContainsFunc(m.of(r.before), func(k *record) bool {
			return k.control.Epoch == c.Envelope.Epoch && k.control.Claim == m.secrets[k.control.Epoch].Claim(m.id, k.Author)
		})
		r.ops, _ = m.secrets[c.Envelope.Epoch].Open(m.id, c)
	}
	return r
}

// made stores and publishes the commit of an honest device, if there is one.
func (m *team) made(d *device, b block.Block, head crdt.Head) *record {
	if b.Size() == 0 {
		return nil
	}
	r := m.add(b, head, d.has)
	if !m.rules(r.before).accepts(r.Author, r.control.Amendment) {
		m.fail("%s has made commit %d, for which it lacks the role", d.name, r.number)
	}
	if !m.opened(d.author(), d.has).covers(r.before) {
		m.fail("%s has built commit %d on a locked one", d.name, r.number)
	}
	if epoch := r.control.Epoch; epoch != (commit.Digest{}) {
		own := r.control.Wraps[slices.IndexFunc(r.control.Wraps, func(w commit.Wrap) bool { return w.To == r.Author })]
		m.secrets[epoch], _ = seal.Unwrap(m.id, own, d.wrapKey)
		m.makers[epoch] = r
	}
	r.honest, d.has = true, d.has.with(r)
	d.keep(b)
	return r
}

// repeat calls a method such as Supply until it makes no commit.
func (m *team) repeat(d *device, next func(ed25519.PrivateKey, uint64) (block.Block, crdt.Head, error)) {
	for {
		b, head, err := next(d.key, 0)
		if m.must(err); m.made(d, b, head) == nil {
			return
		}
	}
}

// receive applies commits, and compares the report with the reference.
func (m *team) receive(d *device, blocks []block.Block, heads []crdt.Head) {
	report, err := d.receive(blocks, heads)
	m.must(err)
	before := d.has
	for _, b := range report.Applied {
		id, _ := commit.IDOf(b.Cid())
		if why, ok := m.invalid[id]; ok {
			m.fail("%s has applied a commit with %s", d.name, why)
		}
		d.has = d.has.with(m.byID[id])
	}
	for _, no := range report.Rejected {
		if r := m.byID[no.ID]; r != nil {
			m.fail("%s rejects commit %d: %v", d.name, r.number, no.Err)
		}
	}
	m.checkReport(d, before, report)
	m.checkTwin(d)
}

// parcel returns the commits of a version that a device lacks, and the version's heads.
func (m *team) parcel(to *device, v version) (blocks []block.Block, heads []crdt.Head) {
	for _, r := range slices.DeleteFunc(m.of(v), to.has.has) {
		blocks = append(blocks, r.block)
	}
	for _, r := range m.heads(v) {
		heads = append(heads, r.head)
	}
	return blocks, heads
}

// pull gives a device a version. The device then wraps the keys that readers lack, and votes for a horizon.
func (m *team) pull(d *device, v version) {
	if !d.has.covers(v) {
		blocks, heads := m.parcel(d, v)
		if m.receive(d, blocks, heads); !d.has.covers(v) {
			m.fail("%s has not applied all commits of a version", d.name)
		}
	}
	m.repeat(d, d.doc.Supply)
	m.repeat(d, d.doc.Agree)
}

// edit makes a commit of the edits of f, under a new epoch if necessary. It returns nil if the device cannot write.
func (m *team) edit(d *device, f func() error) *record {
	m.repeat(d, d.doc.Rekey)
	err := f()
	switch role := m.rules(d.has).role(d.author()); {
	case errors.Is(err, crdt.ErrRole) && role < commit.Write:
	case errors.Is(err, crdt.ErrLocked) && !m.opened(d.author(), d.has).covers(d.has.common(m.amendments)):
	case errors.Is(err, crdt.ErrLocked) && !slices.Equal(m.horizons(d.has), m.horizons(m.opened(d.author(), d.has))):
	case errors.Is(err, crdt.ErrMissing): // there is nothing to undo
	case err != nil:
		m.fail("%s, whose role is %d, cannot edit: %v", d.name, role, err)
	}
	b, head, err := d.doc.Seal(d.key, 0)
	m.must(err)
	return m.made(d, b, head)
}

// amend changes the membership as package replica does. It returns nil if the change is refused.
func (m *team) amend(d *device, a crdt.Amendment) *record {
	before := d.has
	b, head, report, err := d.doc.Amend(d.key, 0, a)
	if errors.Is(err, crdt.ErrRole) || errors.Is(err, crdt.ErrMember) {
		return nil
	}
	m.must(err)
	r := m.made(d, b, head)
	if m.checkReport(d, before, report); a.Remove != nil {
		m.repeat(d, d.doc.Rekey)
	}
	m.repeat(d, d.doc.Supply)
	return r
}

// give returns a grant to a device. The one named K is a keeper.
func give(to *device, role commit.Role) []commit.Grant {
	if to.name == "K" {
		return []commit.Grant{{Card: to.card, Role: commit.Read, Keeper: true}}
	}
	return []commit.Grant{{Card: to.card, Role: role}}
}

// honest returns the devices that have a replica and were ever invited.
func (m *team) honest() []*device {
	return slices.DeleteFunc(m.invited(), func(d *device) bool { return d.lies })
}

func (m *team) invited() []*device {
	grants := m.rules(m.all).grants
	return slices.DeleteFunc(slices.Clone(m.devices), func(d *device) bool {
		return !slices.ContainsFunc(grants, func(t *title) bool { return t.Card.Device == d.author() })
	})
}

// settle hands every commit to every honest device, removed ones too, until none makes another.
func (m *team) settle() {
	for range 8 {
		before := m.all
		for _, d := range m.honest() {
			m.pull(d, m.all)
		}
		if m.all == before {
			return
		}
	}
	m.fail("the devices answer wraps with wraps for ever")
}
