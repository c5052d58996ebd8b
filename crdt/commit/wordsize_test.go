package commit_test

import (
	"encoding/binary"
	"math"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Peers of every word size accept the same commits, and none takes a huge number for a small one.
func TestLimitsOnEveryWordSize(t *testing.T) {
	const limit = 1 << 40
	for _, c := range []struct {
		moves []int64 // of the position, by each deletion
		count int64
		valid bool
	}{
		{[]int64{1 << 31}, 1 << 31, true},
		{[]int64{1 << 32}, 1 << 32, true},
		{[]int64{limit, 5 - limit}, limit, true},
		{[]int64{limit, 1}, 1, false},
		{[]int64{-1 << 32}, 1, false},
		{[]int64{0}, limit + 1, false},
	} {
		data := []byte{1, 0, byte(commit.Text), 1, 't'}
		var pos int64
		for _, move := range c.moves {
			data = binary.AppendUvarint(binary.AppendVarint(append(data, 16+byte(commit.OpDelete)), move), uint64(c.count))
			pos += move
		}
		ops, err := commit.ParseOps(data)
		if (err == nil) != c.valid {
			t.Errorf("%+v: %v", c, err)
		}
		if err != nil {
			continue
		}
		last := slices.Collect(ops.All())[len(c.moves)-1]
		if int64(last.Pos) != min(pos, math.MaxInt) || int64(last.Count) != min(c.count, math.MaxInt) {
			t.Errorf("%+v: deletes %d at %d", c, last.Count, last.Pos)
		}
	}
}
