package mount

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestDisksAndBoundFoldersAreMountPoints(t *testing.T) {
	disk := t.TempDir()
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=1m"); err != nil {
		t.Skip("mount:", err)
	}
	defer unix.Unmount(disk, unix.MNT_DETACH)

	plain, bound, link := filepath.Join(disk, "plain"), filepath.Join(disk, "bound"), filepath.Join(disk, "link")
	err := errors.Join(os.Mkdir(plain, 0o700), os.Mkdir(bound, 0o700), os.Symlink(".", link), unix.Mount(plain, bound, "", unix.MS_BIND, ""))
	if err != nil {
		t.Fatal(err)
	}

	for dir, want := range map[string]bool{disk: true, bound: true, link: true, plain: false, plain + "/absent": false} {
		if IsPoint(dir) != want {
			t.Errorf("IsPoint(%s) is not %t", dir, want)
		}
	}
	if !beginsDevice(disk) || !beginsDevice(link) || beginsDevice(plain) {
		t.Error("the devices alone give another answer")
	}
	for dir, want := range map[string]string{plain: disk, bound: bound, "/": ""} {
		if got := PointOf(dir); got != want {
			t.Errorf("PointOf(%s) is %q, want %q", dir, got, want)
		}
	}
}
