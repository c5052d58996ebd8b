package scan

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestOnlyNeededModesAreRecorded(t *testing.T) {
	name := filepath.Join(t.TempDir(), "file")
	for mode, want := range map[fs.FileMode]int64{0o644: 0, 0o664: 0, 0o444: 0, 0o755: 0o755, 0o775: 0o755, 0o600: 0o600, 0o640: 0o640, 0o700: 0o700} {
		must.Do(errors.Join(os.RemoveAll(name), os.WriteFile(name, nil, 0o600), os.Chmod(name, mode)))
		if got := packed(t, New(Options{NeededModes: true}), Source{Path: name})[0].Mode; got != want {
			t.Errorf("mode %o is recorded as %o, want %o", mode, got, want)
		}
	}
}

func TestVolumesWithoutModes(t *testing.T) {
	for _, c := range []struct {
		kind   uint32
		device uint64
		mode   fs.FileMode
		want   bool
	}{
		{unix.EXT4_SUPER_MAGIC, unix.Mkdev(8, 1), 0o777, true},
		{unix.MSDOS_SUPER_MAGIC, unix.Mkdev(8, 1), 0o755, false},
		{unix.SMB2_SUPER_MAGIC, unix.Mkdev(0, 50), 0o755, false},
		{unix.FUSE_SUPER_MAGIC, unix.Mkdev(8, 1), 0o755, false},
		{unix.FUSE_SUPER_MAGIC, unix.Mkdev(0, 50), 0o755, true},
		{unix.V9FS_MAGIC, unix.Mkdev(0, 50), 0o777, false},
		{unix.V9FS_MAGIC, unix.Mkdev(0, 50), 0o555, false},
	} {
		if got := volumeHasModes(c.kind, c.device, c.mode); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
