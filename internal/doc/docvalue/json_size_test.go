package docvalue

import (
	"errors"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
)

func TestLeastSize(t *testing.T) {
	for text, want := range map[string]int{
		`{"ab": 1, "c": {"d": "\u0041\n", "e": null}}`: 3*memberSize + 6,
		`{"a": [{"b": 1}], "$map": {"c": 1}, "d": {}}`: 0,
		`[{"a": 1}]`: 0, `"a"`: 0, `{"a": 1, "b"`: 0, `{"a": [}`: 0, `{"a": "`: 0,
	} {
		if got := LeastSize([]byte(text)); got != want {
			t.Errorf("%s counts %d bytes, want %d", text, got, want)
		}
	}
}

func TestCheckSizeCountsOnlyWhatIsNew(t *testing.T) {
	const size = crdt.TransactionSizeMax + memberSize
	if err := CheckSize(size, nil); !errors.Is(err, crdt.ErrFull) {
		t.Errorf("a new value: %v", err)
	}
	if err := CheckSize(size, New(Object).With("a", NewScalar(true))); err != nil {
		t.Errorf("a value of which enough is there: %v", err)
	}
}
