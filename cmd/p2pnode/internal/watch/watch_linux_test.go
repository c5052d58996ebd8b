package watch

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

// tree is a watched temporary folder.
type tree struct {
	*Tree
	t   *testing.T
	dir string
}

func newTree(t *testing.T, script string) *tree {
	dir, _ := filepath.EvalSymlinks(t.TempDir())
	w := &tree{New(nil), t, dir}
	t.Cleanup(w.Close)
	w.sh(script)
	w.scan()
	return w
}

func (w *tree) sh(script string) {
	w.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = w.dir
	if out, err := cmd.CombinedOutput(); err != nil {
		w.t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// scan returns the folders that it has read.
func (w *tree) scan() (read []string) {
	w.Begin(w.dir)
	_ = fs.WalkDir(os.DirFS(w.dir), ".", func(at string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return nil
		}
		if !w.Enter(filepath.Join(w.dir, at)) {
			return fs.SkipDir
		}
		read = append(read, at)
		return nil
	})
	return read
}

func (w *tree) awaitEvent() {
	w.t.Helper()
	select {
	case <-w.Changed():
	case <-time.After(periodMin / 2):
		w.t.Fatal("no event")
	}
}

// want runs a script, and scans until the event of a last change in the folder "end" has arrived.
func (w *tree) want(script, folders string) {
	w.t.Helper()
	w.sh(script + "; chmod 600 end/mark")
	var read []string
	for !slices.Contains(read, "end") {
		w.awaitEvent()
		read = append(read, w.scan()...)
	}
	read = append(read, w.scan()...)
	slices.Sort(read)
	if got := strings.Join(slices.Compact(read), " "); got != folders {
		w.t.Errorf("after %s the scans read %q, want %q", script, got, folders)
	}
}

func TestOnlyChangedFoldersAreRead(t *testing.T) {
	w := newTree(t, "mkdir -p a/b c/b end; touch end/mark")
	w.want("touch a/b/file", ". a a/b end")
	w.want("mv a x; mv c a; mv x c", ". a a/b c c/b end")
	w.want("touch c/b/file", ". c c/b end")
	w.want("rm -r a; mkdir -p a/b", ". a a/b end")
	w.want("touch a/b/file", ". a a/b end")
	w.want("mv a gone; rm -r gone c", ". end")
	if left := w.watches(); left != 2 || w.Polling() != "" {
		t.Errorf("it has %d watches, and polls because %q", left, w.Polling())
	}
}

// watches returns the kernel's count for the tree's queue.
func (w *tree) watches() int {
	text, _ := os.ReadFile(fmt.Sprint("/proc/self/fdinfo/", w.queue.kernel.fd))
	return strings.Count(string(text), "inotify wd:")
}

func TestDisregardedEntriesLeaveAFolderCalm(t *testing.T) {
	w := newTree(t, "mkdir a end; touch end/mark")
	w.Disregard(filepath.Join(w.dir, "a"), func(name string, isDir bool) bool { return name == "log" && !isDir })
	w.want("echo 1 >a/log; echo 2 >>a/log; rm a/log", ". end")
	w.want("mkdir a/log", ". a a/log end")
}

func TestAWriteThroughAHardLinkIsNoticed(t *testing.T) {
	outside := filepath.Join(t.TempDir(), "link")
	w := newTree(t, "mkdir a b end; touch end/mark a/file; ln a/file b/file; ln a/file "+outside)
	w.WatchFile(filepath.Join(w.dir, "a/file"))
	w.WatchFile(filepath.Join(w.dir, "b/file"))
	w.want("echo 1 >>"+outside, ". a b end")
}

func TestAFolderThatIsBoundTwiceChangesInBothPlaces(t *testing.T) {
	w := newTree(t, "mkdir -p a/sub b end; touch end/mark")
	if err := syscall.Mount(filepath.Join(w.dir, "a"), filepath.Join(w.dir, "b"), "", syscall.MS_BIND, ""); err != nil {
		t.Skip("cannot mount:", err)
	}
	defer syscall.Unmount(filepath.Join(w.dir, "b"), syscall.MNT_DETACH)
	w.scan()
	w.want("touch a/sub/file", ". a a/sub b b/sub end")
}

func TestTreesShareAQueueAndItsWatches(t *testing.T) {
	w := newTree(t, "mkdir a end; touch end/mark")
	other := &tree{New(w.queue), t, w.dir}
	other.scan()
	other.want("touch a/1", ". a end")
	if got := w.watches(); got != 3 {
		t.Errorf("two trees of three folders have %d watches", got)
	}

	other.Close()
	w.scan()
	w.want("touch a/2", ". a end")
}

// The removal of each watch is an event, and the other trees must not lose theirs to it.
func TestTheEndOfALargeTreeRemovesAllItsWatches(t *testing.T) {
	w := newTree(t, "true")
	large := &tree{New(w.queue), t, t.TempDir()}
	large.sh(fmt.Sprintf("seq %d | xargs mkdir", 2*removalsMax+1))
	large.scan()
	large.Close()
	for end := time.Now().Add(periodMin / 2); w.watches() > 1; time.Sleep(readPause) { // the kernel tells of no removal
		if time.Now().After(end) {
			t.Fatalf("%d watches are left", w.watches())
		}
	}
}

// The test runs itself in another process, whose limit it may lower.
func TestTooManyOpenFilesAreNotBlamedOnInotify(t *testing.T) {
	const limited = "P2PNODE_TEST_FEW_FILES"
	if os.Getenv(limited) == "" {
		t.Setenv(limited, "1")
		if out, err := exec.Command(os.Args[0], "-test.run", t.Name()).CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
		return
	}
	w := New(nil)
	var limit syscall.Rlimit
	must.Succeed(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	must.Succeed(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}))
	defer syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) // go test -cover writes files at the end

	w.Begin("/")
	if !strings.Contains(w.Polling(), "ulimit -n") {
		t.Errorf("it polls because %q", w.Polling())
	}
}

func TestTheSafetyScanReadsAll(t *testing.T) {
	w := newTree(t, "mkdir a")
	w.SetFiles(1e6)
	for _, want := range []int{0, 2} {
		w.began = w.began.Add(-periodMax / 2)
		if read := w.scan(); len(read) != want {
			t.Errorf("the scan read %q, want %d folders", read, want)
		}
	}
}

func TestAnOverflowFallsBackToPolling(t *testing.T) {
	text, _ := os.ReadFile("/proc/sys/fs/inotify/max_queued_events")
	queued, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil || queued > 1<<17 {
		t.Skipf("the queue holds %q events", text)
	}
	w := newTree(t, "mkdir a; touch 0 1")
	w.queue.mu.Lock() // the reader falls behind
	for i := range queued + 5000 {
		_ = os.Chmod(filepath.Join(w.dir, strconv.Itoa(i%2)), 0o600)
	}
	w.queue.mu.Unlock()
	for !strings.Contains(w.Polling(), "overflowed") {
		w.awaitEvent()
	}
	if read := append(w.scan(), w.scan()...); len(read) != 4 {
		t.Errorf("two scans read %q", read)
	}
	w.session.failure.Load().at = time.Now().Add(-periodMin)
	if read := append(w.scan(), w.scan()...); len(read) != 2 || w.Polling() != "" {
		t.Errorf("later, two scans read %q, and it polls because %q", read, w.Polling())
	}
}

// The test runs itself in a user namespace, which has a limit of its own.
func TestTooFewWatchesFallBackToPolling(t *testing.T) {
	const limited = "P2PNODE_TEST_FEW_WATCHES"
	if os.Getenv(limited) == "" {
		const limit = "echo 2 > /proc/sys/user/max_inotify_watches"
		if err := exec.Command("unshare", "-Ur", "sh", "-ec", limit).Run(); err != nil {
			t.Skip("no user namespace:", err)
		}
		t.Setenv(limited, "1")
		if out, err := exec.Command("unshare", "-Ur", "sh", "-ec", limit+`; "$0" -test.run `+t.Name(), os.Args[0]).CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
		return
	}
	w := newTree(t, "mkdir a b")
	if read := w.scan(); len(read) != 3 || !strings.Contains(w.Polling(), "max_user_watches") {
		t.Errorf("the scan read %q, and it polls because %q", read, w.Polling())
	}
}

func TestADiskThatComesOrGoesIsNoticed(t *testing.T) {
	w := newTree(t, "mkdir -p a/disk")
	disk := filepath.Join(w.dir, "a/disk")
	defer syscall.Unmount(disk, syscall.MNT_DETACH)
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=1m"); err != nil {
		t.Skip("cannot mount:", err)
	}
	mounted := w.scan()
	_ = syscall.Unmount(disk, syscall.MNT_DETACH)
	if unmounted := w.scan(); len(mounted) != 3 || len(unmounted) != 3 {
		t.Errorf("the scans read %q and %q", mounted, unmounted)
	}
}
