package scan

import (
	"io/fs"
	"runtime"
)

// modeOf returns the permissions to record for a path, or 0 for none.
func (o Options) modeOf(name string, info fs.FileInfo) fs.FileMode {
	switch {
	case o.Mode && runtime.GOOS == "windows" && info.IsDir():
		// A folder's read-only attribute forbids nothing: it is set on folders with an icon of their own, such as Pictures.
		return fs.ModePerm
	case o.Mode:
		return info.Mode().Perm()
	case o.NeededModes:
		return NeededMode(name, info)
	}
	return 0
}

// NeededMode returns the permissions without which the copy of a file or folder would not run, or would be open to
// more users. It is 0 for all others, which so keep the CID that they have without modes, and on a volume that only
// pretends to have modes.
func NeededMode(name string, info fs.FileInfo) fs.FileMode {
	const othersRead, ownerExecutes = 0o004, 0o100
	var needed fs.FileMode
	switch mode := info.Mode().Perm(); {
	case !info.IsDir() && !info.Mode().IsRegular():
	case mode&othersRead == 0:
		needed = mode
	case !info.IsDir() && mode&ownerExecutes != 0:
		needed = 0o755 // the same under every umask that hides nothing
	}
	if needed == 0 || !hasModes(name, info) {
		return 0
	}
	return needed
}
