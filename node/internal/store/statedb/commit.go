package statedb

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
)

// A Change sets or deletes one key.
type Change struct {
	Key, Value []byte
	Delete     bool
}

// Size returns the bytes of the changes' keys and values.
func Size(changes []Change) (size int64) {
	for _, c := range changes {
		size += int64(len(c.Key) + len(c.Value))
	}
	return size
}

// groupSizeMax is the size in bytes at which no further request joins a commit. Pebble panics at a batch of 2 GiB, and
// keeps a large one in memory until it is a table.
const groupSizeMax = 64 << 20

// A request is a Commit that waits for its sync.
type request struct {
	changes []Change
	done    chan error
}

// Commit makes all changes or none, and returns nil once they are durable. Commits that arrive during a sync share the
// next one.
//
// After an error the changes may be on the disk all the same. The next Open then finds them, and until then all writes
// fail with ErrUnsettled.
func (db *DB) Commit(changes []Change) error {
	r := &request{changes: changes, done: make(chan error, 1)}
	db.queueMu.Lock()
	db.queue = append(db.queue, r)
	db.queueMu.Unlock()

	for len(r.done) == 0 {
		select {
		case err := <-r.done: // another writer has taken it along
			return err
		case db.turn <- struct{}{}:
			db.writeGroup()
			<-db.turn
		}
	}
	return <-r.done
}

// withTurn runs f while no other writer is at work.
func (db *DB) withTurn(f func() error) error {
	db.turn <- struct{}{}
	defer func() { <-db.turn }()
	return f()
}

// takeGroup removes the oldest requests from the queue.
func (db *DB) takeGroup() []*request {
	db.queueMu.Lock()
	defer db.queueMu.Unlock()

	count, size := 0, int64(0)
	for count < len(db.queue) && size < groupSizeMax {
		size += Size(db.queue[count].changes)
		count++
	}
	group := db.queue[:count]
	db.queue = slices.Clone(db.queue[count:])
	return group
}

// writeGroup writes waiting requests as one commit. The caller has the turn.
func (db *DB) writeGroup() {
	group := db.takeGroup()
	if len(group) == 0 {
		return
	}
	err := db.write(func(b *pebble.Batch) error {
		for _, r := range group {
			db.instance.cuts.count(r.changes)
			if err := addChanges(b, r.changes); err != nil {
				return err
			}
		}
		return nil
	})
	for _, r := range group {
		r.done <- err
	}
}

func addChanges(b *pebble.Batch, changes []Change) (err error) {
	for _, c := range changes {
		if c.Delete {
			err = b.Delete(c.Key, nil)
		} else {
			err = b.Set(c.Key, c.Value, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// write commits the batch that fill makes. The caller has the turn.
func (db *DB) write(fill func(*pebble.Batch) error) error {
	if err := db.prepareWrite(); err != nil {
		return err
	}
	b := db.instance.pebble.NewBatch()
	err := errors.Join(fill(b), numberCommit(b, db.last))
	if err != nil {
		return errors.Join(err, b.Close())
	}
	err = db.instance.apply(b)
	_ = b.Close() // it only returns the batch to a pool
	if err == nil {
		err = db.secureNote()
	}
	if err == nil {
		err = db.instance.publish()
	}
	if err != nil && !db.commitSurvived(db.last+1) {
		db.inDoubt.Store(true)
		return writeError(db.o.Dir, err)
	}
	db.last++
	db.mark.Raise(db.last)
	return nil
}

// prepareWrite returns nil once there is an instance that writes to the disk.
func (db *DB) prepareWrite() error {
	if db.refusal != nil {
		return db.refusal
	}
	err := db.damaged()
	if err == nil {
		err = db.reopenIfStopped()
	}
	if err != nil {
		return writeError(db.o.Dir, err)
	}
	return nil
}

// writeError names a full disk as the rest of the repo does.
func writeError(dir string, err error) error {
	if volume.IsFull(err) && !errors.Is(err, volume.ErrFull) {
		err = fmt.Errorf("%w: %w", volume.ErrFull, err)
	}
	return fmt.Errorf("write database %s: %w", dir, err)
}

// commitSurvived settles a commit whose write or sync has failed, and which may or may not be in the log. A new instance
// copies all that the log has to a synced table, so a commit that it finds is durable.
func (db *DB) commitSurvived(number uint64) bool {
	if db.probe() != nil {
		return false
	}
	last, err := db.reopen()
	if err != nil || last != number {
		return false
	}
	if db.instance.fs.Err() != nil { // the commit is visible, but may not be durable
		db.refusal = ErrUnsettled
		return false
	}
	return true
}

// Settled returns nil if the next Open will find no commit that was reported as failed. It writes nothing, so it also
// works on a full disk.
func (db *DB) Settled() error {
	if !db.inDoubt.Load() {
		return nil
	}
	return db.withTurn(func() error {
		err := db.ruleOutFailedCommit()
		db.inDoubt.Store(err != nil)
		return err
	})
}

// ruleOutFailedCommit looks for a commit behind the last acknowledged one. The caller has the turn.
func (db *DB) ruleOutFailedCommit() error {
	if db.refusal != nil {
		return db.refusal
	}
	if db.instance != nil && db.instance.fs.Err() == nil {
		return nil // it has read the log since, and found none
	}
	in, last, err := db.openReadOnly(db.last)
	if err != nil {
		return fmt.Errorf("read database %s: %w", db.o.Dir, err)
	}
	if last != db.last {
		err = ErrUnsettled
	}
	return errors.Join(err, in.close())
}

// reopenIfStopped replaces an instance that can write no more. The caller has the turn.
func (db *DB) reopenIfStopped() error {
	if db.closed {
		return ErrClosed
	}
	if db.instance != nil {
		if db.instance.fs.Err() == nil {
			return nil
		}
		// While the disk still fails, the old instance is the best that readers can have.
		if err := db.probe(); err != nil {
			return err
		}
	}
	last, err := db.reopen()
	if err != nil {
		return err
	}
	if last != db.last {
		db.refusal = ErrUnsettled
		return ErrUnsettled
	}
	return db.instance.fs.Err()
}

// reopen replaces the instance, and returns the number of the last commit that the new one has found. The caller has
// the turn.
func (db *DB) reopen() (last uint64, err error) {
	db.mu.Lock()
	defer db.mu.Unlock()
	db.closeInstance()
	db.instance, last, err = db.openChecked(db.last)
	if err == nil {
		_ = db.describe() // a failure stops the instance
	}
	return last, err
}

// probe returns nil if a file can be written and synced in the folder. Pebble removes the file if a crash leaves it.
func (db *DB) probe() error {
	path := filepath.Join(db.o.Dir, "temporary.000000.dbtmp")
	if db.o.inject != nil {
		if err := db.o.inject("probe", path); err != nil {
			return err
		}
	}
	defer db.o.Watch.Begin(path)()
	return errors.Join(volume.WriteFile(path, []byte("probe")), outfile.RemoveAll(path))
}
