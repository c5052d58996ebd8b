package store

import (
	"reflect"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

func TestIndexOfEachVersionIsRead(t *testing.T) {
	keeper, device := commit.Author{1}, commit.Author{2}
	want := Index{Print: [16]byte{3}, Keepers: []commit.Author{keeper}, Devices: []commit.Author{keeper, device}, Removal: commit.ID{4}, RemovedBy: device}
	first := slices.Concat([]byte{1}, want.Print[:], want.Removal[:], device[:], []byte{0, 0, 0, 1}, keeper[:], keeper[:], device[:])
	if got, ok := decodeIndex(first); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("version 1 reads as %+v, %v", got, ok)
	}

	want.Notes = Notes{Change: 1 << 40, Supplier: device, Undisputed: true}
	second := slices.Concat([]byte{2, 0, 0, 1, 0, 0, 0, 0, 0}, device[:], []byte{1}, first[1:])
	if got, ok := decodeIndex(second); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("version 2 reads as %+v, %v", got, ok)
	}

	want.Settled = [16]byte{5, 15: 6}
	third := want.encode()
	if got, ok := decodeIndex(third); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("version 3 reads as %+v, %v", got, ok)
	}
	for n := range 1 + len(want.Settled) + notesSize + indexHeaderSize {
		if _, ok := decodeIndex(third[:n]); ok {
			t.Errorf("its first %d bytes are taken for an index", n)
		}
	}
}
