package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// What goes to /dev/null is not to be kept; the device is. Root could replace it, and
// every program of the machine would write to a file from then on.
func TestGetToDevice(t *testing.T) {
	dir := t.TempDir()
	repo, null, file := filepath.Join(dir, "repo"), filepath.Join(dir, "null"), filepath.Join(dir, "file")
	if err := syscall.Mknod(null, syscall.S_IFCHR|0o666, 1<<8|3); err != nil { // not that of the machine
		t.Skip("making a device:", err)
	}
	if err := os.WriteFile(null, []byte("x"), 0); err != nil {
		t.Skip("writing to it:", err)
	}
	if err := os.WriteFile(file, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	program("--repo", repo, "init")
	_, cid, _ := program("--repo", repo, "add", "-q", file)
	program("--repo", repo, "doc", "create", "--public", "notes")
	for _, args := range [][]string{{"get", strings.TrimSpace(cid), "-o", null}, {"doc", "export", "notes", null}} {
		if code, _, stderr := program(append([]string{"--repo", repo}, args...)...); code != 0 {
			t.Errorf("%v: exit %d: %s", args, code, stderr)
		}
		if info, err := os.Lstat(null); err != nil || info.Mode().Type() != fs.ModeDevice|fs.ModeCharDevice {
			t.Fatalf("%v: the device is now %v, %v", args, info, err)
		}
	}
}
