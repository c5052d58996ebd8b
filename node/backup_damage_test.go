package node_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// backedUp is a closed repo with one named pin, and its backup.
type backedUp struct {
	repo, backup string
	root         cid.Cid
	content      []byte
}

func newBackedUp(t *testing.T) backedUp {
	t.Helper()
	b := backedUp{repo: t.TempDir(), backup: t.TempDir(), content: randomBytes(7, 1<<20+5000)}
	b.with(t, func(n *node.Node) { b.root = addNamed(t, n, "photos", b.content) })
	b.run(t, nil)
	return b
}

func addNamed(t *testing.T, n *node.Node, name string, content []byte) cid.Cid {
	t.Helper()
	link, err := n.Add(t.Context(), bytes.NewReader(content), node.AddOptions{Name: name})
	must.Succeed(t, err)
	return link.Cid
}

func (b backedUp) with(t *testing.T, f func(*node.Node)) {
	t.Helper()
	n := mustOpen(t, b.repo)
	f(n)
	must.Succeed(t, n.Close())
}

func tryBackUp(t *testing.T, n *node.Node, dir string) (node.BackupResult, error) {
	t.Helper()
	folder, err := node.OpenBackup(dir)
	must.Succeed(t, err)
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() { defer close(done); w.CloseWithError(n.Backup(t.Context(), w, folder.Have())) }()
	defer func() { r.Close(); <-done }()
	return folder.Take(r)
}

// run backs up again, and expects an error.
func (b backedUp) run(t *testing.T, want error) (res node.BackupResult) {
	t.Helper()
	b.with(t, func(n *node.Node) {
		var err error
		if res, err = tryBackUp(t, n, b.backup); !errors.Is(err, want) {
			t.Fatalf("back up: %v, want %v", err, want)
		}
	})
	return res
}

// check fails unless a restore of the backup has the pin, with its name and content.
func (b backedUp) check(t *testing.T) *node.Node {
	t.Helper()
	n := offline(t)
	res, err := n.Restore(t.Context(), []string{b.backup}, node.RestoreOptions{})
	if err != nil || !res.PinsKnown || res.Incomplete+res.Skipped > 0 || pinsOf(t, n)[b.root].Name != "photos" {
		t.Fatalf("restore: %+v, %v", res, err)
	}
	if !bytes.Equal(read(t, t.Context(), n, b.root), b.content) {
		t.Fatal("the backup has other bytes")
	}
	return n
}

func pinsOf(t *testing.T, n *node.Node) map[cid.Cid]node.Pin {
	t.Helper()
	pins := make(map[cid.Cid]node.Pin)
	for p, err := range n.Pins(t.Context()) {
		must.Succeed(t, err)
		pins[p.Cid] = p
	}
	return pins
}

func firstSegment(dir string) string { return filepath.Join(dir, "blocks", "segments", "00000001.car") }

// rot flips a bit in the first segment, and keeps the file's time as real decay does.
func rot(t *testing.T, dir string, near []byte) {
	t.Helper()
	info, err := os.Stat(firstSegment(dir))
	must.Succeed(t, err)
	flip(t, dir, near)
	must.Succeed(t, os.Chtimes(firstSegment(dir), info.ModTime(), info.ModTime()))
}

func TestBackupOfDamagedBlocks(t *testing.T) {
	for name, damage := range map[string]func(*testing.T, backedUp){
		"decayed":       func(t *testing.T, b backedUp) { rot(t, b.repo, b.content[1000:1100]) },
		"decayed frame": func(t *testing.T, b backedUp) { flip(t, b.repo, b.root.Hash()) },
		"truncated":     func(t *testing.T, b backedUp) { must.Succeed(t, os.Truncate(firstSegment(b.repo), 1000)) },
		"segment and index lost": func(t *testing.T, b backedUp) {
			must.Succeed(t, os.Remove(firstSegment(b.repo)), os.RemoveAll(filepath.Join(b.repo, "blocks", "index")))
			must.Succeed(t, must.Get(node.Open(t.Context(), node.Options{Repo: b.repo, Offline: true, RebuildIndex: true})).Close())
		},
		"quarantined and compacted": func(t *testing.T, b backedUp) {
			flip(t, b.repo, b.content[1000:1100])
			b.with(t, func(n *node.Node) {
				_, verifyErr := n.Verify(t.Context(), node.VerifyOptions{})
				_, err := n.GC(t.Context(), node.GCOptions{})
				must.Succeed(t, verifyErr, err)
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := newBackedUp(t)
			damage(t, b)
			var news cid.Cid
			b.with(t, func(n *node.Node) { news = addNamed(t, n, "news", []byte("news")) })
			if res := b.run(t, node.ErrSourceDamaged); res.Damaged == 0 || res.Lost > 0 {
				t.Errorf("got %+v", res)
			}
			if name != "decayed frame" { // which the first run has repaired
				if res := b.run(t, node.ErrSourceDamaged); res.New > 0 {
					t.Errorf("nothing has changed, and %d segments were copied", res.New)
				}
			}
			if pinsOf(t, b.check(t))[news].Name != "news" {
				t.Error("the backup lacks what was added since")
			}
			b.with(t, func(n *node.Node) {
				_, err := n.Restore(t.Context(), []string{b.backup}, node.RestoreOptions{})
				must.Succeed(t, err)
			})
			res := b.run(t, nil)
			if files, _ := os.ReadDir(filepath.Dir(firstSegment(b.backup))); len(files) != res.Segments {
				t.Errorf("after the repair the backup has %d files for %d segments", len(files), res.Segments)
			}
			b.check(t)
		})
	}
}

func TestBackupOfOlderState(t *testing.T) {
	for _, how := range []string{"emptied", "rolled back", "emptied, old backup"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			b := backedUp{repo: t.TempDir(), backup: t.TempDir(), content: []byte("precious")}
			state, older := filepath.Join(b.repo, "state"), filepath.Join(t.TempDir(), "state")
			b.run(t, nil)
			must.Succeed(t, os.CopyFS(older, os.DirFS(state)))
			b.with(t, func(n *node.Node) { b.root = addNamed(t, n, "photos", b.content) })
			b.run(t, nil)
			must.Succeed(t, os.RemoveAll(state), os.Remove(state+".mark"))
			if how == "rolled back" {
				must.Succeed(t, os.Rename(older, state))
			}
			if how == "emptied, old backup" {
				must.Succeed(t, os.Remove(filepath.Join(b.backup, "backup.origin")))
				editState(t, b.backup, func(s *repo.State) { must.Succeed(t, s.Delete(t.Context(), ds.NewKey("/backups"))) })
			} else {
				b.with(t, func(n *node.Node) {
					for i := range byte(10) { // more transactions than were lost
						addNamed(t, n, "later", []byte{i})
					}
				})
			}
			b.run(t, node.ErrBackupAhead)
			b.check(t)
			b.with(t, func(n *node.Node) {
				_, err := n.Restore(t.Context(), []string{b.backup}, node.RestoreOptions{})
				must.Succeed(t, err)
			})
			b.run(t, nil)
		})
	}
}

func editState(t *testing.T, dir string, edit func(*repo.State)) {
	t.Helper()
	s, err := repo.OpenState(filepath.Join(dir, "state"))
	must.Succeed(t, err)
	edit(s)
	must.Succeed(t, s.Close())
}

// deleteFirst deletes the first key below a prefix.
func deleteFirst(t *testing.T, dir, prefix string) {
	t.Helper()
	editState(t, dir, func(s *repo.State) {
		for e, err := range ds.QueryIter(t.Context(), s, query.Query{Prefix: prefix, Limit: 1}) {
			must.Succeed(t, err, s.Delete(t.Context(), ds.RawKey(e.Key)))
		}
	})
}

func TestBackupOfDamagedState(t *testing.T) {
	b := newBackedUp(t)
	b.with(t, func(n *node.Node) { writeDoc(t, n, "notes", 3) })
	b.run(t, nil)

	deleteFirst(t, b.repo, "/crdt/log")
	b.with(t, func(n *node.Node) { writeDoc(t, n, "later", 1) })
	for range 2 {
		b.run(t, node.ErrSourceDamaged)
	}
	n := b.check(t)
	for name, want := range map[string]string{"notes": `{"key":"notes2"}`, "later": `{"key":"later0"}`} {
		d, err := docs(t, n).Open(t.Context(), name)
		must.Succeed(t, err)
		eventually(t, d, want)
	}

	deleteFirst(t, b.repo, "/pins")
	if res := b.run(t, node.ErrSourceDamaged); res != (node.BackupResult{}) {
		t.Errorf("a state that has lost a pin was taken: %+v", res)
	}
	b.check(t)
}

// A cached block is not checked again, so the backup must read the files.
func TestBackupOfStateThatDecaysWhileOpen(t *testing.T) {
	b := newBackedUp(t)
	b.with(t, func(n *node.Node) {
		name := filepath.Join(b.repo, "state", filesWith(t, b.repo, "photos")[0])
		data, err := os.ReadFile(name)
		must.Succeed(t, err)
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		must.Succeed(t, err)
		_, err = f.WriteAt([]byte("q"), int64(bytes.Index(data, []byte("photos"))))
		must.Succeed(t, err, f.Close())
		if _, err := tryBackUp(t, n, b.backup); !errors.Is(err, badgerdb.ErrDamaged) {
			t.Errorf("got %v, want ErrDamaged", err)
		}
	})
	b.check(t)
}

// A backup can be read and verified and stays one. The next run repairs its decay.
func TestBackupIsVerifiedAndRepaired(t *testing.T) {
	b := newBackedUp(t)
	verify := func() int64 {
		n, err := node.Open(t.Context(), node.Options{Repo: b.backup, Offline: true, ReadOnly: true})
		must.Succeed(t, err)
		res, err := n.Verify(t.Context(), node.VerifyOptions{})
		must.Succeed(t, err, n.Close())
		return res.Missing + res.Corrupt
	}
	if verify() > 0 || b.run(t, nil).New > 0 {
		t.Fatal("a good backup is damaged, or was copied again")
	}
	rot(t, b.backup, b.content[1000:1100])
	if verify() == 0 {
		t.Fatal("the decay was not noticed")
	}
	must.Succeed(t, os.WriteFile(filepath.Join(b.backup, "key"), []byte("rust"), 0o600))
	if b.run(t, nil).New != 1 || verify() > 0 {
		t.Error("the decay was not repaired")
	}
	must.Succeed(t, os.WriteFile(filepath.Join(b.backup, "backup.json"), []byte("rust"), 0o600))
	b.run(t, nil)

	state := filepath.Join(b.backup, "state")
	must.Succeed(t, os.RemoveAll(state), os.Mkdir(state, 0o700))
	if _, err := node.Open(t.Context(), node.Options{Repo: b.backup, Offline: true, ReadOnly: true}); !errors.Is(err, badgerdb.ErrDamaged) {
		t.Errorf("open a backup that has lost its state: %v", err)
	}
	b.run(t, nil)
	b.check(t)
}

// The runs end at each file's end, while the only good copy of a block is being replaced.
func TestBackupOfDecayInterrupted(t *testing.T) {
	b := newBackedUp(t)
	flip(t, b.repo, b.content[1000:1100])
	stream, ends := streamOf(t, b.repo)
	for _, end := range ends[:len(ends)-1] {
		if err := take(b.backup, stream[:end]); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Fatalf("take %d bytes: %v", end, err)
		}
	}
	b.check(t)
	b.run(t, node.ErrSourceDamaged)
	b.check(t)
}

func TestBackupToFreshDisk(t *testing.T) {
	b := backedUp{repo: t.TempDir(), backup: t.TempDir()}
	must.Succeed(t, os.Mkdir(filepath.Join(b.backup, "lost+found"), 0o700))
	b.run(t, nil)
}

func TestBackupChecksSegmentsThatItHas(t *testing.T) {
	t.Parallel()
	b := newBackedUp(t)
	rot(t, b.repo, b.content[1000:1100])
	b.with(t, func(n *node.Node) {
		folder, err := node.OpenBackup(b.backup)
		must.Succeed(t, err)
		have := folder.Have()
		for i := range have {
			have[i].Unchecked = true
		}
		must.Succeed(t, n.Backup(t.Context(), io.Discard, have))
	})
	if res := b.run(t, node.ErrSourceDamaged); res.New != 0 || res.Damaged != 1 || res.Lost != 0 {
		t.Errorf("got %+v", res)
	}
	b.check(t)
}
