package repo

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/p2pnode/p2pnode/internal/base/stall"
	"github.com/p2pnode/p2pnode/internal/fsio/markfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// StateOptions connect a repo's state to its node. All fields are required.
type StateOptions struct {
	// MakeRoom tries to bring the free space of the block store's disk to need bytes.
	MakeRoom func(need int64) error
	// Logger gets stalled writes, and the reason for a postponed migration.
	Logger *slog.Logger
}

// Prepare brings the state to format 3 and removes the leftovers of other runs. It must precede OpenState, with the
// block store open.
//
// If the disk is too full for the migration, the state keeps its format until a later start. It takes writes all the
// same, since removing pins and documents is the way to make room.
func (r *Repo) Prepare(ctx context.Context, o StateOptions) error {
	mark, err := markfile.Read(StateDir(r.dir) + MarkSuffix)
	if err != nil {
		return fmt.Errorf("open state: %w", err)
	}
	r.removeOwnScratch()
	if mark.Found && mark.Note == "" { // an earlier release has run last
		r.leftovers = true
	}

	err = r.Migrate(ctx)
	isFull := errors.Is(err, volume.ErrFull) || volume.IsFull(err)
	if l, _ := readLayout(StateDir(r.dir)); isFull && l == layoutBadger {
		o.Logger.Warn("the disk is too full to migrate the repo; the next start with more free space does that", "err", err)
		return nil
	}
	return err
}

// OpenState opens the repo's state for writing, or creates it. In a large state, statedb.ErrDamaged may come only from
// the first read of the damaged part; all writes fail from then on.
func (r *Repo) OpenState(o StateOptions) (*State, error) {
	dir := StateDir(r.dir)
	room := &room{dir: dir, makeRoom: o.MakeRoom}
	watch := stall.New(o.Logger)
	s, err := openState(statedb.Options{Dir: dir, Room: room.check, Overwritten: r.noteMixed, Watch: watch})
	if err != nil {
		return nil, err
	}
	s.Room, s.watch, s.repo = room.check, watch, r

	if _, isCurrent := s.db.(*statedb.DB); isCurrent {
		if err := r.removeForeignDatabases(dir); err != nil {
			return nil, errors.Join(fmt.Errorf("open state: %w", err), s.Close())
		}
	}
	room.keepBallast(filepath.Join(r.dir, "blocks"))
	if r.leftovers {
		s.RemoveCopies()
	}
	return s, nil
}

// ReadState opens the repo's state as the function ReadState does. Writes fail with refusal.
func (r *Repo) ReadState(refusal error) (*State, error) {
	s, err := ReadState(StateDir(r.dir))
	if err != nil {
		return nil, err
	}
	s.Room = func(int64) error { return refusal }
	if s.Mixed() {
		r.mixed = true
	}
	return s, nil
}

// OpenState opens a copy of a state in dir for writing, in the format that it has, or creates one.
func OpenState(dir string) (*State, error) { return openState(statedb.Options{Dir: dir}) }

func openState(o statedb.Options) (*State, error) {
	o.Mark = o.Dir + MarkSuffix
	l, err := readLayout(o.Dir)
	switch {
	case err != nil:
		return nil, err
	case l == layoutBadger:
		return newState(openBadger(o.Dir, o.Mark, o.Room))
	case l == layoutMigrating:
		return nil, fmt.Errorf("open state %s: its migration is unfinished; run any command on the repo", o.Dir)
	}
	return newState(statedb.Open(o))
}

// ReadState opens the state in dir without changing or copying a file, and verifies all of it.
func ReadState(dir string) (s *State, err error) {
	l, err := readLayout(dir)
	if err != nil {
		return nil, err
	}
	found, err := listContents(dir)
	if err := errors.Join(err, checkBadgerLogs(dir)); err != nil {
		return nil, err
	}

	if l == layoutBadger {
		s, err = newState(readBadger(dir))
	} else {
		s, err = newState(statedb.Open(statedb.Options{Dir: l.database(dir), Mark: dir + MarkSuffix, ReadOnly: true}))
	}
	if err != nil {
		return nil, err
	}
	s.besideForeign = found.hasForeignDatabase(l)

	if err := s.Verify(); err != nil {
		_ = s.Close() // it would repeat the error
		return nil, fmt.Errorf("open state %s: %w", dir, err)
	}
	return s, nil
}

func newState[DB database](db DB, err error) (*State, error) {
	if err != nil {
		return nil, fmt.Errorf("open state: %w", err)
	}
	return &State{db: db}, nil
}
