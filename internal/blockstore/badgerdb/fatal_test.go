package badgerdb_test

import (
	"log"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/p2pnode/p2pnode/internal/blockstore/badgerdb"
)

func TestFatalLogIsAnError(t *testing.T) {
	output := log.Writer()
	dir, err := os.MkdirTemp("", "badgerdb-*")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir) // which Windows refuses, since badger has left its log open
	if err := os.Mkdir(filepath.Join(dir, "DISCARD"), 0o700); err != nil {
		t.Fatal(err)
	}
	if _, err := badgerdb.Open(badgerOptions(dir)); err == nil || !strings.Contains(err.Error(), "DISCARD") {
		t.Errorf("Open: %v", err)
	}
	if log.Writer() != output {
		t.Error("Open has left its own output in the standard logger")
	}
}
