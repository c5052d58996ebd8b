package workspace

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/cryptotest"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

var (
	histories = flag.Uint64("histories", testbed.Size[uint64](10, 40), "the number of seeded histories")
	firstSeed = flag.Uint64("seed", 0, "the seed of the first history")
)

const (
	steps   = 45
	docsMax = 2
)

// cast is the keys of all histories, and the owner's choice in one.
type cast struct {
	people           []identity
	phones, puppets  map[commit.Person]identity // a puppet is a second key that claims to be another person
	keeper, recovery identity
	adoption         adoption
}

func newCast() cast {
	c := cast{phones: make(map[commit.Person]identity), puppets: make(map[commit.Person]identity)}
	c.keeper, c.recovery = identityOf("keeper", commit.Person{}), identityOf("key", commit.Person{})
	for _, name := range []string{"ann", "max", "bob", "eve"} {
		p := identityOf(name, commit.Person{})
		c.people = append(c.people, p)
		c.phones[p.Person], c.puppets[p.Person] = identityOf(name+"-phone", p.Person), identityOf(name+"-puppet", commit.Person{})
	}
	return c
}

// mistake is a rule that all devices leave out.
type mistake string

const (
	none           mistake = ""
	ignoreBehind   mistake = "a device with an old index amends documents"
	ignorePending  mistake = "a removal counts as carried out where the person is no member"
	ignoreAccepted mistake = "nobody repeats the edits that a revocation voids"
)

func (m mistake) spoil(v *Review) *Review {
	switch m {
	case ignoreBehind:
		v.behind = false
	case ignorePending:
		v.pending = nil
	}
	return v
}

// begin makes a workspace of Ann, Max, Bob and a keeper, with one document. Eve and one person's phone may join later.
func (w *world) begin() {
	phone := w.phones[pick(w, w.people).Person]
	for _, who := range append(slices.Clone(w.people), phone, w.keeper) {
		w.devices = append(w.devices, &device{identity: who, docs: make(map[commit.ID]*crdt.Doc), reviews: make(map[commit.ID]*Review)})
	}
	ann := w.devices[0]
	w.index = w.store(CreateIndex(ann.key, crdt.PrivateGenesis{Recovery: w.recovery.Card, Members: []commit.Grant{
		{Card: w.people[1].Card, Role: commit.Manage},
		{Card: w.people[2].Card, Role: commit.Write},
		{Card: w.keeper.Card, Role: commit.Read, Keeper: true},
	}}))
	w.receive(ann, w.index, []commit.ID{w.index})
	if w.adoption == atCreation {
		w.adopt()
	}
	w.spread(ann, w.index)
	creator := pick(w, w.devices[:3])
	w.create(creator)
	w.write(creator, w.docs[0])
	w.spread(creator, w.docs[0])

	// Only one manager has Bob's latest edit.
	w.write(w.devices[2], w.docs[0])
	w.sync(w.devices[2], pick(w, w.devices[:2]), w.docs[0], math.MaxInt)
}

func pick[T any](w *world, list []T) T { return list[w.rand.IntN(len(list))] }

func (w *world) spread(from *device, doc commit.ID) (sent bool) {
	for _, to := range w.devices {
		sent = w.sync(from, to, doc, math.MaxInt) || sent
	}
	return sent
}

// step lets one device act. A removal reaches one document at a time, so a kill or a partition can come between any two.
func (w *world) step() {
	d, doc := pick(w, w.devices), pick(w, w.docs)
	if d.team == nil || w.rand.IntN(3) == 0 {
		d = pick(w, w.devices[:2]) // the managers have more to do
	}
	switch n := w.rand.IntN(100); {
	case n < 12:
		w.spread(d, pick(w, []commit.ID{w.index, doc}))
	case n < 32: // the connection may drop
		w.sync(d, pick(w, w.devices), pick(w, []commit.ID{w.index, doc, doc}), 1+w.rand.IntN(8))
	case n < 50:
		w.manage(d, pick(w, w.devices[1:5]))
	case n < 53:
		if len(w.docs) < docsMax {
			w.create(d)
		}
	case n < 57:
		d.side = w.rand.IntN(2)
	case n < 58:
		w.kill(d)
	case d.docs[doc] == nil:
	case n < 63:
		w.settle(doc)
	case n < 68:
		w.cheat(d, d.docs[doc])
	case n < 86:
		w.follow(d, d.identity, d.docs[doc])
	default:
		w.write(d, doc)
	}
}

// manage lets a device link, invite, promote, demote or remove another.
func (w *world) manage(d, other *device) {
	mine, theirs := d.team.Role(d.Device), d.team.Role(other.Device)
	role := pick(w, []commit.Role{commit.None, commit.None, commit.None, commit.Read, commit.Write, commit.Manage})
	switch {
	case d == other, mine < commit.Write:
	case theirs == commit.None && d.Person == other.Person:
		w.changeTeam(d, crdt.Amendment{Grants: []commit.Grant{{Card: other.Card, Role: min(mine, commit.Manage)}}})
	case mine < commit.Manage:
	case role > theirs:
		w.changeTeam(d, crdt.Amendment{Grants: []commit.Grant{{Card: other.Card, Role: role}}})
	case role < theirs && theirs < mine:
		w.revoke(d, other, role)
	}
}

func (w *world) revoke(d, other *device, role commit.Role) {
	a := crdt.Amendment{Remove: &crdt.Removal{Person: other.Person}}
	if d.Person == other.Person { // an unlinking
		a.Remove = &crdt.Removal{Device: other.Device}
	}
	leaving := d.team.Members.Named(*a.Remove)
	for _, m := range leaving {
		if role > commit.None {
			a.Grants = append(a.Grants, commit.Grant{Card: m.Card, Role: role})
		}
	}
	id := w.changeTeam(d, a)
	if id == (commit.ID{}) {
		return
	}

	x := revocation{id: id, target: other.Person}
	if role == commit.None {
		x.devices = append(x.devices, other.Device)
	}
	if role == commit.None && d.Person != other.Person {
		x.devices = append(x.devices, commit.Author(other.Person), w.phones[other.Person].Device, w.puppets[other.Person].Device)
	}
	w.revocations = append(w.revocations, x)
}

func (w *world) write(d *device, doc commit.ID) {
	e := edit{doc: doc, key: fmt.Sprint(len(w.edits)), author: d.Device, knew: w.version(d)}
	e.id = w.edit(d, d.docs[doc], func(tx *crdt.Tx) { tx.Set(e.key, true) })
	if e.id != (commit.ID{}) {
		w.log("%s writes %s in %d", d.name, e.key, w.number(doc))
		w.edits = append(w.edits, e)
	}
}

// cheat lets a removed device give a puppet the role that it still has in a document, with the keys.
func (w *world) cheat(d *device, core *crdt.Doc) {
	puppet, role := w.puppets[d.Person], core.Role(d.Device)
	removed := w.amendments.View(w.amendments.All()).Role(d.Device) == commit.None
	if !removed || role < commit.Manage || core.Role(puppet.Device) > commit.None {
		return
	}
	w.log("%s cheats", d.name)
	d.rogue = true
	core.Hold(nil)
	if _, err := w.amend(d.identity, core, crdt.Amendment{Grants: []commit.Grant{{Card: puppet.Card, Role: role}}}); !refused(err) {
		w.store(core.Supply(d.key, 0))
	}
	w.open(d, core)
}

// heal ends the partition, and lets the members work until none has anything left to do.
func (w *world) heal() {
	w.log("the partition ends")
	for _, d := range w.devices {
		d.side = 0
	}
	for _, doc := range append([]commit.ID{w.index}, w.docs...) {
		for round := 0; ; round++ {
			before, sent := len(w.blocks), false
			for _, d := range w.devices {
				if core := d.docs[doc]; core != nil && doc != w.index && w.devices[0].team.Members.Has(d.Device) {
					w.follow(d, d.identity, core)
					w.settle(doc)
				}
				sent = w.spread(d, doc) || sent
			}
			if !sent && before == len(w.blocks) {
				break
			}
			if round == 20 {
				check(errors.New("the amendments do not end"))
			}
		}
	}
}

// oracle is what the checks know of a history. They use neither stamps nor reviews.
type oracle struct {
	edits       []edit
	revocations []revocation
	notices     []signedNotice
	adopted     commit.ID       // the owner's notice, or zero
	keyless     []commit.ID     // the documents that must never need the recovery key
	asked       []commit.Author // to be removed
	versions    []authority.Set // of the index, that any device has had
}

type edit struct {
	id, doc commit.ID
	key     string
	author  commit.Author
	knew    authority.Set
}

type revocation struct {
	id      commit.ID
	target  commit.Person
	devices []commit.Author // that it is to shut out; none for a demotion
}

var (
	errLeak = errors.New("a removed person or a keeper has a key")
	errLost = errors.New("an edit that a remaining writer or keeper had accepted is lost")
)

// holders returns the devices for which any commit wraps each key, as if they had got all blocks.
func (w *world) holders() map[commit.Digest][]commit.Author {
	holders := make(map[commit.Digest][]commit.Author)
	for _, b := range w.blocks {
		c, _, err := commit.Decode(b)
		check(err)
		for _, x := range must(commit.ParseControl(c)).Wraps {
			// A person who may read an edit can always pass it on.
			passedOn := slices.ContainsFunc(w.devices, func(d *device) bool {
				return d.rogue && d.Device == c.Author && x.To != d.Device && x.To != w.puppets[d.Person].Device
			})
			if !passedOn {
				holders[x.Epoch] = append(holders[x.Epoch], x.To)
			}
			if x.To == w.keeper.Device {
				check(errLeak)
			}
		}
	}
	return holders
}

// checkSecrets returns how many edits were written with knowledge of a removal that has held.
func (w *world) checkSecrets() (secrets int) {
	holders := w.holders()
	for _, x := range w.revocations {
		removal, _ := w.amendments.Past([]commit.ID{x.id})
		undone := slices.ContainsFunc(w.versions, func(s authority.Set) bool { // by a new invitation, or by a higher role
			view := w.amendments.View(s.Union(removal))
			return slices.ContainsFunc(x.devices, func(d commit.Author) bool { return view.Role(d) > commit.None })
		})
		for _, e := range w.edits {
			if undone || len(x.devices) == 0 || !e.knew.Covers(removal) {
				continue
			}
			secrets++
			c, _, _ := commit.Decode(w.blocks[e.id])
			if slices.ContainsFunc(holders[c.Envelope.Epoch], func(d commit.Author) bool { return slices.Contains(x.devices, d) }) {
				check(fmt.Errorf("edit %s: %w", e.key, errLeak))
			}
		}
	}
	return secrets
}

// checkAccepted looks for the edits that the first members have accepted, unless those have lost a role themselves.
func (w *world) checkAccepted() {
	for _, d := range append(w.devices[:3:3], w.devices[len(w.devices)-1]) {
		if slices.ContainsFunc(w.revocations, func(x revocation) bool { return x.target == d.Person }) {
			continue
		}
		for _, e := range d.accepted {
			if w.devices[0].docs[e.doc].View()[e.key] == nil {
				check(fmt.Errorf("edit %s, which %s had: %w", e.key, d.name, errLost))
			}
		}
	}
}

// checkAgreement compares a document on all members with the owner's index, and has the owner edit it.
func (w *world) checkAgreement(doc commit.ID) {
	ann := w.devices[0]
	members := slices.DeleteFunc(slices.Clone(w.devices), func(d *device) bool { return ann.docs[w.index].Role(d.Device) == commit.None })
	if !slices.ContainsFunc(members, func(d *device) bool { return d.docs[doc] != nil && d.docs[doc].Len() > 1 }) {
		return // only its removed creator has it
	}
	want := ann.docs[w.index].Members()
	first, _, _ := commit.Decode(w.blocks[doc])
	if !first.Envelope.Delegated && want[first.Author] >= commit.Write && ann.docs[doc].Role(first.Author) == commit.Owner {
		want[first.Author] = commit.Owner
	}
	for _, d := range members {
		switch core := d.docs[doc]; {
		case core == nil, !reflect.DeepEqual(core.Members(), want):
			check(fmt.Errorf("%s has other members in %d than the index; the owner's copy needs %q", d.name, w.number(doc), w.review(ann, ann.docs[doc]).Need()))
		case d.Card != w.keeper.Card && !reflect.DeepEqual(core.View(), ann.docs[doc].View()):
			check(fmt.Errorf("%s shows %v in %d, and the owner %v", d.name, core.View(), w.number(doc), ann.docs[doc].View()))
		}
	}
	before := len(w.edits)
	w.write(ann, doc)
	if len(w.edits) == before {
		check(fmt.Errorf("document %d stays held", w.number(doc)))
	}
}

// run plays a history, and returns the result of checkSecrets. The further steps follow each of the usual ones.
func run(t *testing.T, c cast, seed uint64, m mistake, further ...func(*world)) (secrets int, err error) {
	cryptotest.SetGlobalRandom(t, seed)
	w := &world{
		cast: c, rand: rand.New(rand.NewPCG(seed, 0)), mistake: m,
		blocks: make(map[commit.ID]block.Block), signatures: make(map[commit.ID]*commit.Signature),
	}
	defer func() {
		switch x := recover().(type) {
		case nil:
		case failure:
			err = fmt.Errorf("-seed %d: %w, after:\n%s", seed, x.error, strings.Join(w.trace, "\n"))
		default:
			panic(fmt.Sprint("-seed ", seed, ": ", x))
		}
	}()

	w.begin()
	for range steps {
		w.step()
		for _, step := range further {
			step(w)
		}
	}
	w.heal()
	w.checkTrash()
	for _, doc := range w.docs {
		w.checkAgreement(doc)
	}
	w.checkAccepted()
	return w.checkSecrets(), nil
}

func TestHistories(t *testing.T) {
	c, secrets := newCast(), 0
	for i := range *histories {
		seed := *firstSeed + i
		var further []func(*world)
		if seed%2 == 1 { // notices make devices wait for each other, so the other histories get further in as many steps
			further = append(further, (*world).useTrash)
		}
		c.adoption = adoption(seed / 2 % 3)
		if c.adoption != never {
			further = append(further, (*world).useOwnership)
		}
		n, err := run(t, c, seed, none, further...)
		if err != nil {
			t.Fatal(err)
		}
		secrets += n
	}
	t.Logf("%d histories from seed %d: an edit was kept from a removed person %d times", *histories, *firstSeed, secrets)
}

// In this history a creator is removed, returns as a manager, and is demoted.
func TestReturnedCreatorIsDemoted(t *testing.T) {
	if _, err := run(t, newCast(), 4168, none); err != nil {
		t.Error(err)
	}
}

// Each search starts at a seed that has shown the mistake, so it is quick until the histories change.
func TestHistoriesCatchMistakes(t *testing.T) {
	for _, x := range []struct {
		mistake mistake
		want    error
		seed    uint64
	}{{ignoreBehind, errLeak, 104}, {ignorePending, errLeak, 524}, {ignoreAccepted, errLost, 0}} {
		t.Run(string(x.mistake), func(t *testing.T) {
			c := newCast()
			for seed := x.seed; seed < x.seed+1000; seed++ {
				if _, err := run(t, c, seed, x.mistake); errors.Is(err, x.want) {
					t.Logf("seed %d: %v", seed, x.want)
					return
				}
			}
			t.Error("1,000 histories have passed")
		})
	}
}
