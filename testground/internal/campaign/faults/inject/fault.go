//go:build linux && (amd64 || arm64)

package inject

import (
	"fmt"
	"slices"
	"syscall"
)

// A Kind is a family of system calls with the same effect.
type Kind string

// The kinds of calls.
const (
	Open     Kind = "open"
	Create   Kind = "create" // an open that may make the file
	Write    Kind = "write"
	Sync     Kind = "sync" // of a file, a folder, a mapping or a file system
	Truncate Kind = "truncate"
	Allocate Kind = "allocate"
	Map      Kind = "map"
	Rename   Kind = "rename"
	Remove   Kind = "remove"
	Mkdir    Kind = "mkdir"
	Link     Kind = "link" // hard or symbolic
)

// Errnos returns the errors that a Fault can have.
func Errnos() []syscall.Errno {
	return []syscall.Errno{syscall.ENOSPC, syscall.EIO, syscall.EMFILE, syscall.ENOMEM}
}

// Allows reports whether calls of the kind can fail with errno.
func (k Kind) Allows(errno syscall.Errno) bool {
	switch errno {
	case syscall.ENOSPC:
		return !slices.Contains([]Kind{Open, Map, Remove}, k)
	case syscall.EIO:
		return k != Map
	case syscall.EMFILE:
		return k == Open || k == Create
	case syscall.ENOMEM:
		return k == Map
	}
	return false
}

// A Call is a system call on a file below the chosen folder.
type Call struct {
	Kind   Kind
	Path   string // relative to that folder; the new name for Rename and Link
	Failed bool   // by the fault
}

func (c Call) String() string { return string(c.Kind) + " " + c.Path }

// A Fault chooses the calls that fail. The zero Fault fails none.
type Fault struct {
	Errno   syscall.Errno
	N       int  // the first call to fail, counted from 1 among those that allow Errno
	Lasting bool // the later ones of them fail too
}

// String returns a name such as ENOSPC-12-once.
func (f Fault) String() string {
	names := map[syscall.Errno]string{syscall.ENOSPC: "ENOSPC", syscall.EIO: "EIO", syscall.EMFILE: "EMFILE", syscall.ENOMEM: "ENOMEM"}
	if f.Lasting {
		return fmt.Sprintf("%s-%d-lasting", names[f.Errno], f.N)
	}
	return fmt.Sprintf("%s-%d-once", names[f.Errno], f.N)
}

// First returns the call at which the fault would begin in a run with these calls, or the zero Call.
func (f Fault) First(calls []Call) Call {
	n := 0
	for _, c := range calls {
		if !c.Kind.Allows(f.Errno) {
			continue
		}
		n++
		if n == f.N {
			return c
		}
	}
	return Call{}
}

// Faults returns every fault that would hit a run with these calls.
func Faults(calls []Call) []Fault {
	var faults []Fault
	for _, errno := range Errnos() {
		n := 0
		for _, c := range calls {
			if c.Kind.Allows(errno) {
				n++
				faults = append(faults, Fault{errno, n, false}, Fault{errno, n, true})
			}
		}
	}
	return faults
}
