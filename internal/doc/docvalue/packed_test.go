package docvalue_test

import (
	"bytes"
	"crypto/ed25519"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// scribble makes an edit anywhere in the layout of collections, whether or not it makes sense there.
func scribble(r *rand.Rand, tx *crdt.Tx) {
	pick := func(keys ...string) string { return keys[r.IntN(len(keys))] }
	anyKey := func() string { return pick("is", "is", "value", "value", "at", "", "$list", "$tree") }
	m := tx.Map(pick("a", "b")).Map(pick("$list", "$tree", "$map")).Map(pick("x", "y", "z", "", "$list"))
	for r.IntN(3) == 0 {
		m = m.Map(anyKey())
	}
	switch r.IntN(12) {
	case 0:
		m.Make()
	case 1:
		m.Remove(anyKey())
	case 2:
		m.Counter(anyKey()).Add(1)
	default:
		m.Set(anyKey(), r.IntN(1000))
	}
}

// Two writers edit concurrently. One is restored from its snapshot again and again, which packs its maps and renumbers
// their commits. It must not differ from the other in any way.
func TestPackingChangesNothing(t *testing.T) {
	for seed := range testbed.Size[uint64](8, 40) {
		r := rand.New(rand.NewPCG(seed, 0))
		ok := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		var keys [2]ed25519.PrivateKey
		for i := range keys {
			keys[i] = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize))
		}
		first, head, err := crdt.Create(keys[0], crdt.Genesis{Members: map[commit.Author]commit.Role{commit.AuthorOf(keys[1]): commit.Write}})
		ok(err)
		docs := []*crdt.Doc{crdt.New(head.ID, commit.AuthorOf(keys[0]), nil), crdt.New(head.ID, commit.AuthorOf(keys[1]), nil)}
		blocks, heads := []block.Block{first}, []crdt.Head{head}

		for range 20 {
			var snapshots [2][]byte
			for i, d := range docs {
				_, err := d.Apply(blocks, heads)
				ok(err)
				snapshots[i], err = d.Snapshot()
				ok(err)
			}
			if !bytes.Equal(snapshots[0], snapshots[1]) {
				t.Fatalf("seed %d: the snapshots differ", seed)
			}

			plain := docs[1].MarkedContent()
			want := docvalue.Apply(nil, plain)
			for _, d := range docs {
				packed := d.PackedContent()
				got := docvalue.Apply(nil, packed)
				if !reflect.DeepEqual(crdt.Unpack(packed), plain) || !docvalue.Equal(got, want) || !reflect.DeepEqual(got.Plain(), want.Plain()) {
					t.Fatalf("seed %d: packed %v, plain %v", seed, got.Plain(), want.Plain())
				}
			}

			for i, d := range docs {
				ok(d.Update(func(tx *crdt.Tx) error { tx.Set("n", 1); scribble(r, tx); scribble(r, tx); return nil }))
				b, head, err := d.Seal(keys[i], 0)
				ok(err)
				blocks, heads = append(blocks, b), append(heads, head)
			}
			snapshot, err := docs[0].Snapshot()
			ok(err)
			docs[0], err = crdt.Restore(snapshot, heads, commit.AuthorOf(keys[0]), nil)
			ok(err)
		}
	}
}
