package backup_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/node/internal/backup"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// A restore makes a pin public only if an intact state says so.
func TestRestoreOfDamagedArchives(t *testing.T) {
	s := newSource(t)
	root, good := s.pin("photos"), s.stream()
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	must.Get(w.Write(good.tar()))
	must.Succeed(t, w.Close())
	badSum := slices.Clone(zipped.Bytes())
	badSum[len(badSum)-8] ^= 1
	state := slices.IndexFunc(good, func(f file) bool { return strings.HasPrefix(f.name, "state") })
	for name, c := range map[string]struct {
		data []byte
		want error
		pin  string
	}{
		"intact":               {zipped.Bytes(), nil, "photos"},
		"wrong checksum":       {badSum, backup.ErrArchive, "photos"},
		"cut after the state":  {good[:len(good)-1].tar(), backup.ErrArchive, "photos"},
		"cut before the state": {good[:state].tar(), backup.ErrArchive, "restored"},
	} {
		n := openNode(t, "")
		_, err := n.Restore(t.Context(), []string{fileWith(t, c.data)}, node.RestoreOptions{})
		pins := pinsOf(t, n)
		if p := pins[c.pin]; !errors.Is(err, c.want) || len(pins) != 1 || p.Cid != root || p.Private != (c.pin == "restored") {
			t.Errorf("%s: got %+v, %v", name, pins, err)
		}
	}
}

func TestRestoreOfDecayedFolder(t *testing.T) {
	s, dir := newSource(t), t.TempDir()
	s.pin("photos")
	s.pin("letters")
	must.Get(take(dir, s.stream().tar()))
	decay(t, dir, "photos")
	before, n := filesIn(t, dir), openNode(t, "")
	res := must.Get(n.Restore(t.Context(), []string{dir}, node.RestoreOptions{}))
	if res.Incomplete != 1 || res.BadBytes == 0 || !pinsOf(t, n)["letters"].Cid.Defined() {
		t.Errorf("got %+v", res)
	}
	if !maps.Equal(before, filesIn(t, dir)) {
		t.Error("the restore has changed the backup")
	}
}

func TestRestoreReplacesKeyAndSettingsOnlyOnRequest(t *testing.T) {
	s, target := newSource(t), newSource(t)
	s.pin("photos")
	must.Succeed(t, os.WriteFile(filepath.Join(s.dir, "config.toml"), []byte("# mine\n"), 0o600))
	paths := []string{fileWith(t, s.stream().tar())}
	for _, o := range []node.RestoreOptions{{}, {Settings: true}, {Settings: true, Key: true}} {
		must.Get(target.Restore(t.Context(), paths, o))
		for name, want := range map[string]bool{"key": o.Key, "config.toml": o.Settings} {
			got, _ := os.ReadFile(filepath.Join(target.dir, name))
			if bytes.Equal(got, must.Get(os.ReadFile(filepath.Join(s.dir, name)))) != want {
				t.Errorf("%+v: want %s replaced: %v", o, name, want)
			}
		}
	}
	if _, err := target.Restore(t.Context(), slices.Repeat(paths, 2), node.RestoreOptions{Key: true}); err == nil {
		t.Error("a key was chosen from two backups")
	}
}

// A label costs memory and two writes, and the leaves of a public folder would lose theirs at once.
func TestRestoreLabelsOnlyThePrivateLeavesInPlace(t *testing.T) {
	s, dir := newSource(t), t.TempDir()
	addInPlace := func(text string, o node.AddOptions) cid.Cid {
		f := must.Get(os.Open(fileWith(t, []byte(text))))
		defer f.Close()
		o.InPlace = true
		return must.Get(s.Add(t.Context(), f, o)).Cid
	}
	share := node.AddOptions{Share: new(node.ShareOptions)}
	public, private := addInPlace("public", node.AddOptions{}), addInPlace("private", share)
	addInPlace("both", share)
	both := addInPlace("both", node.AddOptions{})

	n := openNode(t, dir)
	must.Get(n.Restore(t.Context(), []string{fileWith(t, s.stream().tar())}, node.RestoreOptions{}))
	for c, want := range map[cid.Cid]bool{public: true, both: true, private: false} {
		must.Get(n.Local().Get(t.Context(), c))
		if _, err := n.Public().Local().Get(t.Context(), c); (err == nil) != want {
			t.Errorf("%s should be public: %t; got %v", c, want, err)
		}
	}
	must.Succeed(t, n.Close())

	state := must.Get(repo.ReadState(repo.StateDir(dir)))
	defer state.Close()
	var pages []byte
	for page, err := range ds.QueryIter(t.Context(), state, query.Query{Prefix: "/private"}) {
		must.Succeed(t, err)
		pages = append(pages, page.Value...)
	}
	for c, want := range map[cid.Cid]bool{public: false, both: true, private: true} {
		if bytes.Contains(pages, c.Hash()) != want {
			t.Errorf("%s should have had a label: %t", c, want)
		}
	}
}

func fileWith(t *testing.T, data []byte) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "archive")
	must.Succeed(t, os.WriteFile(name, data, 0o600))
	return name
}

// A folder that cannot be listed is no empty folder: the restore would report every pin as incomplete, and succeed.
func TestRestoreOfUnreadableSegments(t *testing.T) {
	testbed.NeedLinks(t)
	s, dir := newSource(t), t.TempDir()
	s.pin("photos")
	must.Get(take(dir, s.stream().tar()))
	segments := filepath.Join(dir, "blocks", "segments")
	must.Succeed(t, os.RemoveAll(segments))
	must.Succeed(t, os.Symlink("segments", segments)) // a loop, which even root cannot open
	n := openNode(t, "")
	_, err := n.Restore(t.Context(), []string{dir}, node.RestoreOptions{})
	if pins := pinsOf(t, n); err == nil || len(pins) > 0 {
		t.Errorf("got %+v, %v; want an error and no pin", pins, err)
	}
}

// An unreadable key may be the target's own, and then the restore lacks what belongs to it.
func TestRestoreOfUnreadableKey(t *testing.T) {
	s, dir := newSource(t), t.TempDir()
	s.pin("photos")
	must.Get(take(dir, s.stream().tar()))
	must.Succeed(t, os.Remove(filepath.Join(dir, "key")))
	must.Succeed(t, os.Mkdir(filepath.Join(dir, "key"), 0o700))
	res := must.Get(s.Restore(t.Context(), []string{dir}, node.RestoreOptions{}))
	if res.Skipped != 1 {
		t.Errorf("got %+v, want one thing skipped", res)
	}
}

// stumbling is a store that fails the nth lookup.
type stumbling struct {
	blockstore.Store
	nth atomic.Int64
}

func (s *stumbling) Size(ctx context.Context, c cid.Cid) (int, error) {
	if s.nth.Add(-1) == 0 {
		return 0, errors.New("too many open files")
	}
	return s.Store.Size(ctx, c)
}

func TestRestoreTakesNoFailedReadForAMissingBlock(t *testing.T) {
	s := newSource(t)
	s.pin("photos")
	paths := []string{fileWith(t, s.stream().tar())}
	for nth, failed := int64(1), true; failed; nth++ {
		store := &stumbling{Store: blockstore.NewMem()}
		n := must.Get(node.Open(t.Context(), node.Options{Store: store, Offline: true}))
		store.nth.Store(nth)
		var notes []string
		_, err := n.Restore(t.Context(), paths, node.RestoreOptions{Note: func(note string) { notes = append(notes, note) }})
		if err == nil && strings.Contains(strings.Join(notes, "\n"), "incomplete") {
			t.Errorf("lookup %d: the restore succeeds with %q", nth, notes)
		}
		failed = store.nth.Load() <= 0
		must.Succeed(t, n.Close())
	}
}
