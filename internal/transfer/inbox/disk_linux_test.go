package inbox

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestAnInboxWaitsForItsDisk(t *testing.T) {
	for _, below := range []string{".", "photos/inbox"} {
		disk := t.TempDir()
		mount := func() error { return syscall.Mount("none", disk, "tmpfs", 0, "size=1m") }
		if err := mount(); err != nil {
			t.Skipf("cannot mount a disk: %v", err)
		}
		defer syscall.Unmount(disk, syscall.MNT_DETACH)
		in, err := Open(filepath.Join(disk, below), t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer in.Close()

		if err := syscall.Unmount(disk, syscall.MNT_DETACH); err != nil {
			t.Fatal(err)
		}
		_, err = in.OpenPart("a", os.O_CREATE)
		if left, _ := os.ReadDir(disk); !errors.Is(err, fs.ErrNotExist) || len(left) > 0 {
			t.Errorf("%s without its disk: got %v and the files %v, want ErrNotExist and none", below, err, left)
		}

		if err := mount(); err != nil {
			t.Fatal(err)
		}
		part, err := in.OpenPart("a", os.O_CREATE)
		if err != nil {
			t.Fatalf("%s with its disk again: %v", below, err)
		}
		part.Close()
	}
}
