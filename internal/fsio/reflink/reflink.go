// Package reflink lets two files share a range of bytes on disk until one of them is changed. It works on Linux, within
// one Btrfs or XFS file system.
package reflink

// PageSize is the unit of a shared range and of its offsets, in bytes.
const PageSize = 4 << 10
