package share

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
)

// Nothing in a plain copy of a repo tells it from a repo that has moved, so its tickets are not paused. The witness is a
// file outside the repo that lists the IDs of the withdrawn tickets, oldest first. From it, a copy or a snapshot learns
// of the withdrawals that it has missed.

// tellWitness lists withdrawn tickets. A failure is only logged, since their tombstones are in force.
func (s *Set) tellWitness(ids []string) {
	if s.o.Witness == "" || len(ids) == 0 {
		return
	}
	_ = os.MkdirAll(filepath.Dir(s.o.Witness), 0o700) // the next call reports a failure
	f, err := os.OpenFile(s.o.Witness, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		_, err = f.WriteString("\n" + strings.Join(ids, "\n")) // the first line break ends a torn line
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		s.o.Logger.Info("cannot note the withdrawal for older copies of the repo", "err", err)
	}
}

// readWitness returns the listed IDs. Like the repo, it forgets those before the last tombstonesMax.
func readWitness(path string) []string {
	text, _ := os.ReadFile(path) // there may be none, or it is another user's
	ids := strings.Fields(string(text))
	if len(ids) <= tombstonesMax {
		return ids
	}

	ids = ids[len(ids)-tombstonesMax:]
	_ = outfile.Write(path, []byte(strings.Join(ids, "\n")), outfile.Options{Mode: 0o600}) // the next start tries again
	return ids
}

// hearWitness withdraws the listed tickets, unless the repo knows the last one, and so all. Their records are then due,
// as after a crash during a withdrawal.
func (s *Set) hearWitness(ctx context.Context) error {
	ids := readWitness(s.o.Witness)
	if len(ids) == 0 {
		return nil
	}
	if at, err := s.withdrawn.since(ctx, ids[len(ids)-1]); err != nil || !at.IsZero() {
		return err
	}

	at := make(map[string]int64)
	for _, id := range ids {
		at[id] = time.Now().Unix()
	}
	s.changing.Lock()
	defer s.changing.Unlock()
	if !s.o.ReadOnly {
		_, _ = s.addTombstones(ctx, at) // a full disk must not keep the repo shut; the next start tries again
	}
	s.withdrawn.remember(ids...)
	return nil
}
