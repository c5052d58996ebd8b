//go:build !linux

package kuborepo

const noAccessTime = 0 // only Linux has such a flag
