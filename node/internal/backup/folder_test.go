package backup_test

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/node/internal/backup"
)

func TestOpenAcceptsOnlyEmptyFolders(t *testing.T) {
	for name, want := range map[string]error{"lost+found": nil, ".Trash-1000": nil, "photos": backup.ErrNoBackup, "state": backup.ErrNoBackup} {
		dir := t.TempDir()
		must.Succeed(t, os.Mkdir(filepath.Join(dir, name), 0o700))
		if _, err := backup.Open(dir); !errors.Is(err, want) || err != nil && len(filesIn(t, dir)) > 0 {
			t.Errorf("a folder with %s: changed, or got %v, want %v", name, err, want)
		}
	}
}

func TestBadStreamLeavesTheBackup(t *testing.T) {
	s, above := newSource(t), t.TempDir()
	dir := filepath.Join(above, "backup")
	s.pin("photos")
	older, good := s.stream(), s.stream()
	must.Get(take(dir, good.tar()))
	before := filesIn(t, above)
	for _, c := range []struct {
		want string
		s    stream
	}{
		{"instead of the segment list", good[1:]},
		{"read backup.json", good.with("backup.json", "{")},
		{"has no key", good.with("key", "")},
		{"another repo", good.with("key", "another")},
		{"limit", good.with("key", strings.Repeat("k", 1<<20+1))},
		{backup.ErrAhead.Error(), older},
		{"unexpected file", good.with("../outside", "x")},
		{"unexpected file", good.with("state/../../outside", "x")},
		{"unexpected file", good.with("state/..", "x")},
		{"in neither", good.with("backup.json", `[{"name": "00000009.car"}]`)},
	} {
		if _, err := take(dir, c.s.tar()); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("got %v, want %q", err, c.want)
		}
		after := filesIn(t, above)
		maps.DeleteFunc(after, func(name, _ string) bool { // the traces of an interrupted run
			return name == "backup/backup.mixed" || strings.HasPrefix(name, "backup/state.new")
		})
		if !maps.Equal(before, after) {
			t.Fatalf("%s: the backup has changed: %v", c.want, slices.Sorted(maps.Keys(after)))
		}
	}
}

// The source has dropped all that the backup holds, so a run that removes anything too early loses a pin.
func TestInterruptedRunsLeaveTheBackup(t *testing.T) {
	s, dir := newSource(t), t.TempDir()
	old := s.pin("old")
	must.Get(take(dir, s.stream().tar()))
	must.Succeed(t, s.Unpin(t.Context(), old))
	must.Get(s.GC(t.Context(), node.GCOptions{}))
	s.pin("new")
	next := s.stream()
	for i := 1; i < len(next); i++ {
		if _, err := take(dir, next[:i].tar()); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("cut before %s: %v", next[i].name, err)
		}
	}
	wantRestored(t, dir, "old")
	res := must.Get(take(dir, next.tar()))
	wantRestored(t, dir, "new")
	if files := must.Get(os.ReadDir(filepath.Join(dir, "blocks", "segments"))); len(files) != res.Segments {
		t.Errorf("%d segments are left, and %d listed", len(files), res.Segments)
	}
}

func TestOnlyDecayedSegmentsAreCopiedAgain(t *testing.T) {
	s, dir := newSource(t), t.TempDir()
	s.pin("photos")
	run := func(step string, want int) {
		t.Helper()
		folder := must.Get(backup.Open(dir))
		if res, err := folder.Take(bytes.NewReader(s.stream(folder.Have()...).tar())); err != nil || res.New != want {
			t.Errorf("%s: got %+v, %v, want %d new segments", step, res, err, want)
		}
	}
	run("first", 1)
	run("unchanged", 0)
	decay(t, dir, "photos")
	run("decayed", 1)
	wantRestored(t, dir, "photos")
}

func TestDamagedSourceCostsNoGoodCopy(t *testing.T) {
	s, dir := newSource(t), t.TempDir()
	s.pin("photos")
	must.Get(take(dir, s.stream().tar()))
	s.pin("letters")
	decay(t, s.dir, "photos")
	damaged := s.stream().tar()
	for into, lost := range map[string]int{dir: 0, t.TempDir(): 1} {
		if res, err := take(into, damaged); !errors.Is(err, backup.ErrDamaged) || res.Damaged != 1 || res.Lost != lost {
			t.Errorf("got %+v, %v, want %d lost", res, err, lost)
		}
	}
	wantRestored(t, dir, "letters", "photos")
}
