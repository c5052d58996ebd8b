//go:build !linux

package directio

import "os"

// Bypasses is false: this system has no direct reads.
func Bypasses(int, int64) bool { return false }

func (*Reader) readDirect(*os.File, []byte, int64) bool { return false }
