// Package inject starts a command and makes chosen calls of it fail: those that open, write, sync, truncate, map,
// rename or remove a file. It needs Linux 5.19 on amd64 or arm64, and no privilege.
//
// A seccomp filter hands each such call to the starting process, which counts the calls of all threads and children of
// the command in one sequence. A failed call does nothing but return its error. The filter is installed by a second run
// of the starting program, whose main or TestMain must therefore begin with Enter.
//
// Invariant: a call fails only in the started command, and only on a file below the chosen folder.
package inject
