package infile

import (
	"io/fs"
	"syscall"
	"time"
)

// ChangeTime is when a file was last written, renamed or given other attributes. Unlike the time
// of modification, programs cannot set it back. info must come from package os.
func ChangeTime(info fs.FileInfo) time.Time {
	return time.Unix(info.Sys().(*syscall.Stat_t).Ctimespec.Unix())
}

func isGenerated(fs.FileInfo) bool { return false }
