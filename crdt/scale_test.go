package crdt_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/bits"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
)

func keyAt(i int) string { return fmt.Sprintf("key-%x", uint32(i)*0x9e3779b1) }

// filled returns a replica with n keys, 1,000 to a commit.
func filled(t testing.TB, n int) *replica {
	r := group(t, 1)[0]
	for first := 0; first < n; first += 1000 {
		r.edit(func(tx *crdt.Tx) {
			for i := first; i < first+1000; i++ {
				tx.Set(keyAt(i), i)
			}
		})
	}
	return r
}

// allocated returns the bytes that f allocates.
func allocated(f func()) float64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return float64(after.TotalAlloc - before.TotalAlloc)
}

// Allocated bytes stand in for time, which a busy machine cannot measure.
func TestTenTimesTheKeys(t *testing.T) {
	costs := func(n int) map[string]float64 {
		var r *replica
		cost := map[string]float64{"put": allocated(func() { r = filled(t, n) })}
		cost["catch up"] = allocated(func() { join(t, key(9), r.ID()).pull(r) })
		cost["save and load"] = allocated(func() { r = restored(t, r) })
		cost["first undo"] = allocated(func() { undo(t, r, r.Undo) })
		if _, ok := r.Get(keyAt(n - 1)); ok || len(r.View()) != n-1000 {
			t.Errorf("the undo leaves %d of %d keys", len(r.View()), n)
		}
		if probes := float64(r.Probes()) / float64(n); probes > 2 {
			t.Errorf("finding one of %d keys takes %.1f probes", n, probes)
		}
		return cost
	}
	few, many := costs(10_000), costs(100_000)
	for what, cost := range many {
		if cost > 12*few[what] {
			t.Errorf("%s: ten times the keys allocate %.1f times the bytes", what, cost/few[what])
		}
	}
	if share := (many["first undo"] - few["first undo"]) / (many["catch up"] - few["catch up"]); share > 0.75 {
		t.Errorf("the first undo grows %.2f times as fast as computing the state does", share)
	}
}

func TestOverheadIsCloseToTheHeap(t *testing.T) {
	live := func() int {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	for name, edit := range map[string]func(tx *crdt.Tx, key string){
		"registers": func(tx *crdt.Tx, key string) { tx.Set(key, 1) },
		"counters":  func(tx *crdt.Tx, key string) { tx.Counter(key).Add(1) },
		"cards":     func(tx *crdt.Tx, key string) { tx.Map(key).Text("t").Insert(0, "x") },
		"set":       func(tx *crdt.Tx, key string) { tx.Members("s").Add(key) },
		"list":      func(tx *crdt.Tx, key string) { tx.List("l").Insert(tx.List("l").Len(), 1) },
	} {
		r := group(t, 1)[0]
		for i := range 20 {
			r.edit(func(tx *crdt.Tx) {
				for k := range 1000 {
					edit(tx, keyAt(1000*i+k))
				}
			})
		}
		before := live()
		loaded := restored(t, r)
		used, counted := live()-before, loaded.Overhead()
		wide := used * 64 / bits.UintSize // Overhead counts 64-bit words on every system
		if counted != r.Overhead() || counted < used*2/3 || counted > wide*3/2 {
			t.Errorf("%s: the overhead is %d bytes, and %d after a restart, which takes %d", name, r.Overhead(), counted, used)
		}
	}
}

// The keys share prefixes, differ only after their eighth byte or in a trailing zero, and change their kinds.
func TestLargeMapAgreesWithAGoMap(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	r, model := group(t, 1)[0], make(map[string]any)
	for round, removals := range []int{0, 0, 1, 2, 4, 4, 4, 4, 4, 1, 0} {
		r.edit(func(tx *crdt.Tx) {
			for range 1800 {
				n := rng.IntN(2000)
				key := fmt.Sprintf("shared/%d/long prefix/%d%s", n%5, n/10, strings.Repeat("\x00", n/5%2))
				m := tx.Map("m")
				if rng.IntN(4) < removals {
					m.Remove(key)
					delete(model, key)
				} else if m.Remove(key); rng.IntN(2) == 0 {
					m.Set(key, int64(round))
					model[key] = int64(round)
				} else {
					m.Counter(key).Add(1)
					model[key] = int64(1)
				}
			}
		})
		loaded, late := restored(t, r), join(t, key(9), r.ID())
		if late.pull(r); !bytes.Equal(snapshot(t, late), snapshot(t, loaded)) || r.Overhead() != loaded.Overhead() {
			t.Fatalf("round %d: the snapshots differ, or the overheads of %d and %d", round, r.Overhead(), loaded.Overhead())
		}
		for _, d := range []*replica{r, loaded, late} {
			all, _ := d.View()["m"].(map[string]any)
			for key, want := range model {
				if got, _ := d.Get("m", key); got != want {
					t.Fatalf("round %d: %q is %v, want %v", round, key, got, want)
				}
			}
			if !maps.Equal(all, model) {
				t.Fatalf("round %d: the map has %d keys, want %d", round, len(all), len(model))
			}
		}
	}
}
