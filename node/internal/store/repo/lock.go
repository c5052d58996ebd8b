package repo

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/gofrs/flock"
)

// LockedError means that another process owns the repo.
type LockedError struct {
	Repo   string
	PID    int    // 0 when the owner left none, or is not of this machine
	Folder string // the one folder that the process has locked, through another repo; "" for the repo itself
}

func (e *LockedError) Error() string {
	if e.Folder != "" {
		return fmt.Sprintf("repo locked by another process (%s): its folder %s is in use, perhaps through a second repo that links or mounts it", e.Repo, e.Folder)
	}
	if e.PID == 0 {
		return fmt.Sprintf("repo locked by another process (%s)", e.Repo)
	}
	return fmt.Sprintf("repo locked by pid %d (%s)", e.PID, e.Repo)
}

// The owner writes its pid a moment after it takes the lock. A process that arrives in between retries this
// often, and then reports the lock without a pid.
const (
	ownerTries = 20
	ownerPause = 10 * time.Millisecond
)

// takeLock takes the lock, or fails with a LockedError that names the owner.
func (r *Repo) takeLock(flag int) error {
	path := filepath.Join(r.dir, "lock")
	r.lock = flock.New(path, flock.SetPermissions(0o600), flock.SetFlag(flag))
	for try := 1; ; try++ {
		ok, err := r.lock.TryLock()
		if err != nil {
			return fmt.Errorf("lock repo %s: %w", r.dir, err)
		}
		if ok {
			break
		}
		if pid := readOwner(path); pid != 0 || try == ownerTries {
			return &LockedError{Repo: r.dir, PID: pid}
		}
		time.Sleep(ownerPause)
	}
	// The pid only serves the message above, so a full or read-only disk must not keep the repo from opening.
	_ = os.WriteFile(path, fmt.Appendf(nil, "%d\n", os.Getpid()), 0o600)
	return nil
}

// readOwner returns the pid in a lock file, or 0 if there is none yet. It ignores the pid of a dead
// process, which a killed owner has left behind.
func readOwner(path string) int {
	text, err := os.ReadFile(path)
	line, whole := strings.CutSuffix(string(text), "\n")
	if err != nil || !whole {
		return 0
	}
	pid, err := strconv.Atoi(line)
	if err != nil || pid <= 0 {
		return 0
	}
	p, err := os.FindProcess(pid)
	if err != nil {
		return 0 // on Windows; elsewhere every process is found
	}
	defer p.Release()
	if errors.Is(p.Signal(syscall.Signal(0)), os.ErrProcessDone) {
		return 0
	}
	return pid
}

// OwnedBy reports whether a process that knows itself as pid owns the repo in dir. A copy of a
// repo has the pid of the original's owner in it, but no lock.
func OwnedBy(dir string, pid int) (bool, error) {
	locked, err := Locked(dir)
	if err != nil || !locked {
		return false, err
	}
	text, err := os.ReadFile(filepath.Join(dir, "lock"))
	owner := strings.TrimSpace(string(text))
	// Windows refuses to read a locked file, and on a full disk there is no pid. Then the lock alone decides.
	return err != nil || owner == "" || owner == strconv.Itoa(pid), nil
}

// Locked reports whether a process owns the repo in dir.
func Locked(dir string) (bool, error) {
	lock := flock.New(filepath.Join(dir, "lock"), flock.SetPermissions(0o600))
	free, err := lock.TryRLock()
	if err != nil {
		return false, fmt.Errorf("check the lock of %s: %w", dir, err)
	}
	if !free {
		return true, nil
	}
	return false, lock.Unlock()
}
