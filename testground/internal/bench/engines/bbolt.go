package main

import (
	"errors"
	"os"
	"path/filepath"
	"sync"

	"go.etcd.io/bbolt"
)

const bucket = "state"

type bboltEngine struct {
	path string
	db   *bbolt.DB
	turn chan struct{} // held by the writer of a transaction

	mu      sync.Mutex // guards the following fields
	queue   []change
	waiting []chan error
}

func openBbolt(dir string) (engine, error) {
	path := filepath.Join(dir, "state.db")
	db, err := bbolt.Open(path, 0o600, nil)
	return &bboltEngine{path: path, db: db, turn: make(chan struct{}, 1)}, err
}

// commit joins all waiting commits in one transaction, as statedb does. bbolt's Batch would delay each by 10 ms.
func (e *bboltEngine) commit(changes []change) error {
	done := make(chan error, 1)
	e.mu.Lock()
	e.queue = append(e.queue, changes...)
	e.waiting = append(e.waiting, done)
	e.mu.Unlock()
	select {
	case err := <-done:
		return err
	case e.turn <- struct{}{}:
		e.writeQueue()
		<-e.turn
		return <-done
	}
}

func (e *bboltEngine) writeQueue() {
	e.mu.Lock()
	changes, waiting := e.queue, e.waiting
	e.queue, e.waiting = nil, nil
	e.mu.Unlock()
	if len(waiting) == 0 {
		return
	}
	err := e.db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists([]byte(bucket))
		for _, c := range changes {
			switch {
			case err != nil:
				return err
			case c.value == nil:
				err = b.Delete(c.key)
			default:
				err = b.Put(c.key, c.value)
			}
		}
		return err
	})
	for _, done := range waiting {
		done <- err
	}
}

func (e *bboltEngine) scan(visit func(key, value []byte)) error {
	return e.db.View(func(tx *bbolt.Tx) error {
		b := tx.Bucket([]byte(bucket))
		if b == nil {
			return errors.New("find the bucket: it is missing")
		}
		return b.ForEach(func(key, value []byte) error {
			visit(key, value)
			return nil
		})
	})
}

// purge replaces the file by a compacted copy, since bbolt never clears a free page.
func (e *bboltEngine) purge() error {
	next := e.path + ".new"
	if err := os.RemoveAll(next); err != nil {
		return err
	}
	db, err := bbolt.Open(next, 0o600, nil)
	if err != nil {
		return err
	}
	err = bbolt.Compact(db, e.db, 0)
	if err == nil {
		err = os.Rename(next, e.path)
	}
	if err != nil {
		return errors.Join(err, db.Close())
	}
	old := e.db
	e.db = db
	dir, err := os.Open(filepath.Dir(e.path))
	if err != nil {
		return errors.Join(err, old.Close())
	}
	return errors.Join(dir.Sync(), dir.Close(), old.Close())
}

func (e *bboltEngine) close() error { return e.db.Close() }
