package cli

import (
	"os"
	"testing"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/cli/env"
)

// What can be added can be fetched: 300 folders inside each other too.
func TestDeepFolders(t *testing.T) {
	t.Setenv(env.RepoVar, t.TempDir())
	t.Chdir(t.TempDir())
	path := "a"
	for range 300 {
		path += "/b"
	}
	if err := os.MkdirAll(path, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path+"/file", []byte("deep"), 0o600); err != nil {
		t.Fatal(err)
	}
	code, root, stderr := program("add", "-q", "a")
	if code != 0 {
		t.Fatalf("add: exit %d: %s", code, stderr)
	}
	if code, _, stderr := program("get", root[:len(root)-1], "-o", "a2"); code != 0 {
		t.Fatalf("get: exit %d: %s", code, stderr)
	}
	if text, err := os.ReadFile("a2" + path[1:] + "/file"); string(text) != "deep" {
		t.Errorf("got %q, %v", text, err)
	}
}
