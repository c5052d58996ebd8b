package store

import (
	"reflect"
	"slices"
	"testing"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

func TestIndexOfEitherVersionIsRead(t *testing.T) {
	keeper, device := commit.Author{1}, commit.Author{2}
	want := Index{Print: [16]byte{3}, Keepers: []commit.Author{keeper}, Devices: []commit.Author{keeper, device}, Removal: commit.ID{4}, RemovedBy: device}
	first := slices.Concat([]byte{1}, want.Print[:], want.Removal[:], device[:], []byte{0, 0, 0, 1}, keeper[:], keeper[:], device[:])
	if got, ok := decodeIndex(first); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("version 1 reads as %+v, %v", got, ok)
	}

	want.Notes = Notes{Change: 1 << 40, Supplier: device, Undisputed: true}
	second := want.encode()
	if got, ok := decodeIndex(second); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("version 2 reads as %+v, %v", got, ok)
	}
	for n := range 1 + notesSize + indexHeaderSize {
		if _, ok := decodeIndex(second[:n]); ok {
			t.Errorf("its first %d bytes are taken for an index", n)
		}
	}
}
