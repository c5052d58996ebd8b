package callback

import (
	"go/build"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/internal/base/ctxio"
)

func TestOnlyTheCallbackBorrows(t *testing.T) {
	var slot, other Slot
	state := new(int)
	_ = slot.Run(state, func() error {
		if slot.Borrow() != state || !slot.Lends(state) || other.Inside() {
			t.Error("the callback is not inside exactly its own slot")
		}
		inside := make(chan bool)
		go other.Run(state, func() error { inside <- slot.Inside(); return nil })
		if <-inside {
			t.Error("a callback in another goroutine counts as inside")
		}
		return nil
	})
	if slot.Inside() || slot.Lends(state) {
		t.Error("the state is still lent after Run")
	}
}

type panickingReader struct{}

func (panickingReader) Read([]byte) (int, error) { panic("reader") }

func TestRecoverPassesOnTheUsersPanics(t *testing.T) {
	var slot Slot
	inDocument := func() error { (*crdt.Doc)(nil).View(); return nil }
	for name, c := range map[string]struct {
		f     func() error
		users bool
	}{
		"document":                  {inDocument, false},
		"document under a callback": {func() error { return slot.Run(t, inDocument) }, false},
		"callback":                  {func() error { return slot.Run(t, func() error { panic("callback") }) }, true},
		"reader":                    {func() error { _, err := io.ReadAll(ctxio.Reader(t.Context(), panickingReader{})); return err }, true},
	} {
		t.Run(name, func(t *testing.T) {
			var caught *Panic
			defer func() {
				if passed := recover(); (passed != nil) != c.users || (caught != nil) == c.users {
					t.Errorf("passed on %v, caught %v", passed, caught)
				}
			}()
			caught, _ = Recover(c.f)
		})
	}
}

// The compiler does not check these paths. Internal packages may be absent, since a callback reaches them only through
// a public one.
func TestDocumentPackagesAreThoseOfCRDT(t *testing.T) {
	used := []string{"crdt"}
	for i := 0; i < len(used); i++ {
		pkg, err := build.ImportDir(filepath.Join("../../../..", used[i]), 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range pkg.Imports {
			if p := packageOf(path + ".F"); strings.HasPrefix(strings.TrimPrefix(p, "internal/"), "crdt/") && !slices.Contains(used, p) {
				used = append(used, p)
			}
		}
		if !strings.Contains(used[i], "internal/") && !slices.Contains(documentPackages(), used[i]) {
			t.Errorf("%s is not listed", used[i])
		}
	}
	for _, p := range documentPackages() {
		if !slices.Contains(used, p) {
			t.Errorf("%s is listed, but package crdt does not use it", p)
		}
	}
}
