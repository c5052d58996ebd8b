package watch

import (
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
)

// tree is a watched temporary folder.
type tree struct {
	*Tree
	t   *testing.T
	dir string
}

func newTree(t *testing.T, script string) *tree {
	dir, _ := filepath.EvalSymlinks(t.TempDir())
	w := &tree{New(), t, dir}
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
	if left := w.session.events.WatchList(); len(left) != 2 || w.Polling() != "" {
		t.Errorf("it watches %q, and polls because %q", left, w.Polling())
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
	w.session.mu.Lock() // the reader falls behind
	for i := range queued + 5000 {
		_ = os.Chmod(filepath.Join(w.dir, strconv.Itoa(i%2)), 0o600)
	}
	w.session.mu.Unlock()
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
