//go:build !linux

package fsrepo

const noAccessTime = 0 // only Linux has such a flag
