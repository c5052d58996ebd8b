package store

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// Repos hold tips of both versions. Crashes, cuts and snapshots are tested through package replica.
func TestTipFormat(t *testing.T) {
	head := crdt.Head{ID: commit.ID{7}, Signature: &commit.Signature{8}}
	heads, tail := []crdt.Head{head}, slices.Concat([]byte{1}, head.ID[:], head.Signature[:])
	for prefix, want := range map[string]Tip{
		"\x01\x09\x05\x04":             {End: 9, Size: 5, sectionStart: 4, Heads: heads},
		"\x02\x01\x09\x02\x03\x05\x04": {First: 1, End: 9, Excluded: 2, BaseParts: 3, Size: 5, sectionStart: 4, Heads: heads},
	} {
		data := append([]byte(prefix), tail...)
		for _, b := range [][]byte{data, want.encode()} {
			if got, err := decodeTip(b); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("decodeTip(%x) = %+v, %v; want %+v", b, got, err, want)
			}
		}
		for n := range data {
			if _, err := decodeTip(data[:n]); !errors.Is(err, ErrDamaged) {
				t.Errorf("version %d cut to %d bytes: %v", data[0], n, err)
			}
		}
	}
}
