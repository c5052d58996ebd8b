package crdt_test

import (
	"errors"
	"fmt"
	"reflect"
	"testing"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func someBlob(n int) commit.Blob {
	root, _ := cid.V1Builder{Codec: cid.Raw, MhType: multihash.SHA2_256}.Sum(fmt.Append(nil, n))
	return commit.Blob{Root: root, Key: commit.BlobKey{1}, Size: int64(n)}
}

// countListed returns how many roots the commits list in clear.
func countListed(d *device, blocks ...block.Block) (n int) {
	for _, b := range blocks {
		c, _, err := commit.Decode(b)
		must.Succeed(d.t, err)
		control, err := commit.ParseControl(c)
		must.Succeed(d.t, err)
		n += len(control.Blobs)
	}
	return n
}

func TestBlobsAreValues(t *testing.T) {
	team := newTeam(t, 3)
	ann, bob := team[0], team[1]
	must.Succeed(ann.t, ann.amend(crdt.Amendment{Grants: []commit.Grant{{Card: bob.card, Role: commit.Read}}}))
	must.Succeed(ann.t, ann.edit(func(tx *crdt.Tx) {
		tx.Map("m").Set("register", someBlob(1))
		tx.MultiRegister("multi").Set(someBlob(2))
		tx.List("list").Insert(0, "\x07", someBlob(3), someBlob(1))
		tx.Members("set").Add(someBlob(4))
		tx.Members("set").Remove(someBlob(5))
	}))
	bob.pull(ann)
	bob.reload()
	want := map[string]any{"m": map[string]any{"register": someBlob(1)}, "multi": []any{someBlob(2)},
		"list": []any{"\x07", someBlob(3), someBlob(1)}, "set": []any{someBlob(4)}}
	if got := bob.View(); !reflect.DeepEqual(got, want) || countListed(ann, ann.log...) != 4 {
		t.Errorf("got %v, with %d listed roots", got, countListed(ann, ann.log...))
	}
	if _, _, err := ann.Fork(ann.key, crdt.Genesis{}); !errors.Is(err, crdt.ErrVersion) {
		t.Errorf("fork into version 1: %v", err)
	}
}

// The listed roots count towards a commit's size in Update, Undo and Fork.
func TestBlobsFillCommits(t *testing.T) {
	team := newTeam(t, 2)
	ann, total := team[0], 0
	for range 2 {
		ann.keep(ann.Rekey(ann.key, 0))
		var err error
		for err == nil {
			err = ann.Update(func(tx *crdt.Tx) error {
				for i := range 100 {
					tx.Map("list").Set(fmt.Sprint(total+i), someBlob(total+i))
				}
				return nil
			})
			if err == nil {
				total += 100
			}
		}
		if ann.keep(ann.Seal(ann.key, 0)); !errors.Is(err, crdt.ErrFull) {
			t.Fatal(err)
		}
	}
	want := ann.View()
	must.Succeed(ann.t, ann.edit(func(tx *crdt.Tx) { tx.Remove("list") }))
	before := len(ann.log)
	for must.Succeed(ann.t, ann.Undo()); ann.keep(ann.Seal(ann.key, 0)); {
	}
	if got := countListed(ann, ann.log[before:]...); got != total {
		t.Errorf("the undo lists %d of %d roots", got, total)
	}
	if team[1].pull(ann); !reflect.DeepEqual(team[1].View(), want) {
		t.Error("another reader does not get the attachments back")
	}
	blocks, _, err := ann.ForkPrivate(ann.key, crdt.PrivateGenesis{Recovery: team[1].card})
	if must.Succeed(ann.t, err); countListed(ann, blocks...) != total {
		t.Errorf("the fork lists %d of %d roots", countListed(ann, blocks...), total)
	}
}

func TestVersion1HoldsNoBlob(t *testing.T) {
	d := newDevice(t, 1)
	first, head, err := crdt.Create(d.key, crdt.Genesis{})
	must.Succeed(d.t, err)
	d.Doc = crdt.New(head.ID, d.card.Device, d)
	d.receive([]block.Block{first}, []crdt.Head{head})
	for i, f := range []func(*crdt.Tx){
		func(tx *crdt.Tx) { tx.Set("k", someBlob(1)) },
		func(tx *crdt.Tx) { tx.List("k").Insert(0, 1, someBlob(1)) },
		func(tx *crdt.Tx) { tx.Members("k").Add(someBlob(1)) },
		func(tx *crdt.Tx) { tx.Members("k").Remove(someBlob(1)) },
	} {
		if err := d.edit(f); !errors.Is(err, crdt.ErrVersion) || len(d.log) > 1 {
			t.Errorf("edit %d: %v", i, err)
		}
	}
}
