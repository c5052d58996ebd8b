//go:build linux

package habits

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

const (
	// user owns the repos, and runs the commands unless a step says otherwise.
	user = 65534
	// diskSize fits two repos, their copies and a large document.
	diskSize = "600m"
	// commandTime is the time after which a command counts as hung.
	commandTime = 5 * time.Minute
)

// A release is a version of the program.
type release struct {
	name   string
	binary string
	format int // of the repos that it writes, and the latest that it reads
}

const thisCode = "this code"

func (r release) isEarlier() bool { return r.name != thisCode }

// installReleases copies the binaries to where the user may run them. This code comes last.
func installReleases(t *testing.T) (all []release) {
	dir := openTempDir(t)
	for _, r := range []release{{"0.3.0", *format2Flag, 2}, {"0.4.0", *format3Flag, 3}, {thisCode, *binaryFlag, 3}} {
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
	known  []history // all that were acknowledged at some time
	serial int       // numbers contents and folders
	story  []string  // the steps so far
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
			r.daemon.end(syscall.SIGKILL)
		}
	}
	if w.Failed() {
		w.Logf("the sequence:\n%s", strings.Join(w.story, "\n"))
		w.Logf("replay: make habits FIRST=%s RUNS=1", filepath.Base(w.Name()))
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

func (w *world) command(ctx context.Context, a actor, dir string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, a.binary, append([]string{"--repo", dir}, args...)...)
	c.Dir = w.aside
	c.Env = []string{
		"HOME=" + w.aside, "TMPDIR=" + w.aside, "GOMAXPROCS=1",
		"P2PNODE_NETWORK=habits", "P2PNODE_MDNS=false", "P2PNODE_GATEWAY=off", "P2PNODE_LISTEN=/ip4/127.0.0.1/tcp/0",
	}
	c.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: a.uid, Gid: a.uid}}
	return c
}

// run runs a command on the repo in dir, and returns its output.
func (w *world) run(a actor, dir, input string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(w.Context(), commandTime)
	defer cancel()
	var stderr bytes.Buffer
	c := w.command(ctx, a, dir, args...)
	c.Stdin, c.Stderr = strings.NewReader(input), &stderr

	out, err := c.Output()
	if err != nil {
		err = fmt.Errorf("%s: %s: %w: %.600s", a.name, strings.Join(args, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out)), err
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

type daemon struct {
	release
	process *exec.Cmd
}

// startDaemon returns once the daemon serves.
func (w *world) startDaemon(r release, dir string) (*daemon, error) {
	d := &daemon{r, w.command(context.Background(), r.byUser(), dir, "daemon")}
	stderr, err := d.process.StderrPipe()
	must.Succeed(w.T, err)
	must.Succeed(w.T, d.process.Start())
	watchdog := time.AfterFunc(commandTime, func() { _ = d.process.Process.Kill() })
	defer watchdog.Stop()

	var said []string
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		if lines.Text() == "ready" {
			go io.Copy(io.Discard, stderr)
			return d, nil
		}
		said = append(said, lines.Text())
	}
	return nil, fmt.Errorf("%s: daemon: %w: %.600s", r.name, d.process.Wait(), strings.Join(said, "\n"))
}

func (d *daemon) end(signal syscall.Signal) {
	_ = d.process.Process.Signal(signal) // it may have ended
	_ = d.process.Wait()                 // the checks judge what it has left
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
