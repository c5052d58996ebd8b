package live

import (
	"os"
	"syscall"
	"testing"

	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestEditOfTheSameSizeAndTime(t *testing.T) {
	s := newSource(t, "a", "not UTF-8 \xff")
	s.wantVersion(counts{files: 2, hashed: 2})
	then := must.Get(os.Stat(s.path("a"))).ModTime()
	s.write("a", "b")
	must.Do(os.Chtimes(s.path("a"), then, then))
	s.wantVersion(counts{files: 2, hashed: 1})
}

func TestUnmountedDiskDeletesNothing(t *testing.T) {
	s := newSource(t)
	for _, dir := range []string{s.dir, s.path("disk")} {
		must.Do(os.Mkdir(dir, 0o777))
		if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
			t.Skip("cannot mount:", err)
		}
		defer syscall.Unmount(dir, syscall.MNT_DETACH)
	}
	for _, at := range []string{"a", "b", "c", "disk/d"} {
		s.write(at, at)
	}
	s.wantVersion(counts{files: 4, hashed: 4})
	must.Do(syscall.Unmount(s.path("disk"), syscall.MNT_DETACH))
	s.write("a", "new text")
	s.restart()
	s.wantVersion(counts{files: 4, hashed: 1})
	must.Do(os.Remove(s.path("disk"))) // as an automounter does
	s.wantRefusal("not to be mounted")
	must.Do(syscall.Unmount(s.dir, syscall.MNT_DETACH))
	s.options.Watch.AllowDeletes = true
	s.restart()
	s.wantRefusal("not to be mounted")
}

func TestEveryWriteThroughAMappingIsPublished(t *testing.T) {
	for _, system := range []string{"that of the test", "tmpfs", "overlay"} {
		t.Run(system, func(t *testing.T) {
			s := newSource(t)
			must.Do(os.Mkdir(s.dir, 0o777))
			if system != "that of the test" {
				options := map[string]string{"overlay": "lowerdir=" + t.TempDir() + ",upperdir=" + t.TempDir() + ",workdir=" + t.TempDir()}
				if err := syscall.Mount(system, s.dir, system, 0, options[system]); err != nil {
					t.Skip("cannot mount:", err)
				}
				defer syscall.Unmount(s.dir, syscall.MNT_DETACH)
			}

			s.write("readings", "-----")
			f := must.Get(os.OpenFile(s.path("readings"), os.O_RDWR, 0))
			defer f.Close()
			mapped := must.Get(syscall.Mmap(int(f.Fd()), 0, 5, syscall.PROT_WRITE, syscall.MAP_SHARED))
			defer syscall.Munmap(mapped)
			for _, text := range []string{"first", "later", "final"} {
				copy(mapped, text)
				s.wantVersion(counts{files: 1, hashed: 1})
				s.wantFiles("readings=" + text)
			}
			s.wantNoVersion()
		})
	}
}

func TestChangesOfExcludedFilesStartNoScan(t *testing.T) {
	s := newSource(t, "busy/x.log", "busy/a", "end/mark")
	s.write(".gitignore", "*.log")
	s.rerun(ignore.Options{Git: true}, false)
	s.wantVersion(counts{files: 3, hashed: 3})
	s.wantNoVersion()

	s.write("busy/x.log", "a line")
	s.write("busy/y.log", "a line")
	s.write("end/mark", "changed")
	events := s.o.Watch.Events
	testbed.Await(t, patience, "the last event", func() bool { return events.Enter(s.path("end")) })
	if events.Enter(s.path("busy")) {
		t.Error("the folder of the logs is no longer calm")
	}
}
