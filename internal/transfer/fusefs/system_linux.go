package fusefs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// errStale is the answer of a mount whose process has died.
const errStale = unix.ENOTCONN

// checkFUSE says what is missing for a mount.
func checkFUSE() error {
	if _, err := os.Stat("/dev/fuse"); err != nil {
		return fmt.Errorf("%w: there is no /dev/fuse; install the package fuse3, and start a container with --device /dev/fuse --cap-add SYS_ADMIN", ErrNoFUSE)
	}
	if err := unix.Access("/dev/fuse", unix.R_OK|unix.W_OK); err != nil {
		return fmt.Errorf("%w: open /dev/fuse: %v; install the package fuse3, which opens it to all users", ErrNoFUSE, err)
	}
	if os.Geteuid() != 0 && fusermount() == "" { // root needs no program
		return fmt.Errorf("%w: there is no fusermount3; install the package fuse3", ErrNoFUSE)
	}
	return nil
}

// fusermount returns the program that mounts for users, or "".
func fusermount() string {
	for _, name := range []string{"fusermount3", "/bin/fusermount3", "fusermount", "/bin/fusermount"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}

// detach unmounts a folder, even if programs still use it.
func detach(dir string) error {
	err := unix.Unmount(dir, unix.MNT_DETACH)
	if program := fusermount(); errors.Is(err, unix.EPERM) && program != "" {
		if said, err := exec.Command(program, "-u", "-z", "--", dir).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, bytes.TrimSpace(said))
		}
		return nil
	}
	return err
}

// isToldToStop reports whether a signal that asks a program to end waits for the caller of a request. If the caller cannot be
// seen, it goes by the kernel's interrupt.
func isToldToStop(request context.Context) bool {
	caller, _ := fuse.FromContext(request)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", caller.Pid))
	if err != nil {
		return request.Err() != nil
	}

	masks := make(map[string]uint64)
	for line := range strings.Lines(string(status)) {
		name, value, _ := strings.Cut(line, ":")
		masks[name], _ = strconv.ParseUint(strings.TrimSpace(value), 16, 64) // other lines are not used
	}
	const stops = 1<<(unix.SIGHUP-1) | 1<<(unix.SIGINT-1) | 1<<(unix.SIGQUIT-1) | 1<<(unix.SIGKILL-1) | 1<<(unix.SIGTERM-1)
	return (masks["SigPnd"]|masks["ShdPnd"])&^masks["SigBlk"]&stops != 0
}
