// Package errno classifies the errors of system calls. Portable code must not compare an error with
// syscall.EADDRINUSE or its relatives: on Windows these constants are invented values that no call
// returns, so the comparison compiles and never matches.
//
// Errors that package io/fs names, such as fs.ErrNotExist, are portable already and are not here.
//
// Invariant: outside this package, only files built for specific systems name an error number.
//
// Sources: the zerrors files of packages syscall and golang.org/x/sys/windows.
package errno

import (
	"errors"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

// Kind is a cause of failure that each system reports by its own numbers.
type Kind int

// The kinds.
const (
	AddrInUse       Kind = iota + 1 // of a listener: another program or the system has the port
	ConnRefused                     // the host answers, and nothing listens on the port
	NetUnreachable                  // this machine has no route to the network
	HostUnreachable                 // the network has no route to the host
	TimedOut                        // the system gave up connecting
	DiskFull                        // the volume or the user's quota is exhausted
	ReadOnly                        // the volume takes no writes
	Busy                            // the file is a mount point
	NotFolder                       // a part of the path is a file
	OtherMount                      // a rename cannot cross mounts
	InUse                           // another program has the file open, which matters only on Windows
	BadDevice                       // the device cannot read or write, as at a bad sector
	Exhausted                       // the process or the system has run out of file descriptors or memory
	Invalid                         // the call refuses an argument
)

// Is reports whether err, or an error that it wraps, is of kind k. Winsock's numbers are beyond those
// of every Unix and match on every system, so callers can be tested with them anywhere.
func Is(err error, k Kind) bool {
	system := runtime.GOOS
	if strings.HasPrefix(runtime.GOARCH, "mips") {
		system += "/mips" // Linux keeps the numbers of IRIX there
	}
	return is(system, err, k)
}

func is(system string, err error, k Kind) bool {
	return slices.ContainsFunc(numbersOf(k).on(system), func(n syscall.Errno) bool { return errors.Is(err, n) })
}

// numbers are the error numbers of one kind. They are written out, so that each system's
// classification can be tested on any host.
type numbers struct {
	linux, darwin, winsock, win32 list
	other                         list // for the remaining Unix systems, as compiled
}

type list = []syscall.Errno

func (n numbers) on(system string) list {
	switch system {
	case "linux":
		return slices.Concat(n.linux, n.winsock)
	case "darwin":
		return slices.Concat(n.darwin, n.winsock)
	case "windows":
		return slices.Concat(n.win32, n.winsock)
	}
	return slices.Concat(n.other, n.winsock)
}

// numbersOf is the table. A connect on Windows is overlapped I/O, and may fail with a Win32 code.
func numbersOf(k Kind) numbers {
	switch k {
	case AddrInUse:
		// Windows has no privileged ports. WSAEACCES is a port that is held exclusively, or that
		// Hyper-V or WSL has reserved.
		return numbers{linux: list{98}, darwin: list{48}, other: list{syscall.EADDRINUSE},
			winsock: list{10048, 10013}} // WSAEADDRINUSE, WSAEACCES
	case ConnRefused:
		return numbers{linux: list{111}, darwin: list{61}, other: list{syscall.ECONNREFUSED},
			winsock: list{10061}, win32: list{1225, 1234}} // ERROR_CONNECTION_REFUSED, ERROR_PORT_UNREACHABLE
	case NetUnreachable:
		return numbers{linux: list{101}, darwin: list{51}, other: list{syscall.ENETUNREACH},
			winsock: list{10051}, win32: list{1231}} // ERROR_NETWORK_UNREACHABLE
	case HostUnreachable:
		return numbers{linux: list{113}, darwin: list{65}, other: list{syscall.EHOSTUNREACH},
			winsock: list{10065}, win32: list{1232}} // ERROR_HOST_UNREACHABLE
	case TimedOut:
		return numbers{linux: list{110}, darwin: list{60}, other: list{syscall.ETIMEDOUT},
			winsock: list{10060}, win32: list{121}} // ERROR_SEM_TIMEOUT
	case DiskFull:
		return numbers{linux: list{28, 122}, darwin: list{28, 69}, other: list{syscall.ENOSPC, syscall.EDQUOT},
			win32: list{112, 39, 1295}} // ERROR_DISK_FULL, ERROR_HANDLE_DISK_FULL, ERROR_DISK_QUOTA_EXCEEDED
	case ReadOnly:
		return numbers{linux: list{30}, darwin: list{30}, other: list{syscall.EROFS},
			win32: list{19}} // ERROR_WRITE_PROTECT
	case Busy:
		return numbers{linux: list{16}, darwin: list{16}, other: list{syscall.EBUSY},
			win32: list{170}} // ERROR_BUSY
	case InUse:
		return numbers{win32: list{32, 33, 1224}} // ERROR_SHARING_VIOLATION, ERROR_LOCK_VIOLATION, ERROR_USER_MAPPED_FILE
	case BadDevice:
		return numbers{linux: list{5}, darwin: list{5}, other: list{syscall.EIO},
			win32: list{23, 1117}} // ERROR_CRC, ERROR_IO_DEVICE
	case Exhausted:
		return numbers{linux: list{24, 23, 12}, darwin: list{24, 23, 12}, other: list{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM},
			win32: list{4, 8, 14, 1450}} // ERROR_TOO_MANY_OPEN_FILES, _NOT_ENOUGH_MEMORY, _OUTOFMEMORY, _NO_SYSTEM_RESOURCES
	case Invalid:
		return numbers{linux: list{22}, darwin: list{22}, other: list{syscall.EINVAL},
			win32: list{87}} // ERROR_INVALID_PARAMETER
	case NotFolder:
		return numbers{linux: list{20}, darwin: list{20}, other: list{syscall.ENOTDIR},
			win32: list{267}} // ERROR_DIRECTORY
	case OtherMount:
		return numbers{linux: list{18}, darwin: list{18}, other: list{syscall.EXDEV},
			win32: list{17}} // ERROR_NOT_SAME_DEVICE
	}
	return numbers{}
}
