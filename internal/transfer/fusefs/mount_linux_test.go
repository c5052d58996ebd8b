package fusefs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// fake is a source whose name /ipns/live has the versions that a test sends.
type fake struct {
	store    blockstore.Store
	first    cid.Cid
	versions chan cid.Cid
	holds    chan string   // "+CID" and "-CID"
	stuck    chan struct{} // gets a token from each read of a file named stuck, which never ends
	read     atomic.Int64  // bytes that were asked for
}

func newFake() *fake {
	return &fake{store: blockstore.NewMem(), versions: make(chan cid.Cid), holds: make(chan string, 100), stuck: make(chan struct{}, 100)}
}

// add stores a tree. A text that begins with "->" is the target of a link.
func (f *fake) add(t *testing.T, files map[string]string) cid.Cid {
	tree := build.NewTree(f.store, build.Options{})
	for _, path := range slices.Sorted(maps.Keys(files)) {
		if target, ok := strings.CutPrefix(files[path], "->"); ok {
			must.Get(tree.Symlink(t.Context(), path, target, time.Time{}))
		} else {
			must.Get(tree.File(t.Context(), path, strings.NewReader(files[path]), 0, time.Time{}))
		}
	}
	return must.Get(tree.Finish(t.Context(), nil)).Cid
}

// Stat lies about the files named shorter and longer, as the link to a raw block may.
func (f *fake) Stat(ctx context.Context, p unixfs.Path) (unixfs.Link, error) {
	l, err := unixfs.Resolve(ctx, f.store, p)
	if errors.As(err, new(*unixfs.NoLinkError)) || errors.As(err, new(*unixfs.NotDirError)) {
		err = NoEntry(err)
	}
	l.Size = uint64(int(l.Size) + map[string]int{"shorter": 1, "longer": -1}[l.Name])
	return l, err
}

func (f *fake) List(ctx context.Context, p unixfs.Path) iter.Seq2[unixfs.Link, error] {
	return unixfs.List(ctx, f.store, must.Get(unixfs.Follow(ctx, f.store, p)))
}

func (f *fake) content(ctx context.Context, p unixfs.Path) ([]byte, error) {
	w := unixfs.NewWalker(ctx, f.store, must.Get(unixfs.Follow(ctx, f.store, p)), unixfs.WalkOptions{})
	defer w.Close()
	_, _ = w.Next() // Read reports it
	return io.ReadAll(w)
}

func (f *fake) ReadLink(ctx context.Context, p unixfs.Path) (string, error) {
	target, err := f.content(ctx, p)
	return string(target), err
}

func (f *fake) Read(ctx context.Context, p unixfs.Path, offset, length int64) (io.ReadCloser, error) {
	if slices.Contains(p.Segments, "stuck") {
		f.stuck <- struct{}{}
		<-ctx.Done()
		return nil, ctx.Err()
	}
	f.read.Add(length)
	file, err := unixfs.Open(ctx, f.store, must.Get(unixfs.Follow(ctx, f.store, p)))
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(file, offset, length), file}, err
}

func (f *fake) OpenTicket(context.Context, string) (cid.Cid, error) { return f.first, nil }
func (f *fake) Newest(context.Context, string) (cid.Cid, error)     { return f.first, nil }

func (f *fake) Follow(ctx context.Context, _ string) iter.Seq2[cid.Cid, error] {
	return func(yield func(cid.Cid, error) bool) {
		for {
			select {
			case root := <-f.versions:
				if !yield(root, nil) {
					return
				}
			case <-ctx.Done():
				yield(cid.Undef, ctx.Err())
				return
			}
		}
	}
}

func (f *fake) Hold(ctx context.Context, root cid.Cid) {
	f.holds <- "+" + root.String()
	<-ctx.Done()
	f.holds <- "-" + root.String()
}

// mountFor mounts until the test ends. shown gets each later version.
func mountFor(t *testing.T, f *fake, ref string, timeout time.Duration) (dir string, shown <-chan cid.Cid) {
	dir = t.TempDir()
	versions, ended := make(chan cid.Cid), make(chan error, 1)
	go func() {
		ended <- Mount(t.Context(), f, ref, dir, Options{Timeout: timeout, OnVersion: func(root cid.Cid) { versions <- root }})
	}()
	select {
	case <-versions:
	case err := <-ended:
		if errors.Is(err, ErrNoFUSE) {
			t.Skip(err)
		}
		t.Fatal(err)
	}

	t.Cleanup(func() {
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("the mount has ended with %v", err)
		}
		if left, err := os.ReadDir(dir); len(left) > 0 || err != nil {
			t.Errorf("after the end, the folder has %v, %v", left, err)
		}
	})
	return dir, versions
}

func noise(size int) string {
	data := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(data)
	return string(data)
}

func wantText(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want || err != nil {
		t.Errorf("%s: got %.20q, %v; want %.20q", path, got, err, want)
	}
}

func TestReadersGetTheOriginalBytes(t *testing.T) {
	f := newFake()
	large := noise(9<<20 + 1)
	files := map[string]string{"empty": "", "a/b/text": "text", "chunk": large[:chunkSize], "caf\xe9": "bytes", "large": large}
	dir, _ := mountFor(t, f, f.add(t, files).String(), 0)

	file := must.Get(os.Open(filepath.Join(dir, "large")))
	defer file.Close()
	must.Get(file.ReadAt(make([]byte, 100), 5<<20))
	if read := f.read.Load(); read > 2*chunkSize {
		t.Errorf("a small read has asked for %d bytes", read)
	}

	var readers sync.WaitGroup
	for seed := range uint64(4) {
		readers.Go(func() {
			random := rand.New(rand.NewPCG(seed, 0))
			for range 20 {
				offset, got := random.IntN(len(large)), make([]byte, random.IntN(chunkSize*2))
				n, _ := file.ReadAt(got, int64(offset))
				if string(got[:n]) != large[offset:min(len(large), offset+len(got))] {
					t.Errorf("seed %d: wrong bytes at %d", seed, offset)
				}
			}
		})
	}
	readers.Wait()

	for path, want := range files {
		wantText(t, filepath.Join(dir, path), want)
	}
	if entries := must.Get(os.ReadDir(dir)); len(entries) != len(files) || !entries[0].IsDir() {
		t.Errorf("listed %v", entries)
	}
	if _, err := os.Stat(filepath.Join(dir, "a", "none")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing name: %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, "empty"), nil, 0o666); !errors.Is(err, syscall.EROFS) {
		t.Errorf("a write: %v", err)
	}
	if err := Prepare(dir); !errors.Is(err, ErrNotEmpty) {
		t.Errorf("a second mount: %v", err)
	}
}

func TestAFileIsShownInAFolder(t *testing.T) {
	f := newFake()
	dir, _ := mountFor(t, f, f.add(t, map[string]string{"a/b": "text"}).String()+"/a/b", 0)
	wantText(t, filepath.Join(dir, "b"), "text")
}

func TestAnOpenFileKeepsItsVersion(t *testing.T) {
	f := newFake()
	f.first = f.add(t, map[string]string{"d/file": "old", "d/same": "same", "gone": "", "turns": "file"})
	next := f.add(t, map[string]string{"d/file": "newer", "d/same": "same", "new": "new", "turns/a": "a"})
	dir, shown := mountFor(t, f, "/ipns/live", 0)
	at := func(path string) string { return filepath.Join(dir, path) }

	inside := must.Get(os.OpenRoot(at("d")))
	defer inside.Close()
	open, same := must.Get(os.Open(at("d/file"))), must.Get(os.Stat(at("d/same")))
	must.Get(os.ReadDir(dir))
	_, _ = os.Stat(at("new"))
	<-f.holds

	f.versions <- next
	<-shown
	for path, want := range map[string]string{"d/file": "newer", "new": "new", "turns/a": "a"} {
		wantText(t, at(path), want)
	}
	if got, err := inside.ReadFile("file"); string(got) != "newer" {
		t.Errorf("an open folder has %q, %v", got, err)
	}
	if _, err := os.Stat(at("gone")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a removed file: %v", err)
	}
	if now := must.Get(os.Stat(at("d/same"))); !os.SameFile(now, same) || !now.ModTime().Equal(same.ModTime()) {
		t.Error("an unchanged file looks changed")
	}
	if !must.Get(os.Stat(at("d/file"))).ModTime().After(must.Get(open.Stat()).ModTime()) {
		t.Error("a changed file has its old time")
	}

	if got := must.Get(io.ReadAll(open)); string(got) != "old" {
		t.Errorf("the open file has %q", got)
	}
	if event := <-f.holds; event != "+"+next.String() || len(f.holds) > 0 {
		t.Errorf("holds while the file is open: %s, and %d more", event, len(f.holds))
	}
	open.Close()
	if event := <-f.holds; event != "-"+f.first.String() {
		t.Errorf("after its close: %s", event)
	}
}

func TestNoLinkLeadsOut(t *testing.T) {
	f := newFake()
	dir, _ := mountFor(t, f, f.add(t, map[string]string{
		"d/file": "text", "d/top": "->..", "plain": "->d/file", "detour": "->d/../d/file", "chain": "->d/top/plain",
		"absolute": "->/etc", "up": "->../x", "through": "->d/top/../x",
	}).String(), 0)

	for _, name := range []string{"plain", "detour", "chain"} {
		wantText(t, filepath.Join(dir, name), "text")
	}
	for _, name := range []string{"absolute", "up", "through"} {
		if _, err := os.Stat(filepath.Join(dir, name)); !errors.Is(err, syscall.EACCES) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestReadsThatCannotBeServedFail(t *testing.T) {
	f := newFake()
	dir, _ := mountFor(t, f, f.add(t, map[string]string{"stuck": "1", "shorter": "22", "longer": "333"}).String(), time.Second)
	for _, name := range []string{"stuck", "shorter", "longer"} {
		if got, err := os.ReadFile(filepath.Join(dir, name)); !errors.Is(err, syscall.EIO) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}

// The kernel does not interrupt a read for a signal that the program handles.
func TestAReaderThatHandlesItsSignalIsInterrupted(t *testing.T) {
	f := newFake()
	dir, _ := mountFor(t, f, f.add(t, map[string]string{"stuck": "text"}).String(), time.Hour)

	reader := exec.Command("sh", "-c", `trap 'echo handled; exit' TERM; read line <"$0"`, filepath.Join(dir, "stuck"))
	var said bytes.Buffer
	reader.Stdout = &said
	must.Succeed(t, reader.Start())
	<-f.stuck
	must.Succeed(t, reader.Process.Signal(syscall.SIGTERM))
	if err := reader.Wait(); said.String() != "handled\n" {
		t.Errorf("the reader has said %q, and ended with %v", &said, err)
	}
}

func TestReadAheadFollowsTheStreakWithinTheLimit(t *testing.T) {
	const count = 1000
	for _, readers := range []int{1, 50} {
		s := newChunks()
		fetched, calls := 0, 0
		for index := range int64(200) {
			for reader := range readers {
				c, runs := s.take(chunkKey{cid.NewCidV1(cid.Raw, []byte(fmt.Sprint(reader))), index}, count)
				for _, c := range slices.Concat(runs...) {
					c.data = s.buffer()
					s.finish(c, nil)
					fetched++
				}
				s.give(c)
				calls += len(runs)
			}
			if len(s.byKey) > s.max || (readers == 1 && fetched > 2*int(index)+1) {
				t.Fatalf("%d readers, chunk %d: %d are kept, and %d fetched", readers, index, len(s.byKey), fetched)
			}
		}
		if readers == 1 && (fetched < 200+aheadMax/2-1 || calls > 20) {
			t.Errorf("%d chunks were fetched, in %d calls", fetched, calls)
		}
	}
}
