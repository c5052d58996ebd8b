package mirror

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

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

var (
	histories = flag.Int("model.histories", testbed.Size(5, 20), "how many histories TestMirrorModel plays")
	firstSeed = flag.Int("model.seed", 1, "the seed of the first")
	smallDisk = flag.String("model.disk", "", "play them on this volume of a few MB, and really fill it")
)

// history plays versions of a mirror in the model.
type history struct{ *transfertest.History }

// TestMirrorModel plays the events of a download's model on a mirror, whose publisher also deletes, renames and goes back.
func TestMirrorModel(t *testing.T) {
	for seed := *firstSeed; seed < *firstSeed+*histories; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			f := newFollower(t)
			h := &history{transfertest.NewHistory(t, rand.NewPCG(uint64(seed), 1), f.out, *smallDisk != "")}
			all := transfertest.Layouts()
			f.layout, f.o.Fault = all[slices.Sorted(maps.Keys(all))[h.IntN(len(all))]], h.Moment
			f.restart()
			h.follow(f)
		})
	}
}

func (h *history) follow(f *follower) {
	versions := []map[string][]byte{h.Next(nil)}
	for range 6 {
		h.Tree = h.revise(versions)
		versions = append(versions, h.Tree)
		h.Log("version", slices.Sorted(maps.Keys(h.Tree)))
		for range h.IntN(3) {
			h.Save(h.AnyPath(), h.IntN(2) == 0)
		}
		h.Odds = 5 + h.IntN(100)
		h.tryVersion(f)
		transfertest.CloseOrphans()
		h.wantPrecious(true)
	}
	h.Odds, f.Limit = 0, 0
	f.sync(h.Tree)
	h.wantPrecious(false)
	for at, want := range h.Tree {
		if got, err := os.ReadFile(filepath.Join(h.Out, at)); err != nil || !bytes.Equal(got, want) {
			h.Errorf("%s is not the newest version: %v", at, err)
		}
	}
	for at, text := range f.contents("") {
		_, wanted := h.Tree[at]
		if !wanted && !h.Precious[text] && !strings.HasPrefix(at, StateName) {
			h.Errorf("%s is left, and is not the user's", at)
		}
	}
	for at, text := range f.shelved() {
		if strings.HasPrefix(at, keptName) && !h.Precious[text] {
			h.Errorf("%s is kept, and is not the user's", at)
		}
	}
}

func (h *history) revise(versions []map[string][]byte) map[string][]byte {
	if h.IntN(5) == 0 {
		return versions[h.IntN(len(versions))]
	}
	last := versions[len(versions)-1]
	tree := h.Next(last)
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
		_ = os.Remove(filepath.Join(h.Dir, "filler"))
		if cause := recover(); cause == transfertest.ErrKilled {
			f.restart()
		} else if cause != nil {
			panic(cause)
		}
	}()
	if f.Limit = 0; h.IntN(8) == 0 {
		f.Limit = f.Received + 1 + h.IntN(6*transfertest.Chunk)
	}
	if h.IntN(2) == 0 {
		must.Get(f.Scan(h.Context(), Scope{}))
	}
	done, err := f.apply(h.Tree)
	h.Logf("%v; moved %v", err, done.Moved)
}

// wantPrecious requires the user's contents outside the trash. After a failure they may be in the stage.
func (h *history) wantPrecious(staged bool) {
	found := make(map[string]bool)
	for _, at := range transfertest.Files(h.T, h.Dir) {
		if data, _ := os.ReadFile(filepath.Join(h.Dir, at)); !strings.Contains(at, trashName) && (staged || !strings.Contains(at, "unfinished")) {
			found[string(data)] = true
		}
	}
	for data, precious := range h.Precious {
		if precious && !found[data] {
			h.Fatalf("the user's %s is lost", h.Homes[data])
		}
	}
}
