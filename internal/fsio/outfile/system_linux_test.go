package outfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Root could replace a device by a file, and everybody would write to that from then on.
func TestDevice(t *testing.T) {
	path := filepath.Join(t.TempDir(), "null") // one of its own, not that of the machine
	if err := syscall.Mknod(path, syscall.S_IFCHR|0o666, 1<<8|3); err != nil {
		t.Skip("making a device:", err)
	}
	if err := Write(path, []byte("gone"), Options{}); err != nil {
		t.Skip("writing to a device of one's own:", err) // nodev
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Type() != fs.ModeDevice|fs.ModeCharDevice {
		t.Errorf("the device is now %v, %v", info, err)
	}
}

// A single file that is mounted, as containers get their configuration.
func TestMountedFile(t *testing.T) {
	dir := t.TempDir()
	from, at := filepath.Join(dir, "from"), filepath.Join(dir, "at")
	put(t, from, "longer than the new one", 0o644)
	put(t, at, "", 0o644)
	if err := syscall.Mount(from, at, "", syscall.MS_BIND, ""); err != nil {
		t.Skip("mounting:", err)
	}
	defer syscall.Unmount(at, syscall.MNT_DETACH)
	if err := Write(at, []byte("new"), Options{}); err != nil {
		t.Fatal(err)
	}
	want(t, from, "new")
	if got := names(t, dir); len(got) != 2 {
		t.Errorf("left %v", got)
	}
}

// Root can write to what belongs to others, and they go on with it.
func TestOwnerStays(t *testing.T) {
	dir := t.TempDir()
	old := filepath.Join(dir, "old")
	put(t, old, "old", 0o600)
	if err := errors.Join(os.Chown(old, 12345, 12346), os.Chown(dir, 12347, 12348)); err != nil {
		t.Skip("giving a file away:", err)
	}
	for name, test := range map[string]struct {
		o        Options
		uid, gid uint32
	}{
		"old": {Options{FolderOwner: true}, 12345, 12346},
		"new": {Options{FolderOwner: true}, 12347, 12348},
		"own": {Options{}, uint32(os.Geteuid()), uint32(os.Getegid())},
	} {
		path := filepath.Join(dir, name)
		if err := Write(path, []byte("new"), test.o); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if st := info.Sys().(*syscall.Stat_t); st.Uid != test.uid || st.Gid != test.gid {
			t.Errorf("%s: owner is now %d:%d", name, st.Uid, st.Gid)
		}
	}
}
