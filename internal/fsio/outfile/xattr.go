//go:build linux || darwin

package outfile

import (
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

func listAttrs(path string) []string {
	return strings.Split(string(sized(func(b []byte) (int, error) { return unix.Llistxattr(path, b) })), "\x00")
}

func getAttr(path, name string) []byte {
	return sized(func(b []byte) (int, error) { return unix.Lgetxattr(path, name, b) })
}

// sized calls read for the size, and then for the bytes. It returns nil after an error.
func sized(read func([]byte) (int, error)) []byte {
	n, err := read(nil)
	b := make([]byte, max(n, 0))
	if n > 0 {
		n, err = read(b)
	}
	if err != nil {
		return nil
	}
	return b[:n]
}

// setAttr removes the attribute if value is nil.
func setAttr(f *os.File, name string, value []byte) error {
	if value == nil {
		return unix.Fremovexattr(int(f.Fd()), name)
	}
	return unix.Fsetxattr(int(f.Fd()), name, value, 0)
}
