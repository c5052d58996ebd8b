package disk_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ipfs/go-cid"
	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/blockstore/storetest"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

// FS_IOC_SHUTDOWN of linux/fs.h, and its way that writes nothing more, not even
// the journal: what a power failure leaves.
const (
	fsShutdown    = 0x8004587d
	fsNoLogFlush  = 2
	powerDiskSize = 512 << 20
)

// TestPowerLoss takes the power from an ext4 file system while writers write to
// it, and looks for what they were promised.
func TestPowerLoss(t *testing.T) {
	testbed.SlowUnderRace(t)
	if os.Getuid() != 0 {
		t.Log("not root: no file system can be mounted, so power loss is not tested here")
		if os.Getenv("CI") != "" {
			t.Error("the CI must run this as root")
		}
		return
	}
	cycles := 2 * *times
	img, dir := filepath.Join(t.TempDir(), "disk.img"), t.TempDir()
	if err := os.WriteFile(img, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(img, powerDiskSize); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { exec.Command("umount", "-l", dir).Run() }) // an error if all went well
	run(t, "mkfs.ext4", "-q", "-F", img)
	var acked []cid.Cid
	for i := range cycles {
		run(t, "mount", "-o", "loop", img, dir)
		acked = append(acked, killWriter(t, filepath.Join(dir, "store"), 1+rand.IntN(500), func() { powerOff(t, dir) })...)
		run(t, "umount", dir)
		powerOn(t, img, dir)
		s, err := disk.Open(filepath.Join(dir, "store"), killOptions)
		if err != nil {
			t.Errorf("cycle %d: %v", i, err)
		} else {
			checkAcked(t, s, i, acked)
			mustClose(t, s)
		}
		run(t, "umount", dir)
		if t.Failed() {
			return
		}
	}
	t.Logf("%d power losses, %d blocks acknowledged", cycles, len(acked))
}

func powerOff(t *testing.T, dir string) {
	t.Helper()
	d, err := os.Open(dir)
	if err != nil {
		t.Error(err)
		return
	}
	defer d.Close()
	if err := unix.IoctlSetPointerInt(int(d.Fd()), fsShutdown, fsNoLogFlush); errors.Is(err, unix.ENOSYS) {
		t.Log("qemu-user cannot shut down a file system, so this cycle is only a kill")
	} else if err != nil {
		t.Errorf("shut %s down: %v", dir, err)
	}
}

// powerOn replaces img with a copy and mounts that. A mount namespace that another
// process created meanwhile keeps the dead file system alive, and mount would
// return that one for the same file.
func powerOn(t *testing.T, img, dir string) {
	t.Helper()
	copied := img + ".copy"
	run(t, "cp", "--sparse=always", img, copied)
	if err := os.Rename(copied, img); err != nil {
		t.Fatal(err)
	}
	run(t, "mount", "-o", "loop", img, dir)
}

func run(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v: %s", name, args, err, out)
	}
}

// TestReadOnlyFileSystem: a store on one is opened for reading, clean or not.
func TestReadOnlyFileSystem(t *testing.T) {
	dir := t.TempDir()
	if !mount(t, dir, "128m") {
		return
	}
	bs := storetest.NewBlocks(t, 20, 300)
	s := open(t, filepath.Join(dir, "clean"), disk.Options{})
	put(t, s, bs...)
	mustClose(t, s)
	copyTree(t, filepath.Join(dir, "killed"), aheadOfIndex(t, bs[:10], bs[10:]))
	run(t, "mount", "-o", "remount,ro", dir)
	for _, name := range []string{"clean", "killed"} {
		s := open(t, filepath.Join(dir, name), disk.Options{})
		mustHave(t, s, bs...)
		if !s.Stats().ReadOnly {
			t.Errorf("%s store is not read-only", name)
		}
		if err := s.Put(t.Context(), bs[0]); !errors.Is(err, disk.ErrReadOnly) {
			t.Errorf("Put: %v", err)
		}
		mustClose(t, s)
	}
	if s, err := disk.Open(filepath.Join(dir, "none"), disk.Options{}); err == nil {
		t.Errorf("a store that was not there was opened: %+v", s.Stats())
		s.Close()
	}
}
