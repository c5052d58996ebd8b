package mirror

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	disk "github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

// follower is a mirror with its node.
type follower struct {
	*Mirror
	*transfertest.Receiver
	t      *testing.T
	out    string
	o      Options
	layout transfertest.Layout
}

func newFollower(t *testing.T) *follower {
	dir := must.Get(os.MkdirTemp(*smallDisk, "mirror"))
	f := &follower{t: t, out: filepath.Join(dir, "out"), Receiver: transfertest.NewReceiver(blockstore.NewMem())}
	f.Mirror = must.Get(Open(f.out, f.o))
	t.Cleanup(func() { f.Close(); os.RemoveAll(dir) })
	return f
}

func (f *follower) restart() {
	f.Close()
	f.Mirror = must.Get(Open(f.out, f.o))
}

func (f *follower) apply(tree map[string][]byte) (extract.Result, error) {
	return f.applyRoot(f.layout.Add(f.t, f.Sender, tree))
}

func (f *follower) applyRoot(root cid.Cid) (extract.Result, error) {
	var job *assemble.Job
	defer func() {
		if job != nil {
			job.Close()
		}
	}()
	return f.Apply(f.t.Context(), 1, func(o assemble.Options) (assemble.Node, error) {
		job = f.Start(root, o)
		if f.o.Fault != nil {
			return transfertest.EventfulNode{Node: job, Moment: f.o.Fault}, nil
		}
		return job, nil
	})
}

// sync is what an undisturbed follower does at its start.
func (f *follower) sync(tree map[string][]byte) (done extract.Result) {
	f.t.Helper()
	root := f.layout.Add(f.t, f.Sender, tree)
	must.Get(f.Scan(f.t.Context(), Scope{}))
	for pass := 0; !f.Holds(root); pass++ {
		var err error
		if done, err = f.applyRoot(root); err != nil || pass == 2 {
			f.t.Fatalf("pass %d: %v, %+v", pass, err, done)
		}
	}
	return done
}

func (f *follower) contents(below string) map[string]string {
	found := make(map[string]string)
	for _, at := range transfertest.Files(f.t, f.out) {
		if data, err := os.ReadFile(filepath.Join(f.out, at)); err == nil && strings.HasPrefix(at, below) {
			found[at] = string(data)
		}
	}
	return found
}

// shelved returns the texts of the files on the shelves, by their paths there.
func (f *follower) shelved() map[string]string {
	found := make(map[string]string)
	_ = fs.WalkDir(os.DirFS(f.shelves), ".", func(at string, d fs.DirEntry, err error) error { // there may be none
		if err == nil && d.Type().IsRegular() && (strings.HasPrefix(at, keptName) || strings.HasPrefix(at, trashName)) {
			found[at] = string(must.Get(os.ReadFile(f.shelf(at))))
		}
		return nil
	})
	return found
}

// want compares the folder with pairs, in which a shelved file is "kept:path" or "trash:path".
func (f *follower) want(pairs string) {
	f.t.Helper()
	var got []string
	for at, text := range f.contents("") {
		if !strings.HasPrefix(at, StateName+"/") {
			got = append(got, at+"="+text)
		}
	}
	for at, text := range f.shelved() {
		names := strings.SplitN(at, "/", 3)
		got = append(got, names[0]+":"+names[2]+"="+text)
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(strings.FieldsSeq(pairs))) {
		f.t.Errorf("the folder has %s, want %s", got, pairs)
	}
}

// TestMirrorTraps applies two versions. The user writes in between, and no scan sees it.
func TestMirrorTraps(t *testing.T) {
	for name, c := range map[string]struct{ first, local, second, want string }{
		"an unscanned edit":                {"a=1", "a=X", "a=2", "a=2 kept:a=X"},
		"an edit of a deleted file":        {"a=1 b=1", "a=X", "b=1", "b=1 kept:a=X"},
		"a local file of the new name":     {"a=1", "b=X", "a=1 b=2", "a=1 b=2 kept:b=X"},
		"a folder replaces an edited file": {"a=1 z=1", "a=X", "a/b=2 z=2", "a/b=2 z=2 kept:a=X trash:z=1"},
		"a file replaces a folder":         {"a/b=1", "a/c=X", "a=2", "a=2 a.p2pnode-old/c=X trash:a/b=1"},
		"foreign files in a deleted one":   {"a/b=1 z=1", "a/c=X", "z=2", "a/c=X z=2 trash:a/b=1 trash:z=1"},
		"a rename of case":                 {"a=1 d/e=2", "", "A=1 D/e=2", "A=1 D/e=2 trash:a=1 trash:d/e=2"},
		"another Unicode form":             {"\u00e9=1", "", "e\u0301=1", "e\u0301=1 trash:\u00e9=1"},
		"the mirror's own name":            {"a=1", "", "a=1 .p2pnode/kept/t/x=2 .P2PNODE/index=2 d/.p2pnode/index=2", "a=1"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFollower(t)
			f.sync(transfertest.TreeOf(c.first))
			for at, text := range transfertest.TreeOf(c.local) {
				transfertest.Put(f.out, at, string(text))
			}
			done := must.Get(f.apply(transfertest.TreeOf(c.second)))
			f.want(c.want)
			if moved := strings.Count(c.want, "kept:") + strings.Count(c.want, ".p2pnode-old"); len(done.Moved) != moved {
				t.Errorf("reported %v, want %d", done.Moved, moved)
			}
		})
	}
}

func TestMirrorRestoresLocalChanges(t *testing.T) {
	f, tree := newFollower(t), transfertest.TreeOf("d/a=1 d/b=2 e/c=3")
	f.sync(tree)
	transfertest.Put(f.out, "d/a", "X")
	must.Do(os.RemoveAll(filepath.Join(f.out, "e")))
	f.sync(tree)
	f.want("d/a=1 d/b=2 e/c=3 kept:d/a=X")
}

func TestMirrorKeepsALargeEditOfTheSameSizeAndTime(t *testing.T) {
	f := newFollower(t)
	f.sync(map[string][]byte{"a": transfertest.Noise(1, extract.RereadSizeMax+1)})
	name := filepath.Join(f.out, "a")
	then := must.Get(os.Stat(name)).ModTime()
	must.Do(errors.Join(os.WriteFile(name, transfertest.Noise(2, extract.RereadSizeMax+1), 0o644), os.Chtimes(name, then, then)))
	if done := must.Get(f.apply(transfertest.TreeOf("a=2"))); len(done.Moved) != 1 {
		t.Errorf("the edit was not kept: %+v", done)
	}
}

func TestMirrorSelection(t *testing.T) {
	f := newFollower(t)
	only := func(prefix string) {
		f.o.Basis, f.o.Wants = prefix, func(at string, _ bool) bool { return strings.HasPrefix(at, prefix) }
		f.restart()
	}
	only("d/a")
	f.sync(map[string][]byte{"d/a": []byte("1"), "e/large": transfertest.Noise(1, 9*transfertest.Chunk)})
	if f.want("d/a=1"); f.Received > transfertest.Chunk {
		t.Errorf("received %d bytes", f.Received)
	}
	f.sync(transfertest.TreeOf("d/a=1 d/b=2 e/c=3"))
	only("")
	f.sync(transfertest.TreeOf("d/a=1 d/b=2 e/c=3"))
	only("e")
	f.sync(transfertest.TreeOf("d/a=4 e/c=3"))
	f.want("d/a=1 d/b=2 e/c=3")
	f.o.NoDelete = true
	only("")
	f.sync(transfertest.TreeOf("d/a=4"))
	f.want("d/a=4 d/b=2 e/c=3 trash:d/a=1")
}

func TestMirrorWithoutItsIndexDeletesNothing(t *testing.T) {
	f := newFollower(t)
	f.sync(transfertest.TreeOf("a=1 b=2 c=3"))
	transfertest.Put(f.records, indexName, "torn")
	f.restart()
	f.sync(transfertest.TreeOf("a=1 b=4"))
	f.want("a=1 b=4 c=3 kept:b=2")
	if _, err := Open(f.out, f.o); !errors.Is(err, ErrBusy) {
		t.Errorf("a second mirror: %v", err)
	}
}

// TestMirrorFailsAtEveryStep has the disk fill up at each point. No file is ever partial, and the saved index never
// names a version before the folder has it.
func TestMirrorFailsAtEveryStep(t *testing.T) {
	old, next := transfertest.TreeOf("a=11 d/b=22 gone=33"), transfertest.TreeOf("a=44 d/b=55 new=66")
	for steps, left := 0, -1; left < 0; steps++ {
		f := newFollower(t)
		f.sync(old)
		left = steps
		f.o.Fault = func() error {
			if left--; left < 0 {
				return disk.ErrFull
			}
			return nil
		}
		f.restart()
		_, err := f.apply(next)
		f.o.Fault = nil
		if f.restart(); f.Holds(f.layout.Add(t, f.Sender, next)) != (err == nil) {
			t.Errorf("step %d: the index disagrees with the result %v", steps, err)
		}
		for at, text := range f.contents("") {
			if !strings.HasPrefix(at, StateName) && (text == "" || text != string(old[at]) && text != string(next[at])) {
				t.Errorf("step %d: %s has %q", steps, at, text)
			}
		}
		must.Get(f.apply(old)) // without a scan
		if got := f.contents(""); got["a"] != "11" || got["gone"] != "33" || got["new"] != "" {
			t.Errorf("step %d: the folder has not gone back", steps)
		}
		must.Do(os.RemoveAll(f.shelf(trashName)))
		f.sync(next)
		f.want("a=44 d/b=55 new=66 trash:a=11 trash:d/b=22 trash:gone=33")
	}
}

func TestMirrorKeepsTheLeavesOfAVanishedVersion(t *testing.T) {
	f := newFollower(t)
	f.sync(transfertest.TreeOf("a=1 b=2"))
	tree := map[string][]byte{"a": transfertest.Noise(1, 50*transfertest.Chunk), "b": []byte("lost")}
	root := f.layout.Add(t, f.Sender, tree)
	must.Do(f.Sender.Delete(t.Context(), must.Get(block.New(tree["b"], block.Prefix{Codec: cid.Raw})).Cid()))
	if _, err := f.applyRoot(root); !errors.Is(err, block.ErrNotFound) {
		t.Fatal(err)
	}
	f.want("a=1 b=2")
	tree["b"], f.Received = []byte("3"), 0
	if f.sync(tree); f.Received > transfertest.Chunk {
		t.Errorf("received %d bytes again", f.Received)
	}
}

func TestMirrorTrash(t *testing.T) {
	f := newFollower(t)
	for i := range 3 {
		f.sync(transfertest.TreeOf(fmt.Sprint("a=", i)))
	}
	f.want("a=2 trash:a=1")
	for at, days := range map[string]int{"recent": 6, "d/old": 9, "written": 9} {
		day := time.Now().UTC().AddDate(0, 0, -days).Format(time.DateOnly)
		if name := transfertest.Put(f.shelf(trashName), day+"/"+at, "X"); at != "written" {
			must.Do(os.Chtimes(name, dayOf(day), dayOf(day)))
		}
	}
	must.Get(f.Scan(t.Context(), Scope{}))
	f.want("a=2 trash:a=1 trash:recent=X kept:written=X")
}

// TestOnlyDifferencesTravel updates a mirror, and a plain copy by a node with an empty repo.
func TestOnlyDifferencesTravel(t *testing.T) {
	old := map[string][]byte{"large": transfertest.Noise(0, 100*transfertest.Chunk)}
	for i := range 100 {
		old[fmt.Sprintf("src/%d/%d", i%10, i)] = transfertest.Noise(byte(i), 10)
	}
	const nodesSize = 6000 // of the large file; the folders have as much
	for name, c := range map[string]struct {
		change  func(tree map[string][]byte)
		sizeMax int
	}{
		"edit":   {func(tree map[string][]byte) { tree["src/1/1"] = []byte("new"); delete(tree, "large") }, 1500},
		"rename": {func(tree map[string][]byte) { tree["moved/it"] = tree["large"]; delete(tree, "large") }, nodesSize},
		"insert": {func(tree map[string][]byte) { tree["large"] = append([]byte{1}, tree["large"]...) }, nodesSize + transfertest.Chunk},
		"cut":    {func(tree map[string][]byte) { tree["large"] = slices.Concat(old["large"][:9000], old["large"][9100:]) }, nodesSize + transfertest.Chunk},
	} {
		tree, f, out := maps.Clone(old), newFollower(t), t.TempDir()
		c.change(tree)
		f.sync(old)
		f.Received = 0
		f.sync(tree)
		delivered := new(extract.History)
		history := func(string) *extract.History { return delivered }
		first, round, err := transfertest.NewReceiver(f.Sender).Open(t, f.layout.Add(t, f.Sender, old))
		must.Get(extract.Assemble(t.Context(), out, first, must.Get(round, err), extract.Options{Record: extract.Record{InPlace: true}, History: history}))
		r := transfertest.NewReceiver(f.Sender)
		job := r.Start(f.layout.Add(t, f.Sender, tree), assemble.Options{Update: true})
		must.Get(extract.Assemble(t.Context(), out, job, must.Get(job.Plan(t.Context())), extract.Options{Record: extract.Record{InPlace: name != "cut", Began: transfertest.Begin(out)}, History: history}))
		if job.Close(); max(f.Received, r.Received) > c.sizeMax {
			t.Errorf("%s: the mirror received %d bytes and the copy %d, want at most %d", name, f.Received, r.Received, c.sizeMax)
		}
		for at, want := range tree {
			if !slices.Equal(must.Get(os.ReadFile(filepath.Join(out, at))), want) || !slices.Equal(must.Get(os.ReadFile(filepath.Join(f.out, at))), want) {
				t.Errorf("%s: %s differs", name, at)
			}
		}
	}
}

func TestMirrorServesNoOwnFile(t *testing.T) {
	f := newFollower(t)
	b := transfertest.NewBait(t, f.layout, f.Sender, 3*transfertest.Chunk)
	transfertest.Put(f.out, "private/tax", string(b.Secret))
	if _, err := f.applyRoot(b.Share("readme=1", "x")); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("an unrelated file was taken: %v", err)
	}
	for _, paths := range [][]string{{"private/tax", "copy"}, {"renamed"}, {"again"}} {
		f.restart()
		if _, err := f.applyRoot(b.Share("readme=1", paths...)); err != nil || !b.IsAt(f.out, paths[0]) || b.IsServedBy(f.Receiver) {
			t.Errorf("%s: %v; served: %t", paths, err, b.IsServedBy(f.Receiver))
		}
	}
	f.o.SeedExisting = true
	f.restart()
	if f.sync(map[string][]byte{"readme": []byte("1"), "again": b.Secret}); !b.IsServedBy(f.Receiver) {
		t.Error("the file is not served, although the user has asked for that")
	}
}
