//go:build !linux

package scan

import "os"

// cleanPages does nothing here. macOS and BSD set a file's times when they write its pages back, and Windows gives a
// reader no way to ask for that.
func cleanPages(*os.File) (inMemory bool) { return false }
