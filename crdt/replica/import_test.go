package replica_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// alone opens the replica of the n-th person without a network.
func alone(t *testing.T, n byte, store ds.Batching) *replica.Replica {
	t.Helper()
	r, err := replica.Open(t.Context(), replica.Options{Store: store, Key: keyOf(n)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	return r
}

func createAlone(t *testing.T, r *replica.Replica, members ...replica.Member) *replica.Doc {
	t.Helper()
	d, err := r.CreatePublic(t.Context(), "notes", members...)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func exported(t *testing.T, d *replica.Doc) []byte {
	t.Helper()
	var file bytes.Buffer
	if err := d.Export(t.Context(), &file); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func imported(t *testing.T, r *replica.Replica, file []byte) *replica.Doc {
	t.Helper()
	d, err := r.Import(t.Context(), bytes.NewReader(file), "")
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// Two writers and a reader edit, compact and exchange archives, new and old, in a seeded order. Every
// edit has a key of its own, so after an Import the document holds the union of both sides' keys.
func TestImportAcrossHorizons(t *testing.T) {
	testbed.Long(t)
	type file struct {
		data []byte
		keys map[string]any
	}
	for seed := range uint64(6) {
		synctest.Test(t, func(t *testing.T) {
			t.Log("seed", seed)
			random := rand.New(rand.NewPCG(seed, 0))
			people := []*replica.Replica{alone(t, 1, memory()), alone(t, 2, memory()), alone(t, 3, memory())}
			docs := []*replica.Doc{createAlone(t, people[0], writer(2))}
			first := exported(t, docs[0])
			docs = append(docs, imported(t, people[1], first), imported(t, people[2], first))
			var files []file
			horizons := make(map[commit.ID]bool)
			for step := range 100 {
				from, to := random.IntN(3), random.IntN(3)
				if from < 2 && random.IntN(2) == 0 {
					for i := range 4 {
						edit(t, docs[from], set(fmt.Sprint(step, "/", i), true))
					}
				}
				if random.IntN(1+2*from) == 0 {
					horizons[compact(t, docs[from]).Horizon] = true
				}
				files = append(files, file{exported(t, docs[from]), view(t, docs[from])})
				for _, f := range []file{files[len(files)-1], files[random.IntN(len(files))]} {
					want := view(t, docs[to])
					maps.Copy(want, f.keys)
					imported(t, people[to], f.data)
					synctest.Wait() // for the sweep
					if got := view(t, docs[to]); !reflect.DeepEqual(got, want) {
						t.Fatalf("step %d: %d keys after the import, want %d", step, len(got), len(want))
					}
				}
			}
			if len(horizons) < 2 {
				t.Error("nothing was compacted")
			}
		})
	}
}

// The exporter's history begins earlier than the importer's, but it knows a later horizon.
func TestImportKeepsOwnEdits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := alone(t, 1, memory()), alone(t, 2, memory())
		da := createAlone(t, a, writer(2))
		db := imported(t, b, exported(t, da))
		name := func() { // a horizon, which takes effect at b by its next commit
			for i := range 20 {
				edit(t, da, set("k", i))
			}
			if c := compact(t, da); c.Pending == (commit.ID{}) {
				t.Fatalf("%+v", c)
			}
			imported(t, b, exported(t, da))
		}
		name()
		compact(t, db)
		imported(t, a, exported(t, db))
		name()
		edit(t, db, set("agrees", 2))
		imported(t, a, exported(t, db))
		name()
		edit(t, db, set("agrees", 3))
		edit(t, da, set("only at a", true))

		imported(t, a, exported(t, db))
		synctest.Wait() // for the sweep
		if v := view(t, da); v["only at a"] != true || v["agrees"] != int64(3) {
			t.Errorf("after the import: %v", v)
		}
		imported(t, b, exported(t, da))
	})
}

// A truncated or damaged archive changes nothing, whichever side has compacted.
func TestImportOfDamageChangesNothing(t *testing.T) {
	junk, err := commit.Block([]byte("no commit"))
	if err != nil {
		t.Fatal(err)
	}
	for _, compacted := range [][2]bool{{false, false}, {false, true}, {true, false}, {true, true}} {
		a, b := alone(t, 1, memory()), alone(t, 2, memory())
		da := createAlone(t, a)
		for i := range 20 {
			edit(t, da, set("k", i))
		}
		dc := imported(t, alone(t, 1, memory()), exported(t, da))
		db := imported(t, b, exported(t, da))
		if compacted[0] {
			compact(t, dc)
			imported(t, b, exported(t, dc))
		}
		if compacted[1] {
			compact(t, da)
		}
		if !compacted[0] || compacted[1] {
			dc = da
		}
		edit(t, dc, set("new", 1))
		edit(t, dc, set("new", 2))
		good, before := exported(t, dc), heads(t, db)
		bad := [][]byte{appended(t, good, junk)}
		for i := 0; i < len(good); i += 13 {
			flipped := bytes.Clone(good)
			flipped[i] ^= 1 << (i % 8)
			bad = append(bad, good[:i], flipped)
		}
		for i, file := range bad {
			_, err := b.Import(t.Context(), bytes.NewReader(file), "")
			if !errors.Is(err, archive.ErrMalformed) && !errors.Is(err, archive.ErrIncomplete) || !slices.Equal(heads(t, db), before) {
				t.Fatalf("compacted %v, archive %d: %v, and the document is %v", compacted, i, err, view(t, db))
			}
		}
	}
}

func appended(t *testing.T, file []byte, b block.Block) []byte {
	t.Helper()
	buf := bytes.NewBuffer(bytes.Clone(file))
	if err := car.WriteBlock(buf, b); err != nil {
		t.Fatal(err)
	}
	return buf.Bytes()
}

func TestImportOfNoHeads(t *testing.T) {
	root, err := (&commit.Heads{Doc: commit.ID{1}}).Encode()
	var header bytes.Buffer
	if err := errors.Join(err, car.WriteHeader(&header, root.Cid())); err != nil {
		t.Fatal(err)
	}
	r := alone(t, 1, memory())
	if _, err := r.Import(t.Context(), bytes.NewReader(appended(t, header.Bytes(), root)), ""); !errors.Is(err, archive.ErrIncomplete) || len(r.Docs()) > 0 {
		t.Errorf("%v, and %d documents", err, len(r.Docs()))
	}
}

// Wherever the disk fails during the Import of a new document, no trace of it outlasts a restart.
func TestImportCrash(t *testing.T) {
	d := createAlone(t, alone(t, 1, memory()))
	for i := range 20 {
		edit(t, d, set(fmt.Sprint(i), strings.Repeat("x", 30<<10)))
	}
	files := [][]byte{exported(t, d)}
	compact(t, d)
	for i, file := range append(files, exported(t, d)) {
		for writes, done := 0, false; !done; writes++ {
			synctest.Test(t, func(t *testing.T) {
				store := memory()
				dying := alone(t, 2, &mortal{store, writes})
				_, err := dying.Import(t.Context(), bytes.NewReader(file), "copy")
				dying.Close()
				again := alone(t, 2, store)
				synctest.Wait() // for the purge
				if done = err == nil; !done && (len(again.Docs()) > 0 || left(t, store) > 0) {
					t.Errorf("archive %d, %d writes: %v leaves %d documents and %d keys", i, writes, err, len(again.Docs()), left(t, store))
				}
				if done && (writes < 3 || len(again.Docs()) != 1 || len(view(t, again.Docs()[0])) != 20) {
					t.Errorf("archive %d: success after %d writes, with %d documents", i, writes, len(again.Docs()))
				}
			})
		}
	}
}
