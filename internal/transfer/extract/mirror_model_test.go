package extract

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var mirrorHistories = flag.Int("model.mirrors", 20, "how many histories TestMirrorModel plays")

// TestMirrorModel plays the events of TestModel on a mirror, whose publisher also deletes, renames and goes back.
func TestMirrorModel(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*mirrorHistories; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			f := newFollower(t)
			h := &history{T: t, Rand: rand.New(rand.NewPCG(uint64(seed), 1)), dir: filepath.Dir(f.out), out: f.out,
				homes: map[string]string{}, precious: map[string]bool{}, touched: map[string]bool{}}
			all := layouts()
			f.layout, f.o.fault = all[slices.Sorted(maps.Keys(all))[h.IntN(len(all))]], h.moment
			f.restart()
			h.follow(f)
		})
	}
}

func (h *history) follow(f *follower) {
	versions := []map[string][]byte{h.next(nil)}
	for range 6 {
		h.tree = h.revise(versions)
		versions = append(versions, h.tree)
		h.Log("version", slices.Sorted(maps.Keys(h.tree)))
		for range h.IntN(3) {
			h.save(h.anyPath(), h.IntN(2) == 0)
		}
		h.odds = 5 + h.IntN(100)
		h.tryVersion(f)
		closeOrphans()
		h.wantPrecious(true)
	}
	h.odds, f.limit = 0, 0
	f.sync(h.tree)
	h.wantPrecious(false)
	for at, want := range h.tree {
		if got, err := os.ReadFile(filepath.Join(h.out, at)); err != nil || !bytes.Equal(got, want) {
			h.Errorf("%s is not the newest version: %v", at, err)
		}
	}
	for at, text := range f.contents("") {
		_, wanted := h.tree[at]
		if !wanted && !h.precious[text] && !strings.HasPrefix(at, StateName) || strings.Contains(at, KeptName) && !h.precious[text] {
			h.Errorf("%s is left, and is not the user's", at)
		}
	}
}

func (h *history) revise(versions []map[string][]byte) map[string][]byte {
	if h.IntN(5) == 0 {
		return versions[h.IntN(len(versions))]
	}
	last := versions[len(versions)-1]
	tree := h.next(last)
	paths := slices.Sorted(maps.Keys(tree))
	for _, at := range paths[1:] {
		switch event := h.IntN(6); {
		case event == 0:
			delete(tree, at)
		case event == 1:
			tree[at] = last[paths[h.IntN(len(paths))]]
		case event < 5 && last[at] != nil:
			tree[at] = last[at]
		}
	}
	return tree
}

func (h *history) tryVersion(f *follower) {
	defer func() {
		_ = os.Remove(filepath.Join(h.dir, "filler"))
		if cause := recover(); cause == errKilled {
			f.restart()
		} else if cause != nil {
			panic(cause)
		}
	}()
	if f.limit = 0; h.IntN(8) == 0 {
		f.limit = f.received + 1 + h.IntN(6*chunk)
	}
	if h.IntN(2) == 0 {
		ok(f.Scan(h.Context(), Scope{}))
	}
	done, err := f.apply(h.tree)
	h.Logf("%v; moved %v", err, done.Moved)
}

// wantPrecious requires the user's contents outside the trash. After a failure they may be in the stage.
func (h *history) wantPrecious(staged bool) {
	found := make(map[string]bool)
	for _, at := range files(h.T, h.out) {
		if data, _ := os.ReadFile(filepath.Join(h.out, at)); !strings.Contains(at, trashName) && (staged || !strings.Contains(at, "unfinished")) {
			found[string(data)] = true
		}
	}
	for data, precious := range h.precious {
		if precious && !found[data] {
			h.Fatalf("the user's %s is lost", h.homes[data])
		}
	}
}
