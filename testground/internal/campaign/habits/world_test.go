//go:build campaign && linux

package habits

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

const (
	// user owns the repos, and runs the commands unless a step says otherwise.
	user = 65534
	// diskSize fits two repos, their copies and a large document.
	diskSize = "600m"
)

// A release is a version of the program.
type release struct {
	name   string
	binary string
}

const thisCode = "this code"

// createPublic returns the arguments that create a public document, which is the default of release 0.6.0.
func (r release) createPublic(name string) []string {
	if r.name != thisCode {
		return []string{"doc", "create", name}
	}
	return []string{"doc", "create", "--public", name}
}

// installReleases copies the binaries to where the user may run them. This code comes last.
func installReleases(t *testing.T) (all []release) {
	dir := openTempDir(t)
	for _, r := range []release{{"0.6.0", *releaseFlag}, {thisCode, *binaryFlag}} {
		if r.binary == "" {
			continue
		}
		program, err := os.ReadFile(r.binary)
		must.Succeed(t, err)
		r.binary = filepath.Join(dir, fmt.Sprint(len(all)))
		must.Succeed(t, os.WriteFile(r.binary, program, 0o755))
		all = append(all, r)
	}
	return all
}

// openTempDir returns a folder that the user can reach, and whose path is short enough for a socket.
func openTempDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "habits")
	must.Succeed(t, err)
	must.Succeed(t, os.Chmod(dir, 0o755))
	t.Cleanup(func() { must.Succeed(t, os.RemoveAll(dir)) })
	return dir
}

// A world is a machine with one small disk, and the repos on it.
type world struct {
	*testing.T
	rnd      *rand.Rand
	releases []release
	tally    *tally

	disk   string // the mount point of the disk
	aside  string // of another, for TMPDIR and for the copies that the checks open
	repos  []*repo
	serial int      // numbers contents and folders
	story  []string // the steps so far
}

func newWorld(t *testing.T, seed uint64, releases []release, counts *tally) *world {
	w := &world{T: t, rnd: rand.New(rand.NewPCG(seed, 0)), releases: releases, tally: counts}
	w.disk = w.mountDisk()
	w.aside = w.mountDisk()
	return w
}

func (w *world) mountDisk() string {
	dir := openTempDir(w.T)
	must.Succeed(w.T, unix.Mount("none", dir, "tmpfs", 0, fmt.Sprintf("size=%s,mode=755,uid=%d,gid=%d", diskSize, user, user)))
	w.Cleanup(func() { must.Succeed(w.T, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

func (w *world) close() {
	for _, r := range w.repos {
		if r.daemon != nil {
			r.endDaemon(syscall.SIGKILL)
		}
	}
	if w.Failed() {
		w.Logf("the sequence:\n%s", strings.Join(w.story, "\n"))
		w.Logf("replay, as the first of 30: go run ./testground campaign -short -seed %s habits", filepath.Base(w.Name()))
	}
}

func (w *world) tell(format string, args ...any) {
	line := strings.ReplaceAll(fmt.Sprintf(format, args...), w.disk+"/", "")
	w.story = append(w.story, line)
}

func (w *world) current() release { return w.releases[len(w.releases)-1] }

func (w *world) next() int {
	w.serial++
	return w.serial
}

// newPath returns an unused path on a disk.
func (w *world) newPath(disk, kind string) string {
	return filepath.Join(disk, fmt.Sprint(kind, w.next()))
}

func pick[T any](w *world, choices ...T) T { return choices[w.rnd.IntN(len(choices))] }

// An actor is a release in the hands of a user.
type actor struct {
	release
	uid uint32
}

func (r release) byUser() actor { return actor{r, user} }

// machine returns the place in which an actor works on the repo in dir, with none of root's variables.
func (w *world) machine(a actor, dir string) process.Machine {
	id := fmt.Sprint(a.uid)
	return process.Machine{T: w.T, Dir: w.aside, Program: []string{
		"setpriv", "--reuid", id, "--regid", id, "--clear-groups",
		"env", "-i", "HOME=" + w.aside, "TMPDIR=" + w.aside, "GOMAXPROCS=1",
		"P2PNODE_NETWORK=habits", "P2PNODE_MDNS=false", "P2PNODE_GATEWAY=off", "P2PNODE_LISTEN=/ip4/127.0.0.1/tcp/0",
		a.binary, "--repo", dir,
	}}
}

// run runs a command on the repo in dir, and returns its output.
func (w *world) run(a actor, dir, input string, args ...string) (string, error) {
	out, err := w.machine(a, dir).TryWithInput(input, args...)
	if exit, ok := errors.AsType[*process.ExitError](err); ok {
		exit.Command = a.name + ": " + strings.Join(args, " ")
	}
	return out, err
}

// shell runs a script as root, with the arguments $1 and on.
func (w *world) shell(script string, args ...string) error {
	c := exec.Command("bash", append([]string{"-euo", "pipefail", "-c", script, "bash"}, args...)...)
	c.Dir = w.aside
	out, err := c.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", script, err, out)
	}
	return nil
}

// endDaemon waits for the end of the repo's daemon. The checks judge what it has left.
func (r *repo) endDaemon(signal syscall.Signal) {
	r.daemon.Signal(signal)
	<-r.daemon.Done()
	r.daemon = nil
}

// fillDisk takes all but free bytes of the disk, until the result is called.
func (w *world) fillDisk(free int64) (empty func()) {
	// Shrinking the disk is quicker than writing a file of that size, and the same to a program.
	var st unix.Statfs_t
	must.Succeed(w.T, unix.Statfs(w.disk, &st))
	used := int64(st.Blocks-st.Bfree) * int64(st.Bsize)
	resize := func(size any) error { return unix.Mount("", w.disk, "", unix.MS_REMOUNT, fmt.Sprint("size=", size)) }
	for size := used + free; resize(size) != nil; size += int64(st.Bsize) { // a daemon may have written meanwhile
		if size > used+free+1<<20 {
			w.Fatal("the disk cannot be shrunk")
		}
	}
	return func() { must.Succeed(w.T, resize(diskSize)) }
}
