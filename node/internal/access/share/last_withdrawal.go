package share

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	ds "github.com/ipfs/go-datastore"
)

// Nothing in a plain copy of a repo tells it from a repo that has moved. So a file outside the repo has the ID of the
// ticket that was withdrawn last. A repo that does not know of that withdrawal is an older copy.

// heardKey is where the state has the ID from that file for which its tickets were paused.
const heardKey = "/heard-withdrawal"

// noteLastWithdrawal writes that file. A failure is only logged, since the tombstone is in force.
func (s *Set) noteLastWithdrawal(id string) {
	if s.o.LastWithdrawal == "" {
		return
	}
	err := os.MkdirAll(filepath.Dir(s.o.LastWithdrawal), 0o700)
	if err == nil {
		err = os.WriteFile(s.o.LastWithdrawal, []byte(id), 0o600)
	}
	if err != nil {
		s.o.Logger.Info("cannot note the withdrawal for older copies of the repo", "err", err)
	}
}

// MissedWithdrawal returns the ID in that file if this repo has neither withdrawn that ticket nor heard of it, or else "".
func (s *Set) MissedWithdrawal(ctx context.Context) (string, error) {
	text, _ := os.ReadFile(s.o.LastWithdrawal) // there may be none, or it is another user's
	id := string(text)
	if id == "" {
		return "", nil
	}

	heard, err := s.o.State.Get(ctx, ds.NewKey(heardKey))
	if err != nil && !errors.Is(err, ds.ErrNotFound) {
		return "", err
	}
	withdrawn, err := s.withdrawn.since(ctx, id)
	if err != nil || !withdrawn.IsZero() || string(heard) == id {
		return "", err
	}
	return id, nil
}

// NoteHeard records that the tickets were paused for a result of MissedWithdrawal, so that the owner can resume them.
func (s *Set) NoteHeard(ctx context.Context, id string) error {
	return s.o.State.Put(ctx, ds.NewKey(heardKey), []byte(id))
}
