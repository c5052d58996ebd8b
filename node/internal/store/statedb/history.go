package statedb

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// Pebble takes a damaged end of its log or manifest for a torn write, and goes on without it. To notice that, the first
// commit sets firstKey, and each commit replaces its predecessor's key below commitPrefix by its own. A database with
// all commits has exactly one such key; a lost run of commits leaves two, or a number below the mark.
const (
	firstKey     = "!first"
	commitPrefix = "!commit/" // then the number (u64, from 1)
)

func commitKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(commitPrefix), number)
}

// numberCommit makes a batch the successor of the commit last, which is 0 for none.
func numberCommit(b *pebble.Batch, last uint64) error {
	if last == 0 {
		return startHistory(b, 1)
	}
	// Each key is set once, so a SingleDelete is safe. It leaves no tombstone in the tables.
	return errors.Join(b.SingleDelete(commitKey(last), nil), b.Set(commitKey(last+1), nil, nil))
}

func startHistory(b *pebble.Batch, number uint64) error {
	return errors.Join(b.Set([]byte(firstKey), nil, nil), b.Set(commitKey(number), nil, nil))
}

// lastCommit returns the number of the last commit, or 0 if there was none. The error is ErrDamaged if an earlier
// commit is missing.
func (in *instance) lastCommit() (uint64, error) {
	var keys [][]byte
	err := in.scan([]byte(commitPrefix), nil, func(key, _ []byte) bool {
		keys = append(keys, append([]byte{}, key...))
		return true
	})
	if err != nil {
		return 0, err
	}
	_, err = in.get([]byte(firstKey))
	if err != nil && !errors.Is(err, ErrNotFound) {
		return 0, err
	}
	return checkHistory(err == nil, keys)
}

// checkHistory is lastCommit for a database that has the given keys below commitPrefix.
func checkHistory(hasFirst bool, keys [][]byte) (uint64, error) {
	switch {
	case !hasFirst && len(keys) == 0:
		return 0, nil
	case !hasFirst || len(keys) != 1 || len(keys[0]) != len(commitKey(0)):
		return 0, fmt.Errorf("some commits are unreadable or missing: %w", ErrDamaged)
	}
	return binary.BigEndian.Uint64(keys[0][len(commitPrefix):]), nil
}
