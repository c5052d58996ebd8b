package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/gofrs/flock"

	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
)

// StateName is the folder in which a mirror has its index, stage and subscription, unless Options.State names another.
// No version may write that name.
const StateName = ".p2pnode"

// Files of a state folder.
const (
	lockName         = "lock"
	indexName        = "index"
	subscriptionName = "p2pnode-follows"
)

// recordsPrefix and a secret name the folder of the records.
const recordsPrefix = "records-"

// ErrBadState means that a folder cannot hold the state of a mirror.
var ErrBadState = errors.New("cannot hold the state")

// makeState makes the mirror's folder and its state folder. A state inside the folder moves to a new one outside.
func (m *Mirror) makeState(dir string) (err error) {
	if m.dir, err = outdir.Resolve(dir); err != nil {
		return err
	}
	inside := filepath.Join(m.dir, StateName)
	m.state = inside
	if m.o.State != "" {
		if m.state, err = outdir.Resolve(m.o.State); err != nil {
			return err
		}
	}

	if m.state != inside {
		if err := m.takeOver(inside); err != nil {
			return fmt.Errorf("%s %w: %w", m.o.State, ErrBadState, err)
		}
	}

	if err := cmp.Or(outdir.MakeFolders(m.dir, os.ModePerm), outdir.MakeFolders(m.state, 0o700)); err != nil {
		return err
	}
	if info, err := os.Lstat(m.state); err != nil || !info.IsDir() {
		return &extract.TargetError{Path: m.state}
	}
	m.folder, err = os.Stat(m.dir)
	return err
}

// placeRecords chooses the folder of the index, the stage and the caller's files. They name every file, and may hold
// the user's edits or commands, so inside the mirror that folder has a secret name, as the shelves do.
func (m *Mirror) placeRecords() error {
	m.records = m.state
	if found := m.findSecret(m.state, recordsPrefix); len(found) > 0 {
		m.records = found[0]
	} else if m.isApart() {
		return nil
	} else {
		records := withSecret(m.state, recordsPrefix)
		err := os.Mkdir(records, 0o700)
		if errno.Is(err, errno.DiskFull) { // the mirror must open to empty its trash; the next run tries again
			return nil
		}
		if err != nil {
			return err
		}
		m.records = records
	}

	// Up to release 0.6 the records were in the state folder itself.
	for _, name := range outdir.NamesIn(m.state, 0) {
		if !slices.Contains([]string{indexName, "hooked", "collected"}, name) && !outfile.IsStage(name) {
			continue
		}
		if err := outfile.Rename(filepath.Join(m.state, name), m.State(name)); err != nil {
			return fmt.Errorf("move %s out of a web server's reach: %w; move it into %s yourself", name, err, m.records)
		}
	}
	return nil
}

func lockState(state string) (*flock.Flock, error) {
	lock := flock.New(filepath.Join(state, lockName))
	if locked, err := lock.TryLock(); !locked {
		return nil, cmp.Or(err, ErrBusy)
	}
	return lock, nil
}

// isApart reports whether the state folder lies outside the mirror.
func (m *Mirror) isApart() bool { return !outdir.Within(m.state, m.dir) }

// takeOver checks that m.state, which lies outside the mirror, can hold the state. If the mirror still has a state
// folder at the path inside, takeOver moves it there.
func (m *Mirror) takeOver(inside string) error {
	_, noLock := os.Lstat(filepath.Join(m.state, lockName))
	_, noneInside := os.Lstat(inside)
	isEmpty := len(outdir.NamesIn(m.state, 1)) == 0
	switch {
	case outdir.Within(m.state, m.dir) || outdir.Within(m.dir, m.state):
		return errors.New("it must lie beside the followed folder, not inside or above it")
	case !isEmpty && noLock != nil: // a state folder would have a lock file
		return errors.New("it has other files; name a new or empty folder")
	case noneInside != nil: // there is nothing to move
		return nil
	case !isEmpty:
		return fmt.Errorf("%s holds one too; save its kept files, and delete it", inside)
	}

	// The empty folder gives way. Taking the lock shows that no other process uses the old state.
	if info, err := os.Lstat(m.state); err == nil && info.IsDir() {
		_ = os.Remove(m.state) // the rename reports a failure
	}
	lock, err := lockState(inside)
	if err != nil {
		return err
	}
	if err := cmp.Or(lock.Close(), outdir.MakeFolders(filepath.Dir(m.state), os.ModePerm)); err != nil {
		return err
	}

	err = os.Rename(inside, m.state)
	if errno.Is(err, errno.OtherMount) {
		return fmt.Errorf("it is on another disk; move %s there yourself", inside)
	}
	return err
}

// shown returns the path of a shelved file as a Result has it.
func (m *Mirror) shown(name string) string {
	rel, err := filepath.Rel(m.dir, m.shelf(name))
	if err != nil {
		return m.shelf(name)
	}
	return filepath.ToSlash(rel)
}
