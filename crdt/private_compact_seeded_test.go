package crdt_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var compactionSeeds = flag.Uint64("compactions", testbed.Size[uint64](6, 20), "schedules of TestPrivateCompactionConverges")

func digestOf(b crdt.Base) commit.Digest { return sha256.Sum256(b.Bytes) }

// Replicas that compact agree with one that never does, through removals with any cut, restored backups and restarts.
func TestPrivateCompactionConverges(t *testing.T) {
	compacted := 0
	for seed := range *compactionSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng, team := rand.New(rand.NewPCG(seed, 1)), newTeam(t, 5)
			owner, members := team[0], team[:4]
			archive := owner.duplicate(owner) // it receives every commit, and makes none
			owner.admit(team[1], commit.Manage)
			backup := team[1].duplicate(team[1])
			for range 80 {
				d := members[rng.IntN(len(members))]
				archive.follow(team)
				err := d.stepOrCompact(rng, team, &backup)
				if err != nil && !slices.ContainsFunc([]error{crdt.ErrRole, crdt.ErrMember, crdt.ErrLocked, crdt.ErrInvalid}, func(e error) bool { return errors.Is(err, e) }) {
					t.Fatal(err)
				}
				if archive.follow(team); d.Compacted() {
					compacted++
					d.checkAgainst(archive)
				}
			}
			for range 3 {
				for _, d := range members {
					d.meet(archive)
					archive.follow(team)
				}
			}
			for i, d := range members {
				if archive.Role(d.card.Device) > commit.None && !bytes.Equal(d.Dump(), archive.Dump()) {
					t.Errorf("device %d has %q, the archive %q", i, d.text(), archive.text())
				}
			}
		})
	}
	if compacted == 0 {
		t.Error("no replica has compacted")
	}
}

func (d *device) follow(team []*device) {
	for _, o := range team {
		d.offer(o)
	}
}

// checkAgainst compares the state with a replay of the same version from the complete history.
func (d *device) checkAgainst(archive *device) {
	d.t.Helper()
	var ids []commit.ID
	for _, h := range d.heads() {
		ids = append(ids, h.ID)
	}
	past, err := archive.At(ids...)
	if must.Succeed(d.t, err); d.Locked()+past.Locked() == 0 && !bytes.Equal(past.Dump(), d.Dump()) {
		want, _ := past.Get("text")
		d.t.Fatalf("the compacted replica has %q, the complete one %q", d.text(), want)
	}
}

func (d *device) stepOrCompact(rng *rand.Rand, team []*device, backup **device) error {
	members := team[:len(team)-1]
	other := members[rng.IntN(len(members))]
	switch x := rng.IntN(40); {
	case x < 8:
		d.meet(other)
	case x < 12:
		for _, o := range slices.Concat(members, members) {
			o.meet(d)
			d.meet(o)
		}
	case x < 20:
		pos, word := rng.IntN(len(d.text())+1), fmt.Sprintf("<%d>", rng.IntN(100))
		gone := rng.IntN(min(len(d.text())-pos, 3) + 1)
		return d.edit(func(tx *crdt.Tx) {
			tx.Text("text").Delete(pos, gone)
			tx.Text("text").Insert(pos, word)
			tx.Set("last", word)
		})
	case x < 23:
		return d.amend(crdt.Amendment{Grants: []commit.Grant{{Card: other.card, Role: commit.Role(1 + rng.IntN(3))}}})
	case x < 26:
		r := &crdt.Removal{Device: other.card.Device}
		if id, _ := commit.IDOf(d.log[rng.IntN(len(d.log))].Cid()); rng.IntN(2) == 0 {
			r.Cut = []commit.ID{id}
		}
		return d.amend(crdt.Amendment{Remove: r})
	case x < 31:
		return d.retire()
	case x < 37:
		return d.compact()
	case x < 38:
		d, old := team[1], *backup
		*backup = d.duplicate(d)
		d.Doc, d.stored, d.log = old.Doc, old.stored, old.log
		d.reload()
	default:
		d.reload()
	}
	return nil
}

// FuzzSealedBase signs its input as the owner, so that it passes the signature check.
func FuzzSealedBase(f *testing.F) {
	f.Add(0, []byte{}, 0)
	f.Add(133, []byte{0xff, 0xff, 0x7f}, 1)
	f.Add(140, []byte{0}, 2000)
	f.Fuzz(func(t *testing.T, at int, insert []byte, cut int) {
		owner := newTeam(t, 2)[0]
		owner.jot("a")
		must.Succeed(owner.t, owner.retire())
		base, err := owner.Base()
		must.Succeed(owner.t, err)
		first := int(uint(at) % uint(len(base.Bytes)))
		base.Bytes = slices.Replace(base.Bytes, first, first+int(min(uint(cut), uint(len(base.Bytes)-first))), insert...)
		base.Signature = *commit.SignBase(owner.key, owner.ID(), base.At, digestOf(base))
		base.Blobs()
		d, err := crdt.Begin(owner.ID(), base, owner.card.Device, owner)
		if err != nil {
			return
		}
		must.Succeed(owner.t, d.Unlock(owner.key))
		if _, err := d.Apply(owner.log, owner.heads()); err != nil {
			t.Fatal(err)
		}
		if got, _ := d.Get("text"); d.Proven() && got != "a" {
			t.Errorf("a changed base is proven, and has %q", got)
		}
	})
}
