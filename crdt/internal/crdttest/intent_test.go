package crdttest

import (
	"bytes"
	"crypto/ed25519"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/cryptotest"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

var intentSchedules = flag.Uint64("converge.intent", testbed.Size[uint64](40, 200), "the number of schedules that check intent on private documents")

// TestIntentSchedules has members of a private document edit lists, trees, maps and arrays apart, undo and redo in any
// order, erase deleted items, and restart. In the end they must agree, on a state that their intents allow.
func TestIntentSchedules(t *testing.T) {
	first := flag.Lookup("converge.first").Value.(flag.Getter).Get().(uint64)
	all, sum := identities(), new(tally)
	members := []identity{all[0], all[2], all[4]}
	cryptotest.SetGlobalRandom(t, 0)
	genesis, head, err := crdt.CreatePrivate(all[0].signing, crdt.PrivateGenesis{Recovery: all[len(all)-1].card,
		Members: []commit.Grant{{Card: members[1].card, Role: commit.Write}, {Card: members[2].card, Role: commit.Write}}})
	start := &intentPlay{t: t}
	start.must(err)
	founder := start.join(members[0], head.ID)
	start.receive(founder, []block.Block{genesis}, []crdt.Head{head})
	start.repeat(founder, founder.doc.Rekey)
	start.furnish(founder)
	seeds := []uint64{
		7764,  // a correction had cleared a field that a concurrent undo relied on
		97600, // an erased item was deleted and restored again before its correction
	}
	for i := range *intentSchedules {
		seeds = append(seeds, first+i)
	}
	for _, seed := range seeds {
		cryptotest.SetGlobalRandom(t, seed)
		p := &intentPlay{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 3)), intents: slices.Clone(start.intents), tally: sum}
		for _, who := range members[:2+p.rng.IntN(2)] {
			p.pull(p.join(who, head.ID), founder)
		}
		p.play()
	}
	t.Logf("%d schedules pass: %+v", len(seeds), *sum)
}

// A tally shows how much the schedules exercise, and how often a documented limit waives the checks of an item.
type tally struct{ Edits, Undos, Corrections, Erasures, ItemsChecked, ItemsWaived int }

type intentPlay struct {
	*tally
	t       *testing.T
	seed    uint64
	rng     *rand.Rand
	members []*appMember
	intents []*intent
	clock   int // numbers the acts
	erased  bool
	story   []any
}

type appMember struct {
	*replica
	root *docvalue.Node // follows the deltas
	seen uint64         // acts, by number
	own  []*intent
}

func (p *intentPlay) must(err error) {
	if err != nil {
		p.t.Helper()
		p.t.Fatalf("seed %d: %v\n%s", p.seed, err, fmt.Sprintln(p.story...))
	}
}

func (p *intentPlay) note(m *appMember, what ...any) {
	p.story = append(append(p.story, "\n", m.number), what...)
}

func (p *intentPlay) join(who identity, doc commit.ID) *appMember {
	m := &appMember{replica: &replica{number: len(p.members), key: who.signing, all: make(map[commit.ID]block.Block)}, seen: 1}
	m.start(doc)
	m.shadow, p.members = nil, append(p.members, m)
	p.must(m.doc.Unlock(m.key))
	return m
}

// repeat calls a method such as Seal until it makes no commit.
func (p *intentPlay) repeat(m *appMember, next func(ed25519.PrivateKey, uint64) (block.Block, crdt.Head, error)) (ids []commit.ID) {
	for {
		b, head, err := next(m.key, 0)
		if p.must(err); b.Size() == 0 {
			m.root = docvalue.Apply(m.root, m.doc.Deltas())
			return ids
		}
		m.keep(b)
		ids = append(ids, head.ID)
	}
}

// receive applies commits as package replica does.
func (p *intentPlay) receive(m *appMember, blocks []block.Block, heads []crdt.Head) {
	report, err := m.receive(blocks, heads)
	if p.must(err); m.doc.CrossesUndo(report.Applied) {
		p.must(m.doc.CorrectUndos(report.Applied))
	}
	if len(p.repeat(m, m.doc.Seal)) > 0 {
		p.note(m, "corrects")
		p.Corrections++
	}
}

// pull reports whether there was anything new.
func (p *intentPlay) pull(m, from *appMember) bool {
	blocks := slices.DeleteFunc(slices.Clone(from.applied), func(b block.Block) bool {
		id, _ := commit.IDOf(b.Cid())
		return m.doc.Has(id)
	})
	if len(blocks) == 0 {
		return false
	}
	heads, err := from.doc.Heads()
	p.must(err)
	p.note(m, "pulls from", from.number)
	p.receive(m, blocks, heads)
	m.seen |= from.seen
	return true
}

func (p *intentPlay) play() {
	fields := []string{"list", "tree", "tree", "map", "array"}
	fields = []string{pick(p.rng, fields), pick(p.rng, fields)} // so that edits meet
	for range 12 + p.rng.IntN(24) {
		switch m, x := pick(p.rng, p.members), p.rng.IntN(40); {
		case x < 18:
			p.edit(m, pick(p.rng, fields))
		case x < 26 && len(m.own) > 0:
			p.toggle(m, m.own[max(0, len(m.own)-1-p.rng.IntN(4)/3*p.rng.IntN(4))])
		case x < 38:
			p.pull(m, pick(p.rng, p.members))
		case x == 38:
			if p.must(m.doc.EraseDeleted()); len(p.repeat(m, m.doc.Seal)) > 0 {
				p.note(m, "erases")
				p.erased, p.Erasures = true, p.Erasures+1
			}
		default:
			p.note(m, "restarts")
			p.must(m.reopen())
			p.must(m.doc.Unlock(m.key))
		}
	}
	p.heal()
	p.must(p.checkIntents(p.members[0].root))
}

func (p *intentPlay) heal() {
	for i, quiet := 0, 0; quiet < len(p.members); i++ {
		if quiet++; p.pull(p.members[(i+1)%len(p.members)], p.members[i%len(p.members)]) {
			quiet = 0
		}
		if i > 5*len(p.members) {
			p.must(fmt.Errorf("corrections go on after %d pulls", i))
		}
	}
	dump, fresh := p.members[0].doc.Dump(), docvalue.Apply(nil, p.members[0].doc.Content())
	for _, m := range p.members {
		if p.must(differ("a tree that follows deltas", m.root, fresh)); !bytes.Equal(m.doc.Dump(), dump) {
			p.must(fmt.Errorf("members 0 and %d differ", m.number))
		}
	}
}

// record adds an act to an intent, and seals its edits.
func (p *intentPlay) record(m *appMember, in *intent) {
	p.clock++
	m.seen |= 1 << p.clock
	in.acts = append(in.acts, act{p.clock, m.seen, p.repeat(m, m.doc.Seal)})
}

// toggle undoes or redoes an edit, as package mirror does.
func (p *intentPlay) toggle(m *appMember, in *intent) {
	what, commits := "redoes", in.acts[len(in.acts)-1].commits
	if in.stands() {
		what, commits = "undoes", in.acts[0].commits
	}
	p.note(m, what, in)
	p.must(m.doc.Revert(commits...))
	p.record(m, in)
	p.Undos++
}

const firstNotes = "abc"

func newCard() *docvalue.Node {
	return docvalue.New(docvalue.Object).With("title", docvalue.NewScalar(int64(0))).
		With("notes", docvalue.New(docvalue.Text).WithText(firstNotes)).With("votes", docvalue.New(docvalue.Counter))
}

// furnish writes the content that all schedules start from.
func (p *intentPlay) furnish(m *appMember) {
	list, tree, byKey := docvalue.New(docvalue.List), docvalue.New(docvalue.Tree), docvalue.New(docvalue.Map)
	add := func(field, id, parent string) {
		p.intents = append(p.intents, &intent{verb: inserts, field: field, ids: []string{id}, parent: parent, acts: []act{{seen: 1}}})
	}
	for i, parent := range []string{"", "0", ""} {
		id := fmt.Sprint(i)
		list, _ = list.Insert(id, "", i, newCard(), 0)
		tree, _ = tree.Insert(id, parent, 0, newCard(), 0)
		add("list", id, "")
		add("tree", id, parent)
		add("array", id, "")
	}
	add("map", "0", "")
	draft := m.root.With("list", list).With("tree", tree).With("map", byKey.With("0", newCard())).
		With("array", docvalue.NewScalarList(int64(0)).WithSlots(make([]docvalue.Item, 3)))
	p.must(m.doc.Transact(docvalue.Edit{Base: m.root, Draft: draft, Now: m.root}.Write))
	p.repeat(m, m.doc.Seal)
}

func (p *intentPlay) edit(m *appMember, field string) {
	in := &intent{field: field, value: int64(p.clock + 1), undoable: p.rng.IntN(4) > 0}
	old := m.root.Get(field)
	n := p.change(old, in, docvalue.Tag(m.number))
	if n == old {
		return
	}
	p.note(m, in)
	draft := m.root.With(field, n)
	p.must(m.doc.Transact(docvalue.Edit{Base: m.root, Draft: draft, Now: m.root, Undoable: in.undoable}.Write))
	p.record(m, in)
	in.result, m.own, p.intents, p.Edits = n, append(m.own, in), append(p.intents, in), p.Edits+1
}

// change returns a collection after a random edit, which it describes in an intent.
func (p *intentPlay) change(n *docvalue.Node, in *intent, tag docvalue.Tag) *docvalue.Node {
	items := n.Elements()
	in.verb = pick(p.rng, []verb{inserts, deletes, deletes, moves, moves, moves, sets, sets, typesIn, cuts, votes})
	if in.field == "array" {
		i := p.rng.IntN(len(items))
		in.verb, in.ids, items[i].Value = sets, []string{items[i].ID}, docvalue.NewScalar(in.value)
		return n.WithSlots(items)
	}
	if in.field == "tree" {
		in.parent = pick(p.rng, append(items, docvalue.Item{})).ID
	}
	index := p.rng.IntN(n.Count(in.parent) + 1)
	if in.verb == inserts || len(items) == 0 {
		if in.verb, in.ids = inserts, []string{fmt.Sprint("i", in.value)}; in.field == "map" {
			return n.With(in.ids[0], newCard())
		}
		n, _ = n.Insert(in.ids[0], in.parent, index, newCard(), tag)
		return n
	}
	it := pick(p.rng, items)
	switch in.ids = []string{it.ID}; in.verb {
	case moves:
		n, _ = n.Move(it.ID, in.parent, index, tag) // a refusal changes nothing
	case deletes:
		n = n.With(it.ID, nil)
		for _, other := range items {
			if other.ID != it.ID && n.Get(other.ID) == nil {
				in.ids = append(in.ids, other.ID)
			}
		}
	default:
		n = n.With(it.ID, p.changeCard(it.Value, in))
	}
	return n
}

func (p *intentPlay) changeCard(card *docvalue.Node, in *intent) *docvalue.Node {
	switch notes := card.Get("notes"); {
	case in.verb == sets:
		return card.With("title", docvalue.NewScalar(in.value))
	case in.verb == votes:
		sum, _ := card.Get("votes").Scalar().(int64)
		return card.With("votes", card.Get("votes").WithCount(sum+in.value))
	case in.verb == cuts && notes.Len() > 0:
		pos := p.rng.IntN(notes.Len())
		in.letter = notes.String()[pos : pos+1]
		notes, _ = notes.Splice(pos, 1, docvalue.Runes, "")
		return card.With("notes", notes)
	default:
		in.verb, in.letter = typesIn, string(rune('0'+in.value))
		notes, _ = notes.Splice(p.rng.IntN(notes.Len()+1), 0, docvalue.Runes, in.letter)
		return card.With("notes", notes)
	}
}
