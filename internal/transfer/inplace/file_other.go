//go:build !unix

package inplace

import "io/fs"

const openFlags = 0

// identityOf has nothing to go by, so the path and the checksums alone identify a file.
func identityOf(fs.FileInfo) stamp { return stamp{} }

// liesAt is never needed, since a stamp without an identity names every file.
func liesAt(string, fs.FileInfo) bool { return false }
