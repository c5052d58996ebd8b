//go:build linux && (amd64 || arm64)

package inject

import (
	"fmt"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// enterArgument precedes the command in the arguments of the second run.
	enterArgument = "-inject.enter"
	// parentSocket is the descriptor over which the second run sends the filter's listener.
	parentSocket = 3
)

// Enter returns at once, unless Start has started this process. Then it installs the filter and becomes the command.
func Enter() {
	if len(os.Args) < 3 || os.Args[1] != enterArgument {
		return
	}
	err := enter(os.Args[2:])
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

func enter(command []string) error {
	runtime.LockOSThread() // a filter belongs to one thread, and passes to the program that the thread executes
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("give up new privileges: %w", err)
	}
	code := filter()
	program := unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]}
	// Without the second flag, each signal of Go's scheduler would restart a waiting call, which would count twice.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
	listener, _, errno := unix.RawSyscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return fmt.Errorf("install a seccomp filter: %w", errno)
	}
	if err := unix.Sendmsg(parentSocket, []byte{0}, unix.UnixRights(int(listener)), nil, 0); err != nil {
		return fmt.Errorf("send the filter's listener: %w", err)
	}
	unix.CloseOnExec(parentSocket)
	err := unix.Exec(command[0], command, os.Environ())
	return fmt.Errorf("execute %s: %w", command[0], err)
}

// filter returns a BPF program that reports the calls of the table, except mappings of plain memory.
func filter() []unix.SockFilter {
	const (
		numberOffset = 0 // in struct seccomp_data
		flagsOffset  = 16 + 3*8
	)
	load := func(offset uint32) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: offset}
	}
	skipUnless := func(test uint16, value uint32, count uint8) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_JMP | test | unix.BPF_K, K: value, Jf: count}
	}
	allow := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW}
	report := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF}

	code := []unix.SockFilter{
		load(numberOffset),
		skipUnless(unix.BPF_JEQ, unix.SYS_MMAP, 4),
		load(flagsOffset),
		skipUnless(unix.BPF_JSET, unix.MAP_ANONYMOUS, 1),
		allow,
		report,
	}
	for number := range signatures() {
		code = append(code, skipUnless(unix.BPF_JEQ, uint32(number), 1), report)
	}
	return append(code, allow)
}
