package backup

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"slices"
	"strings"

	ds "github.com/ipfs/go-datastore"
)

const (
	historyKey = "/backups"
	runIDSize  = 6 // bytes
	// historyMax is how many runs a state remembers: eleven years of daily ones.
	historyMax = 4096
)

// history is the random IDs of the backup runs that a state has seen, oldest first. A state that lacks the
// last run of a backup does not descend from the state in that backup. Counting transactions could not tell:
// an emptied state catches up.
type history []string

func readHistory(ctx context.Context, state ds.Read) (history, error) {
	text, err := state.Get(ctx, ds.NewKey(historyKey))
	if errors.Is(err, ds.ErrNotFound) {
		return nil, nil
	}
	return strings.Fields(string(text)), err
}

// extendHistory adds runs to the history of a state.
func extendHistory(ctx context.Context, state ds.Datastore, runs ...string) error {
	h, err := readHistory(ctx, state)
	if err != nil {
		return err
	}
	for _, id := range runs {
		if !slices.Contains(h, id) {
			h = append(h, id)
		}
	}
	return state.Put(ctx, ds.NewKey(historyKey), []byte(strings.Join(h[max(0, len(h)-historyMax):], " ")))
}

func newRunID() string {
	var id [runIDSize]byte
	rand.Read(id[:]) // it never fails
	return hex.EncodeToString(id[:])
}

// follows reports whether h continues an older history. If h is full and the two have nothing in common, that
// cannot be told any more, and passes.
func (h history) follows(older history) bool {
	return len(older) == 0 || slices.Contains(h, older[len(older)-1]) || len(h) >= historyMax && !slices.Contains(older, h[0])
}
