//go:build !windows

package outfile

import (
	"errors"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
)

func TestOnlyARefusedFlushFallsBack(t *testing.T) {
	f, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for answer, want := range map[error]error{syscall.ENOTTY: nil, syscall.EINVAL: nil, syscall.ENOTSUP: nil, syscall.EIO: syscall.EIO, syscall.ENOSPC: syscall.ENOSPC} {
		if got := fallBack(f, answer); got != want {
			t.Errorf("after %v: %v, want %v", answer, got, want)
		}
	}
}

func TestOneFlushFollowsAllPushes(t *testing.T) {
	const count = 100
	for _, c := range []struct{ push, flush, want error }{{}, {push: syscall.EIO, want: syscall.EIO}, {flush: syscall.EIO, want: syscall.EIO}} {
		files, dir := make(map[*os.File]func(error) error), t.TempDir()
		for i := range count {
			open := os.Open
			if i%10 == 0 {
				open = func(dir string) (*os.File, error) { return os.CreateTemp(dir, "") }
			}
			f, err := open(dir)
			if err != nil {
				t.Fatal(err)
			}
			files[f] = func(err error) error { return err }
		}
		var pushes, flushes atomic.Int32
		err := flushOnce(files, func(*os.File) error { pushes.Add(1); return c.push }, func(f *os.File) error {
			if flushes.Add(1); pushes.Load() != count || isFolder(f) {
				t.Errorf("%s is flushed after %d pushes", f.Name(), pushes.Load())
			}
			return c.flush
		})
		if !errors.Is(err, c.want) || flushes.Load() != 1 {
			t.Errorf("%+v: %d flushes, %v", c, flushes.Load(), err)
		}
	}
}
