package live

import (
	"os"
	"syscall"
	"testing"
)

func TestEditOfTheSameSizeAndTime(t *testing.T) {
	s := newSource(t, "a", "not UTF-8 \xff")
	s.want(2, 2, 0)
	then := ok(os.Stat(s.path("a"))).ModTime()
	s.write("a", "b")
	ok(0, os.Chtimes(s.path("a"), then, then))
	s.want(2, 1, 0)
}

func TestUnmountedDiskDeletesNothing(t *testing.T) {
	s := newSource(t)
	for _, dir := range []string{s.dir, s.path("disk")} {
		ok(0, os.Mkdir(dir, 0o777))
		if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
			t.Skip("cannot mount:", err)
		}
		defer syscall.Unmount(dir, syscall.MNT_DETACH)
	}
	for _, at := range []string{"a", "b", "c", "disk/d"} {
		s.write(at, at)
	}
	s.want(4, 4, 0)
	ok(0, syscall.Unmount(s.path("disk"), syscall.MNT_DETACH))
	s.write("a", "new text")
	s.restart()
	s.want(4, 1, 0)
	ok(0, os.Remove(s.path("disk"))) // as an automounter does
	s.wantRefusal("not to be mounted")
	ok(0, syscall.Unmount(s.dir, syscall.MNT_DETACH))
	s.options.Watch.AllowDeletes = true
	s.restart()
	s.wantRefusal("not to be mounted")
}
