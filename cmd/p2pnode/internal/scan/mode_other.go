//go:build !linux && !darwin && !freebsd

package scan

import (
	"io/fs"
	"runtime"
)

// hasModes reports whether the permissions of a path are its own.
func hasModes(string, fs.FileInfo) bool { return runtime.GOOS != "windows" }
