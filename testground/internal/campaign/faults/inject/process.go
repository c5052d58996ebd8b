//go:build linux && (amd64 || arm64)

package inject

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/p2pnode/p2pnode/internal/testbed/process"
)

// Process is a running command under a fault. Its methods are safe for concurrent use.
type Process struct {
	*process.Process
	root  string
	fault Fault

	mu      sync.Mutex // guards the following fields
	calls   []Call
	allowed int // calls that allow the fault's error
	paused  bool
}

// Start starts c, and applies the fault to its calls on root and the files below. Paths are compared as the command
// spells them, so root must contain no symbolic link. The command is killed when ctx ends.
func Start(ctx context.Context, c process.Command, root string, fault Fault) (*Process, error) {
	self, selfErr := os.Executable()
	program, programErr := exec.LookPath(c.Path)
	root, rootErr := filepath.Abs(root)
	if err := errors.Join(selfErr, programErr, rootErr); err != nil {
		return nil, fmt.Errorf("start %s: %w", c, err)
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("start %s: %w", c, err)
	}
	defer unix.Close(pair[0])
	theirs := os.NewFile(uintptr(pair[1]), "socket")
	c.Path, c.Args, c.Files = self, append([]string{enterArgument, program}, c.Args...), []*os.File{theirs}
	started, err := process.Start(ctx, c)
	theirs.Close()
	if err != nil {
		return nil, err
	}
	listener, err := receive(pair[0])
	if err != nil {
		started.Kill()
		return nil, fmt.Errorf("filter the calls of %s: %w\n%s", program, err, started.Tail())
	}
	p := &Process{Process: started, root: root, fault: fault}
	go p.supervise(listener)
	return p, nil
}

// receive returns the descriptor that Enter sends.
func receive(socket int) (int, error) {
	control := make([]byte, unix.CmsgSpace(4))
	_, size, _, _, err := unix.Recvmsg(socket, make([]byte, 1), control, unix.MSG_CMSG_CLOEXEC)
	if err != nil {
		return 0, err
	}
	messages, err := unix.ParseSocketControlMessage(control[:size])
	if err != nil || len(messages) == 0 {
		return 0, errors.New("no listener has arrived")
	}
	descriptors, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return 0, err
	}
	return descriptors[0], nil
}

// Calls returns the calls so far, in the order of their arrival.
func (p *Process) Calls() []Call {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.calls)
}

// Pause lets all calls pass uncounted until resume is called.
func (p *Process) Pause() (resume func()) {
	set := func(paused bool) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.paused = paused
	}
	set(true)
	return func() { set(false) }
}

// A verdict answers a request: the kernel's struct seccomp_notif_resp.
type verdict struct {
	id    uint64
	_     int64
	errno int32 // negative
	flags uint32
}

// supervise answers requests until the command and its children have ended.
func (p *Process) supervise(listener int) {
	defer unix.Close(listener)
	// This spares each call a change of processor. Kernels before 6.6 refuse it.
	_ = unix.IoctlSetInt(listener, unix.SECCOMP_IOCTL_NOTIF_SET_FLAGS, unix.SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP)
	table := signatures()
	for awaitRequest(listener) {
		var r request
		if ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&r)) != nil {
			continue // a signal has withdrawn the call
		}
		v := verdict{id: r.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE}
		if p.record(table[r.number](&r)) {
			v = verdict{id: r.id, errno: -int32(p.fault.Errno)}
		}
		_ = ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&v)) // the caller may have been killed
	}
}

// awaitRequest reports false once no process has the filter.
func awaitRequest(listener int) bool {
	for {
		events := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}}
		_, err := unix.Poll(events, -1)
		interrupted := err == unix.EINTR || events[0].Revents == unix.POLLERR // the latter while it waited for the filter's lock
		if !interrupted {
			return events[0].Revents&unix.POLLIN != 0
		}
	}
}

func ioctl(fd int, operation uintptr, argument unsafe.Pointer) error {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), operation, uintptr(argument))
		if errno == 0 {
			return nil
		}
		if errno != unix.EINTR {
			return errno
		}
	}
}

// record counts a call if its file is below the root, and reports whether it must fail.
func (p *Process) record(kind Kind, path string) bool {
	relative, err := filepath.Rel(p.root, path)
	if err != nil || !filepath.IsLocal(relative) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.paused {
		return false
	}
	call := Call{Kind: kind, Path: relative}
	if kind.Allows(p.fault.Errno) {
		p.allowed++
		call.Failed = p.allowed == p.fault.N || (p.fault.Lasting && p.allowed > p.fault.N)
	}
	p.calls = append(p.calls, call)
	return call.Failed
}
