//go:build !unix

package assemble

import (
	"io/fs"
	"os"
)

const openFlags = 0

// permits is true, since no other process can pass a file here.
func permits(*os.File, bool) bool { return true }

func sameOwner(_, _ fs.FileInfo) bool { return true }
