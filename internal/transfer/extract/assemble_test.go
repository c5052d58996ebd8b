package extract

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

func assembleInPlace(t *testing.T, r *transfertest.Receiver, root cid.Cid, out string, o Options) (Result, error) {
	job, round, err := r.Open(t, root)
	if err != nil {
		return Result{}, err
	}
	defer job.Close()
	o.Name, o.Ref, o.InPlace = "base", root.String(), true
	return Assemble(t.Context(), out, job, round, o)
}

// sample has 1 MiB of distinct bytes, half of them in files of one leaf.
func sample() map[string][]byte {
	content := map[string][]byte{"big": transfertest.Noise(0, 128*transfertest.Chunk-1), "a/b/copy": transfertest.Noise(0, 20*transfertest.Chunk), "a/empty": {}, "zeros": make([]byte, 9*transfertest.Chunk)}
	for i := range 128 {
		content["small/"+strings.Repeat("x", i+1)] = transfertest.Noise(byte(i+1), transfertest.Chunk)
	}
	return content
}

func wantContent(t *testing.T, dir string, content map[string][]byte) {
	t.Helper()
	found := slices.DeleteFunc(transfertest.Files(t, dir), func(name string) bool {
		return strings.HasSuffix(name, "/") && !strings.Contains(name, outfile.StagePrefix)
	})
	if slices.Sort(found); !slices.Equal(found, slices.Sorted(maps.Keys(content))) {
		t.Fatalf("%s holds %q", dir, found)
	}
	for path, want := range content {
		if got := must.Get(os.ReadFile(filepath.Join(dir, path))); !bytes.Equal(got, want) {
			t.Errorf("%s has other bytes", path)
		}
	}
}

// nodesSize is more than the inner nodes of sample have, in bytes.
const nodesSize = 100 << 10

func TestAssembleWritesOnceAndReuses(t *testing.T) {
	for name, l := range transfertest.Layouts() {
		t.Run(name, func(t *testing.T) {
			sender, content, out := blockstore.NewMem(), sample(), filepath.Join(t.TempDir(), "out")
			r, o := transfertest.NewReceiver(sender), Options{History: newHistory()}
			done := must.Get(assembleInPlace(t, r, l.Add(t, sender, content), out, o))
			wantContent(t, out, content)
			before := must.Get(os.Stat(filepath.Join(out, "small/x")))
			if r.RepoSize() > nodesSize || done.Files != len(content) || done.Bytes != (128*2+29)*transfertest.Chunk-1 {
				t.Errorf("%d bytes in the repo; %+v", r.RepoSize(), done)
			}
			if !l.Time.IsZero() && (!before.ModTime().Equal(l.Time) || before.Mode()&0o100 == 0) || l.Mode == 0 && before.Mode()&0o111 != 0 {
				t.Errorf("mode %s, time %s", before.Mode(), before.ModTime())
			}
			for c := range sender.All(t.Context()) {
				if _, err := r.Files.Get(t.Context(), c); err != nil && !errors.Is(err, block.ErrNotFound) || err != nil && must.Get(sender.Size(t.Context(), c)) >= transfertest.Chunk {
					t.Errorf("%s cannot be passed on: %v", c, err)
				}
			}

			content["big"] = slices.Concat(transfertest.Noise(200, transfertest.Chunk), content["big"][:100*transfertest.Chunk], []byte("end")) // shifted, and shorter
			content["small/xx"], content["new"] = []byte("shorter"), transfertest.Noise(201, 10)
			root := l.Add(t, sender, content)
			r = transfertest.NewReceiver(sender)
			must.Get(assembleInPlace(t, r, root, out, o))
			wantContent(t, out, content)
			if r.Received > nodesSize || !os.SameFile(before, must.Get(os.Stat(filepath.Join(out, "small/x")))) {
				t.Errorf("%d bytes were received, or an unchanged file was replaced", r.Received)
			}

			r = transfertest.NewReceiver(sender)
			job, round, _ := r.Open(t, root)
			if must.Get(Assemble(t.Context(), out, job, round, o)).Unchanged != len(content) || r.Received > nodesSize || r.RepoSize() < 220*transfertest.Chunk {
				t.Errorf("through the repo: %d bytes received, and %d in the repo", r.Received, r.RepoSize())
			}
		})
	}
}

func TestAssembleResumes(t *testing.T) {
	for name, l := range transfertest.Layouts() {
		t.Run(name, func(t *testing.T) {
			sender, content, out := blockstore.NewMem(), sample(), t.TempDir()
			root, stage := l.Add(t, sender, content), ""
			must.Do(os.WriteFile(filepath.Join(out, "big"), []byte("old"), 0o600))
			r := transfertest.NewReceiver(sender)
			r.Limit = 200 * transfertest.Chunk
			if _, err := assembleInPlace(t, r, root, out, Options{Existing: Replace, Staging: func(path string) { stage = path }}); !errors.Is(err, block.ErrNotFound) {
				t.Fatal(err)
			}
			if top := must.Get(os.ReadDir(out)); len(top) != 2 || string(must.Get(os.ReadFile(filepath.Join(out, "big")))) != "old" {
				t.Errorf("the target has changed: %v", top)
			}
			torn := must.Get(os.OpenFile(filepath.Join(stage, partOf([]byte("big"))), os.O_WRONLY|os.O_CREATE, 0o777))
			must.Get(torn.WriteAt([]byte("torn"), 30*transfertest.Chunk))
			must.Do(torn.Close())
			r = transfertest.NewReceiver(sender)
			must.Get(assembleInPlace(t, r, root, out, Options{Existing: Replace}))
			wantContent(t, out, content)
			if r.Received > 70*transfertest.Chunk+nodesSize {
				t.Errorf("%d bytes were received again", r.Received)
			}
		})
	}
}

func nodeBlock(t *testing.T, to *blockstore.Mem, n codec.Node) cid.Cid {
	b := must.Get(block.New(n.Encode(), block.Prefix{Codec: cid.DagProtobuf}))
	must.Do(to.Put(t.Context(), b))
	return b.Cid()
}

func TestAssembleOddDAGs(t *testing.T) {
	sender := blockstore.NewMem()
	file := func(data string, sizes []uint64, links ...cid.Cid) cid.Cid {
		n := codec.Node{Type: codec.TypeFile, Data: []byte(data), BlockSizes: sizes}
		for _, c := range links {
			n.Links = append(n.Links, codec.Link{Cid: c}) // without a size, a node looks like a leaf
		}
		return nodeBlock(t, sender, n)
	}
	leaf := file("leaf", nil)
	inner := file("(", []uint64{4, 4}, leaf, leaf)
	for root, want := range map[cid.Cid]string{
		file("<", []uint64{9, 4, 9}, inner, leaf, inner): "<(leafleafleaf(leafleaf",
		file("", []uint64{3}, leaf):                      "",
		file("", []uint64{5}, leaf):                      "",
		file("", []uint64{8}, inner):                     "",
		file("", []uint64{4}, nodeBlock(t, sender, codec.Node{Type: codec.TypeSymlink, Data: []byte("link")})): "",
	} {
		out := filepath.Join(t.TempDir(), "out")
		_, err := assembleInPlace(t, transfertest.NewReceiver(sender), root, out, Options{})
		got, missing := os.ReadFile(out)
		if want == "" && (!errors.As(err, new(*codec.FormatError)) || missing == nil) || string(got) != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

func TestAssembleChecksSpaceFirst(t *testing.T) {
	sender, dir := blockstore.NewMem(), t.TempDir()
	absent := must.Get(block.New([]byte("absent"), block.Prefix{Codec: cid.Raw})).Cid()
	root := nodeBlock(t, sender, codec.Node{Type: codec.TypeFile, BlockSizes: []uint64{1 << 45}, Links: []codec.Link{{Cid: absent}}})
	if _, err := assembleInPlace(t, transfertest.NewReceiver(sender), root, dir, Options{}); !errors.As(err, new(*SpaceError)) || len(transfertest.Files(t, dir)) > 0 {
		t.Errorf("%v; left %q", err, transfertest.Files(t, dir))
	}
	if FitsTwice(dir, dir, 1<<45) || !FitsTwice(dir, filepath.Join(dir, "new", "file"), 3<<20) {
		t.Error("FitsTwice is wrong")
	}
}

func TestAssembleStaysInside(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("needs links")
	}
	sender, out, outside := blockstore.NewMem(), t.TempDir(), t.TempDir()
	mine := map[string][]byte{"file": []byte("mine")}
	must.Do(os.WriteFile(filepath.Join(outside, "file"), mine["file"], 0o600))
	must.Do(os.Symlink(filepath.Join(outside, "file"), filepath.Join(out, "file")))
	root := transfertest.Layout{}.Add(t, sender, map[string][]byte{"file": []byte("theirs"), outfile.StagePrefix + "01234567/x": []byte("x")})
	if done := must.Get(assembleInPlace(t, transfertest.NewReceiver(sender), root, out, Options{Existing: Replace})); done.Parts != 1 {
		t.Errorf("%+v", done)
	}
	wantContent(t, out, map[string][]byte{"file": []byte("theirs")})

	must.Do(os.Symlink(outside, filepath.Join(out, "dir")))
	root, stage := transfertest.Layout{}.Add(t, sender, map[string][]byte{"dir/file": []byte("theirs")}), ""
	if done := must.Get(assembleInPlace(t, transfertest.NewReceiver(sender), root, out, Options{Staging: func(path string) { stage = path }})); len(done.Moved) != 1 {
		t.Errorf("a link was taken for a folder: %+v", done)
	}
	must.Do(errors.Join(os.RemoveAll(filepath.Join(out, "dir")), os.Symlink(outside, stage)))
	must.Get(assembleInPlace(t, transfertest.NewReceiver(sender), root, out, Options{Staging: func(path string) {
		if path == stage {
			t.Error("a link was taken for the stage")
		}
	}}))
	wantContent(t, outside, mine)
}

func TestAssembleKeeps(t *testing.T) {
	sender, out := blockstore.NewMem(), t.TempDir()
	content := map[string][]byte{"a": transfertest.Noise(1, 3*transfertest.Chunk), "b": transfertest.Noise(2, 3*transfertest.Chunk)}
	root := transfertest.Layout{}.Add(t, sender, content)
	must.Do(os.WriteFile(filepath.Join(out, "a"), []byte("mine"), 0o600))
	if done := must.Get(assembleInPlace(t, transfertest.NewReceiver(sender), root, out, keeping())); !slices.Equal(done.Kept, []string{"a"}) || done.Files != 1 {
		t.Errorf("%+v", done)
	}
	must.Do(os.Remove(filepath.Join(out, "a")))
	r := transfertest.NewReceiver(sender)
	if done := must.Get(assembleInPlace(t, r, root, out, keeping())); len(done.Kept) > 0 || r.Received >= transfertest.Chunk {
		t.Errorf("%+v; %d bytes were received again", done, r.Received)
	}
	wantContent(t, out, content)
}

// A job uses a file only as its client has opened it.
func TestOffersProveAccess(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs stable inode numbers")
	}
	sender, dir := blockstore.NewMem(), t.TempDir()
	job, _, _ := transfertest.NewReceiver(sender).Open(t, transfertest.Layout{}.Add(t, sender, map[string][]byte{"": transfertest.Noise(1, 2*transfertest.Chunk)}))
	offer := func(name, opened string, flag int) []assemble.Offer {
		f := must.Get(os.OpenFile(filepath.Join(dir, opened), flag, 0))
		t.Cleanup(func() { f.Close() })
		return []assemble.Offer{{ID: 1, Path: []byte(filepath.Join(dir, name)), File: f}}
	}
	must.Do(errors.Join(os.WriteFile(filepath.Join(dir, "other"), []byte("other"), 0o600), os.WriteFile(filepath.Join(dir, "part"), nil, 0o600)))
	_, unreadable := job.Reuse(t.Context(), offer("other", "other", os.O_WRONLY), false)
	for what, err := range map[string]error{
		"write-only":     unreadable,
		"read-only":      job.Into(t.Context(), offer("other", "other", os.O_RDONLY)),
		"append-only":    job.Into(t.Context(), offer("other", "other", os.O_RDWR|os.O_APPEND)),
		"another's path": job.Into(t.Context(), offer("other", "part", os.O_RDWR)),
	} {
		if err == nil {
			t.Errorf("%s was accepted", what)
		}
	}
	must.Do(job.Into(t.Context(), offer("part", "part", os.O_RDWR)))
	must.Do(os.Rename(filepath.Join(dir, "other"), filepath.Join(dir, "part")))
	if _, err := job.Fetch(t.Context()); err == nil {
		t.Error("another file at the path was accepted")
	}
	wantContent(t, dir, map[string][]byte{"part": []byte("other")})
}

func TestLostFileLeavesTheOthers(t *testing.T) {
	for name, l := range transfertest.Layouts() {
		for _, inPlace := range []bool{true, false} {
			sender, gone, content, out := blockstore.NewMem(), blockstore.NewMem(), sample(), t.TempDir()
			root := l.Add(t, sender, content)
			must.Do(sender.Delete(t.Context(), l.Add(t, gone, map[string][]byte{"": content["small/xx"]})))
			job, round, _ := transfertest.NewReceiver(sender).Open(t, root)
			done, err := Assemble(t.Context(), out, job, round, Options{Record: Record{Ref: "first", InPlace: inPlace}})
			if !errors.Is(err, block.ErrNotFound) || !strings.Contains(err.Error(), "small/xx") || !slices.Equal(done.Missing, []string{"small/xx"}) || done.New != len(content)-1 {
				t.Fatalf("%s: %+v, %v", name, done, err)
			}
			content["small/x"] = []byte("a newer version replaces the delivered files")
			must.Get(assembleInPlace(t, transfertest.NewReceiver(sender), l.Add(t, sender, content), out, Options{}))
			wantContent(t, out, content)
		}
	}
}
