package node

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/gofrs/flock"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/internal/errno"
	"github.com/p2pnode/p2pnode/internal/outfile"
)

// repoVersion is the layout that this program reads and writes:
//
//	version     the number of the layout, as text
//	lock        held while a process owns the repo; its text is that process's id
//	key         the private key, libp2p's protobuf encoding, mode 0600
//	config.toml settings of the command line program
//	blocks/     blockstore/disk
//	state/      badger: pins, shares, documents, provider journal, peers
//	state.mark  the number of its last durable transaction; older builds ignore it
//	api.sock    control socket of a running daemon
const repoVersion = 1

// Errors of a repo that callers decide on.
var (
	// ErrNoRepo means that the folder holds no repo.
	ErrNoRepo = errors.New("no repo")
	// ErrRepoVersion means a repo of a newer program.
	ErrRepoVersion = errors.New("repo is of a newer version")
	// ErrKubo means a folder that Kubo keeps its data in.
	ErrKubo = errors.New("the folder is a repo of Kubo, which p2pnode does not use")
	// ErrKeyMode means a private key that others can read.
	ErrKeyMode = errors.New("private key is readable by others")
)

// LockedError means that another process owns the repo.
type LockedError struct {
	Repo string
	PID  int // 0 when the owner left none, or is not of this machine
}

func (e *LockedError) Error() string {
	if e.PID == 0 {
		return fmt.Sprintf("repo locked by another process (%s)", e.Repo)
	}
	return fmt.Sprintf("repo locked by pid %d (%s)", e.PID, e.Repo)
}

// repo is a folder that this process owns until close.
type repo struct {
	dir      string
	lock     *flock.Flock
	key      crypto.PrivKey
	readOnly bool // the file system takes no writes
	keyOpen  bool // the group of the key's file could read it until now
}

// Init makes a repo in dir if there is none, and tells whether it did.
func Init(dir string) (made bool, err error) {
	if err := CheckRepo(dir); err == nil {
		return false, nil
	} else if !errors.Is(err, ErrNoRepo) {
		return false, err
	}
	r, err := openRepo(dir)
	if err != nil {
		return false, err
	}
	return true, r.close()
}

// CheckRepo tells whether dir holds a repo that this program can open: nil,
// ErrNoRepo, ErrRepoVersion or ErrKubo. It takes no lock.
func CheckRepo(dir string) error {
	if isKubo(dir) {
		return fmt.Errorf("open %s: %w", dir, ErrKubo)
	}
	text, err := os.ReadFile(filepath.Join(dir, "version"))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("open %s: %w", dir, ErrNoRepo)
	}
	if err != nil {
		return fmt.Errorf("read repo version: %w", err)
	}
	v, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return fmt.Errorf("open %s: its file version holds no number, so it is no repo of p2pnode, or damaged: %w", dir, err)
	}
	if v > repoVersion {
		return fmt.Errorf("open %s: version %d, this program knows %d: %w", dir, v, repoVersion, ErrRepoVersion)
	}
	return nil
}

// isKubo looks for what every repo of Kubo has, and none of this program.
func isKubo(dir string) bool {
	has := func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	}
	return has("datastore_spec") || has("config") && has("datastore")
}

// checkFolder refuses a folder that cannot become a repo, or is one that this program
// cannot open. Nothing in it is changed.
func checkFolder(dir string) error {
	if err := CheckRepo(dir); err != nil && !errors.Is(err, ErrNoRepo) {
		return err
	}
	if _, err := readKey(filepath.Join(dir, "key")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// openRepo takes the lock of dir, making the repo first if there is none.
func openRepo(dir string) (_ *repo, err error) {
	if err := checkFolder(dir); err != nil {
		return nil, err
	}
	r := &repo{dir: dir}
	err = os.MkdirAll(dir, 0o700)
	if err == nil {
		err = r.takeLock(os.O_CREATE | os.O_RDWR)
	}
	if errno.Is(err, errno.ReadOnly) && CheckRepo(dir) == nil {
		r.readOnly = true
		err = r.takeLock(os.O_RDONLY)
	}
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			r.close()
		}
	}()
	if !r.readOnly {
		if err := leaveBackup(dir); err != nil {
			return nil, err
		}
	}
	if err := r.loadKey(); err != nil {
		return nil, err
	}
	// The version is written last: a folder that has it has everything.
	switch err := CheckRepo(dir); {
	case errors.Is(err, ErrNoRepo):
		if err := outfile.Write(filepath.Join(dir, "version"), fmt.Appendf(nil, "%d\n", repoVersion), outfile.Options{NewMode: 0o600}); err != nil {
			return nil, fmt.Errorf("make repo: %w", err)
		}
	case err != nil:
		return nil, err
	}
	return r, nil
}

// The owner writes its pid a moment after it has the lock. Who comes in between
// looks again this often, and in the end does without the pid.
const (
	ownerTries = 20
	ownerPause = 10 * time.Millisecond
)

// takeLock takes the lock, or fails with a LockedError that names the owner.
func (r *repo) takeLock(flag int) error {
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
	// The pid only serves the message above: a full or read-only disk must not
	// keep a repo shut.
	_ = os.WriteFile(path, fmt.Appendf(nil, "%d\n", os.Getpid()), 0o600)
	return nil
}

// readOwner returns the pid in a lock file, or 0 if there is none yet: what a
// former owner left, which was killed, is not the pid of the one that has the
// lock now.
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

// OwnedBy tells whether a process that knows itself as pid owns the repo in dir. A copy of a
// repo has the pid of the original's owner in it, but no lock.
func OwnedBy(dir string, pid int) (bool, error) {
	locked, err := Locked(dir)
	if err != nil || !locked {
		return false, err
	}
	text, err := os.ReadFile(filepath.Join(dir, "lock"))
	owner := strings.TrimSpace(string(text))
	// Windows lets nobody read it, and on a full disk there is no pid: then the lock decides.
	return err != nil || owner == "" || owner == strconv.Itoa(pid), nil
}

// close gives the repo up. The lock file stays, empty: removing it would let two
// processes lock two files of one name.
func (r *repo) close() error {
	if !r.readOnly && r.lock.Locked() {
		_ = os.Truncate(r.lock.Path(), 0)
		giveBack(r.dir)
	}
	return r.lock.Unlock()
}

// loadKey reads the private key, making an Ed25519 key if there is none. Kubernetes opens all
// files of a volume to their group when a pod starts; for a key that is taken back.
func (r *repo) loadKey() (err error) {
	path := filepath.Join(r.dir, "key")
	r.key, err = readKey(path)
	if errors.Is(err, fs.ErrNotExist) {
		r.key, err = makeKey(path)
	}
	if err != nil || !modesKept {
		return err
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm()&0o077 == 0 {
		return err
	}
	r.keyOpen = true
	if err := os.Chmod(path, 0o600); err != nil {
		return fmt.Errorf("%w: %w", keyModeError(path, info), err)
	}
	return nil
}

func keyModeError(path string, info fs.FileInfo) error {
	return fmt.Errorf("read key %s with mode %04o (run chmod 600): %w", path, info.Mode().Perm(), ErrKeyMode)
}

// readKey reads the private key at path, unless everybody can.
func readKey(path string) (crypto.PrivKey, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read key: %w", err)
	}
	if modesKept && info.Mode().Perm()&0o007 != 0 {
		return nil, keyModeError(path, info)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read key: %w", err)
	}
	key, err := crypto.UnmarshalPrivateKey(text)
	if err != nil {
		return nil, fmt.Errorf("read key %s: %w", path, err)
	}
	return key, nil
}

func makeKey(path string) (crypto.PrivKey, error) {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("make key: %w", err)
	}
	text, err := crypto.MarshalPrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("make key: %w", err)
	}
	if err := outfile.Write(path, text, outfile.Options{NewMode: 0o600}); err != nil {
		return nil, fmt.Errorf("make key: %w", err)
	}
	return key, nil
}
