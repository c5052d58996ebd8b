package crdt_test

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// device is a replica of a private document, and its store.
type device struct {
	*crdt.Doc
	t      *testing.T
	key    ed25519.PrivateKey
	card   commit.Card
	stored map[commit.ID]block.Block
	log    []block.Block
}

func newDevice(t *testing.T, n byte) *device {
	key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
	return &device{t: t, key: key, card: commit.NewCard(key, commit.Person{}), stored: make(map[commit.ID]block.Block)}
}

// newTeam returns n devices that have the first commit, of which the first is the owner and the last the recovery key.
func newTeam(t *testing.T, n int) (team []*device) {
	for i := range n {
		team = append(team, newDevice(t, byte(i+1)))
	}
	first, head, err := crdt.CreatePrivate(team[0].key, crdt.PrivateGenesis{Recovery: team[n-1].card})
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range team {
		d.Doc = crdt.New(head.ID, d.card.Device, d)
		must.Succeed(d.t, d.Unlock(d.key))
		d.receive([]block.Block{first}, []crdt.Head{head})
	}
	return team
}

func (d *device) Block(id commit.ID) (block.Block, error) {
	if b, ok := d.stored[id]; ok {
		return b, nil
	}
	return block.Block{}, block.ErrNotFound
}

// keep stores a new commit, and reports whether there was one.
func (d *device) keep(b block.Block, _ crdt.Head, err error) bool {
	d.t.Helper()
	if must.Succeed(d.t, err); b.Size() == 0 {
		return false
	}
	id, _ := commit.IDOf(b.Cid())
	d.stored[id], d.log = b, append(d.log, b)
	return true
}

func (d *device) receive(blocks []block.Block, heads []crdt.Head) {
	d.t.Helper()
	report, err := d.Apply(blocks, heads)
	if must.Succeed(d.t, err); len(report.Rejected) > 0 {
		d.t.Fatal(report.Rejected[0].Err)
	}
	for _, b := range report.Applied {
		d.keep(b, crdt.Head{}, nil)
	}
}

func (d *device) heads() []crdt.Head {
	heads, err := d.Heads()
	must.Succeed(d.t, err)
	return heads
}

func (d *device) pull(from *device) {
	d.t.Helper()
	for d.receive(from.log, from.heads()); d.keep(d.Supply(d.key, 0)); {
	}
}

func (d *device) amend(a crdt.Amendment) error {
	b, head, _, err := d.Amend(d.key, 0, a)
	if err != nil {
		return err
	}
	if d.keep(b, head, nil); a.Remove != nil {
		d.keep(d.Rekey(d.key, 0))
	}
	for d.keep(d.Supply(d.key, 0)) {
	}
	return nil
}

func (d *device) text() string {
	v, _ := d.Get("text")
	s, _ := v.(string)
	return s
}

func (d *device) edit(f func(*crdt.Tx)) error {
	d.keep(d.Rekey(d.key, 0))
	err := d.Update(func(tx *crdt.Tx) error { f(tx); return nil })
	d.keep(d.Seal(d.key, 0))
	return err
}

func (d *device) reload() {
	d.t.Helper()
	snapshot, err := d.Snapshot()
	must.Succeed(d.t, err)
	dump := d.Dump()
	d.Doc, err = crdt.Restore(snapshot, d.heads(), d.card.Device, d)
	must.Succeed(d.t, err)
	if must.Succeed(d.t, d.Unlock(d.key)); !bytes.Equal(dump, d.Dump()) {
		d.t.Fatal("the state has changed with a restore")
	}
}

// step makes a random change. Typing must show exactly as typed, whatever is void or locked.
func (d *device) step(rng *rand.Rand, team []*device) (err error) {
	other := team[rng.IntN(len(team)-1)]
	switch x := rng.IntN(20); {
	case x < 6:
		d.pull(team[rng.IntN(len(team))])
	case x < 14:
		was, word := d.text(), fmt.Sprintf("<%d>", rng.IntN(100))
		pos := rng.IntN(utf8.RuneCountInString(was) + 1)
		gone := rng.IntN(min(len(was)-pos, 3) + 1)
		err = d.edit(func(tx *crdt.Tx) { tx.Text("text").Delete(pos, gone); tx.Text("text").Insert(pos, word) })
		if want := was[:pos] + word + was[pos+gone:]; err == nil && d.text() != want {
			d.t.Fatalf("got %q, want %q", d.text(), want)
		}
	case x < 17:
		err = d.amend(crdt.Amendment{Grants: []commit.Grant{{Card: other.card, Role: commit.Role(1 + rng.IntN(3))}}})
	case x < 19:
		r := &crdt.Removal{Device: other.card.Device}
		if rng.IntN(2) == 0 {
			id, _ := commit.IDOf(d.log[rng.IntN(len(d.log))].Cid())
			r.Cut = []commit.ID{id}
		}
		err = d.amend(crdt.Amendment{Remove: r})
	default:
		d.reload()
	}
	return err
}

// Readers converge through invitations, removals with any cut, and restarts; snapshots too.
func TestPrivateConverges(t *testing.T) {
	testbed.Long(t)
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng, team := rand.New(rand.NewPCG(seed, 0)), newTeam(t, 6)
			for _, d := range team[1:3] {
				must.Succeed(d.t, team[0].amend(crdt.Amendment{Grants: []commit.Grant{{Card: d.card, Role: commit.Manage}}}))
				d.pull(team[0])
			}
			for range 120 {
				err := team[rng.IntN(len(team)-1)].step(rng, team)
				if err != nil && !slices.ContainsFunc([]error{crdt.ErrRole, crdt.ErrMember, crdt.ErrLocked, crdt.ErrInvalid}, func(e error) bool { return errors.Is(err, e) }) {
					t.Fatal(err)
				}
			}
			for range 4 {
				for _, a := range team {
					for _, b := range team {
						a.pull(b)
					}
				}
			}
			checkAlike(t, team)
		})
	}
}

func checkAlike(t *testing.T, team []*device) {
	owner := team[0]
	want, err := owner.Snapshot()
	must.Succeed(owner.t, err)
	for i, d := range team {
		if owner.Role(d.card.Device) == commit.None {
			continue
		}
		got, err := d.Snapshot()
		if must.Succeed(d.t, err); d.text() != owner.text() || !bytes.Equal(got, want) {
			t.Errorf("device %d has %q with %d locked, the owner %q with %d", i, d.text(), d.Locked(), owner.text(), owner.Locked())
		}
	}
	var ids []commit.ID
	for _, h := range owner.heads() {
		ids = append(ids, h.ID)
	}
	replayed, err := owner.At(ids...)
	if must.Succeed(owner.t, err); !bytes.Equal(replayed.Dump(), owner.Dump()) {
		t.Error("a replay differs")
	}
	for _, err := range owner.Log() {
		must.Succeed(owner.t, err)
	}
}

func TestRemovedMemberReadsNoMore(t *testing.T) {
	team := newTeam(t, 4)
	owner, member, keeper := team[0], team[1], team[2]
	must.Succeed(owner.t, owner.edit(func(tx *crdt.Tx) { tx.Text("text").Insert(0, "before") }))
	must.Succeed(owner.t, owner.amend(crdt.Amendment{Grants: []commit.Grant{{Card: member.card, Role: commit.Manage}, {Card: keeper.card, Role: commit.Read, Keeper: true}}}))
	must.Succeed(owner.t, owner.amend(crdt.Amendment{Remove: &crdt.Removal{Device: member.card.Device}}))
	must.Succeed(owner.t, owner.edit(func(tx *crdt.Tx) { tx.Text("text").Insert(6, " after") }))
	member.pull(owner)
	keeper.pull(owner)
	if member.text() != "before" || member.Locked() != 1 || keeper.text() != "" || keeper.Len() != owner.Len() {
		t.Errorf("the removed member reads %q, the keeper %q", member.text(), keeper.text())
	}
	for _, b := range owner.log {
		if bytes.Contains(b.RawData(), []byte("before")) {
			t.Errorf("commit %s is not encrypted", b.Cid())
		}
	}
}
