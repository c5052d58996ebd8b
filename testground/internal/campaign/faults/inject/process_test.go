//go:build linux && (amd64 || arm64)

package inject_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/campaign/faults/inject"
)

const subjectArgument = "subject"

func TestMain(m *testing.M) {
	inject.Enter()
	if slices.Contains(os.Args, subjectArgument) {
		subject()
		return
	}
	os.Exit(m.Run())
}

// subject makes one call of each kind in the folder "in", each on a new thread, and prints its error.
func subject() {
	var fd int
	var mapping []byte
	for _, call := range []func() error{
		func() error { return errors.Join(os.WriteFile("input", []byte("outside"), 0o600), os.Remove("input")) },
		func() error { return unix.Mkdir("in/d", 0o700) },
		func() (err error) { fd, err = unix.Open("in/f", unix.O_CREAT|unix.O_RDWR, 0o600); return err },
		func() error { _, err := unix.Write(fd, []byte("x")); return err },
		func() error { return unix.Ftruncate(fd, 10) },
		func() error { return unix.Fallocate(fd, 0, 0, 20) },
		func() (err error) { mapping, err = unix.Mmap(fd, 0, 20, unix.PROT_READ, unix.MAP_SHARED); return err },
		func() error { return unix.Msync(mapping, unix.MS_SYNC) },
		func() error { return unix.Fdatasync(fd) },
		func() (err error) { fd, err = unix.Open("in/d", unix.O_RDONLY, 0); return err },
		func() error { return unix.Linkat(unix.AT_FDCWD, "in/f", fd, "l", 0) },
		func() error { return unix.Renameat(fd, "l", fd, "m") },
		func() error { return unix.Unlinkat(fd, "m", 0) },
	} {
		result := make(chan error)
		go func() {
			runtime.LockOSThread()
			result <- call()
		}()
		fmt.Println(<-result)
	}
}

// run returns the subject's calls, and the results of those in the folder.
func run(t *testing.T, fault inject.Fault) ([]inject.Call, []string) {
	t.Helper()
	self, selfErr := os.Executable()
	dir, dirErr := filepath.EvalSymlinks(t.TempDir())
	root := filepath.Join(dir, "in")
	if err := errors.Join(selfErr, dirErr, os.Mkdir(root, 0o700)); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	p, err := inject.Start(t.Context(), process.Command{Path: self, Args: []string{subjectArgument}, Dir: dir, Stdout: &out}, root, fault)
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Wait(); err != nil {
		t.Fatal(err)
	}
	results := strings.Split(out.String(), "\n")
	if results[0] != "<nil>" {
		t.Errorf("%v: calls outside the folder: %s", fault, results[0])
	}
	return p.Calls(), results[1:]
}

func TestEachCallFails(t *testing.T) {
	calls, _ := run(t, inject.Fault{})
	const want = "[mkdir d create f write f truncate f allocate f map f sync f sync f open d link d/l rename d/m remove d/m]"
	if got := fmt.Sprint(calls); got != want {
		t.Fatalf("calls: %s, want %s", got, want)
	}
	hit := make(map[int]bool)
	for _, fault := range inject.Faults(calls) {
		calls, results := run(t, fault)
		first := slices.IndexFunc(calls, func(c inject.Call) bool { return c.Failed })
		if first < 0 || slices.Index(results, fault.Errno.Error()) != first {
			t.Fatalf("%v: call %d failed, but the results are %q", fault, first, results)
		}
		if got := fault.First(calls); got != calls[first] {
			t.Errorf("%v: First returns %v, but %v has failed", fault, got, calls[first])
		}
		hit[first] = true
	}
	if len(hit) != len(calls) {
		t.Errorf("%d of %d calls have failed", len(hit), len(calls))
	}
}

func TestLastingFault(t *testing.T) {
	for lasting, want := range map[bool]string{false: "[allocate f]", true: "[allocate f sync f sync f link d/l rename d/m]"} {
		calls, _ := run(t, inject.Fault{Errno: syscall.ENOSPC, N: 5, Lasting: lasting})
		failed := slices.DeleteFunc(calls, func(c inject.Call) bool { return !c.Failed })
		if got := fmt.Sprint(failed); got != want {
			t.Errorf("lasting %t: %s failed, want %s", lasting, got, want)
		}
	}
}
