package unixfs_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

func describeNone(context.Context, []unixfs.Link) map[cid.Cid]unixfs.Link { return nil }

// metered counts the bytes that are got.
type metered struct {
	block.Getter
	bytes atomic.Int64
}

func (m *metered) Get(ctx context.Context, c cid.Cid) (block.Block, error) {
	b, err := m.Getter.Get(ctx, c)
	m.bytes.Add(int64(b.Size()))
	return b, err
}

func treeOfTexts(t *testing.T, store block.Putter, profile build.Profile, files map[string]string) cid.Cid {
	tree := build.NewTree(store, build.Options{Profile: profile})
	for _, path := range slices.Sorted(maps.Keys(files)) {
		must.Get(tree.File(t.Context(), path, strings.NewReader(files[path]), 0, time.Time{}))
	}
	return must.Get(tree.Finish(t.Context(), nil)).Cid
}

func changesOf(t *testing.T, g block.Getter, old, next cid.Cid) (lines []string) {
	for c, err := range unixfs.Diff(t.Context(), g, old, next, describeNone) {
		must.Succeed(t, err)
		lines = append(lines, fmt.Sprint(c.Path, " ", c.Old.Type, " ", c.New.Type))
	}
	return lines
}

func TestDiffGoesByContent(t *testing.T) {
	large := strings.Repeat("x", 600_000)
	old := map[string]string{"same": "1", "large": large, "late": large + "a", "d/edited": "a", "d/gone": "", "gone/a": "", "turns": ""}
	next := map[string]string{"same": "1", "large": large, "late": large + "b", "d/edited": "b", "new/a/b": "", "turns/a": ""}
	want := []string{"d/edited file file", "d/gone file unknown", "gone directory unknown", "late file file", "new unknown directory", "turns file directory"}

	store := blockstore.NewMem()
	for _, profile := range []build.Profile{build.V1_2025, build.V0_2015} {
		if got := changesOf(t, store, treeOfTexts(t, store, build.V1_2025, old), treeOfTexts(t, store, profile, next)); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", profile.Name, got, want)
		}
	}
}

// The small folders are one block, and the others are sharded.
func TestDiffReadsOnlyTheShardsThatDiffer(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	name := func(i int) string { return fmt.Sprintf("%0200d", i) }
	for _, c := range []struct{ old, next int }{{10, 20}, {100, 3000}, {3000, 100}, {3000, 3004}} {
		old, next := make(map[string]string), make(map[string]string)
		var want []string
		for i := range max(c.old, c.next) {
			switch {
			case i >= c.old:
				next[name(i)] = "a"
				want = append(want, name(i)+" unknown file")
			case i >= c.next:
				old[name(i)] = "a"
				want = append(want, name(i)+" file unknown")
			case random.IntN(c.old) < 5:
				old[name(i)], next[name(i)] = "a", "b"
				want = append(want, name(i)+" file file")
			default:
				old[name(i)], next[name(i)] = "a", "a"
			}
		}

		store := blockstore.NewMem()
		g := &metered{Getter: store}
		if got := changesOf(t, g, treeOfTexts(t, store, build.V1_2025, old), treeOfTexts(t, store, build.V1_2025, next)); !slices.Equal(got, want) {
			t.Errorf("%v: got %d changes, want %d", c, len(got), len(want))
		}
		if whole := int64(2 * 200 * c.old); len(want) < 20 && c.old > 1000 && g.bytes.Load() > whole/8 {
			t.Errorf("%v: read %d bytes, where the names have %d", c, g.bytes.Load(), whole)
		}
	}
}

func TestListTreeAndKeepsReadNoOtherContent(t *testing.T) {
	large := strings.Repeat("x", 3<<20)
	store := blockstore.NewMem()
	root := treeOfTexts(t, store, build.V1_2025, map[string]string{"a/large": large, "a/b/small": large[:100_000], "c": "text"})
	g := &metered{Getter: store}

	var got []string
	for e, err := range unixfs.ListTree(t.Context(), g, root, describeNone) {
		must.Succeed(t, err)
		got = append(got, fmt.Sprint(e.Path, " ", e.Type, " ", e.Size))
	}
	want := []string{"a directory 0", "a/b directory 0", "a/b/small file 100000", "a/large file 3145728", "c file 4"}
	if !slices.Equal(got, want) {
		t.Errorf("listed %q, want %q", got, want)
	}

	w := unixfs.NewWalker(t.Context(), g, root, unixfs.WalkOptions{Keeps: func(path string) bool { return path == "a" || path == "c" }})
	defer w.Close()
	got = nil
	for e, err := w.Next(); err == nil; e, err = w.Next() {
		got = append(got, e.Path)
	}
	if !slices.Equal(got, []string{"", "a", "c"}) || g.bytes.Load() > 2000 {
		t.Errorf("walked %q, and read %d bytes in all", got, g.bytes.Load())
	}
}
