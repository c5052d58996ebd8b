//go:build !unix

package extract

import "io/fs"

const readFlags = 0

// sameOwner is true: the folder decides who may use a file.
func sameOwner(_, _ fs.FileInfo) bool { return true }

func allocated(info fs.FileInfo) int64 { return info.Size() }
