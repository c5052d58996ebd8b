package infile

import "io/fs"

// IsRecent reports whether a file was changed so shortly ago that another write could leave its times as they are.
func IsRecent(info fs.FileInfo) bool { return isRecent(ChangeTime(info)) }
