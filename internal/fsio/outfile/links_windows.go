package outfile

import "io/fs"

// Names returns how many names a file has. A FileInfo does not tell on Windows, so it is 1.
func Names(fs.FileInfo) int { return 1 }
