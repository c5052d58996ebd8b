package repo_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
)

// The log of a killed process is read past a damaged entry, and then does not pass for whole.
func TestSalvageStateReadsPastDamage(t *testing.T) {
	dir, killed := t.TempDir(), filepath.Join(t.TempDir(), "killed")
	s, err := repo.OpenState(filepath.Join(dir, "state"))
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"/first", "/decays", "/deleted", "/last"} {
		err = errors.Join(err, s.Put(t.Context(), ds.NewKey(key), []byte("value")))
	}
	err = errors.Join(err, s.Delete(t.Context(), ds.NewKey("/deleted")), os.CopyFS(killed, testbed.Unlocked{FS: os.DirFS(dir)}), s.Close())
	if _, whole := repo.SalvageState(t.Context(), filepath.Join(killed, "state")); err != nil || !whole {
		t.Fatalf("an intact log is not whole: %v", err)
	}
	log := filepath.Join(killed, "state", "00001.mem")
	data, err := os.ReadFile(log)
	if err := errors.Join(err, os.WriteFile(log, bytes.Replace(data, []byte("decays"), []byte("rotten"), 1), 0o600)); err != nil {
		t.Fatal(err)
	}
	state, whole := repo.SalvageState(t.Context(), filepath.Join(killed, "state"))
	if whole {
		t.Error("a damaged log is whole")
	}
	for key, want := range map[string]bool{"/first": true, "/decays": false, "/rotten": false, "/deleted": false, "/last": true} {
		if has, _ := state.Has(t.Context(), ds.NewKey(key)); has != want {
			t.Errorf("has %s: %v", key, has)
		}
	}
}
