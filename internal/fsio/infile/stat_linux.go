package infile

import (
	"io/fs"
	"syscall"
	"time"
)

// ChangeTime is when a file was last written, renamed or given other attributes. Unlike the time
// of modification, programs cannot set it back. info must come from package os.
func ChangeTime(info fs.FileInfo) time.Time {
	return time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix())
}

// isGenerated reports whether a file has no storage, as those of /proc and /sys.
func isGenerated(info fs.FileInfo) bool { return info.Sys().(*syscall.Stat_t).Blocks == 0 }
