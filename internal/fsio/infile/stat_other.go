//go:build !linux && !darwin

package infile

import (
	"io/fs"
	"time"
)

// ChangeTime is the time of modification: package os has no other here.
func ChangeTime(info fs.FileInfo) time.Time { return info.ModTime() }

func isGenerated(fs.FileInfo) bool { return false }
