package scan

import (
	"io/fs"
	"syscall"
)

// identityOf takes the time of creation for the inode, which only an open file has. A missing drive leaves no empty
// folder behind, so no device is needed.
func identityOf(info fs.FileInfo) (device, inode uint64) {
	return 0, uint64(info.Sys().(*syscall.Win32FileAttributeData).CreationTime.Nanoseconds())
}

// isLinked serves only the watches, which Windows lacks.
func isLinked(fs.FileInfo) bool { return false }

// untouched has no shortcut here: the times in a folder's listing lag behind those of an open file.
func untouched(_ string, n *Node) []bool { return make([]bool, len(n.Entries)) }
