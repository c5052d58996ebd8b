package volume

import (
	"errors"
	"fmt"
	"os"
	"slices"
)

// Scratch makes a temporary folder with need bytes of free space. It tries the system's temporary folder first,
// and then other folders for temporary files, since a container may have no /tmp, or a small one.
func Scratch(pattern string, need int64) (string, error) { return ScratchWithSpare(pattern, need) }

// ScratchWithSpare is Scratch with more folders, which are tried last.
func ScratchWithSpare(pattern string, need int64, spare ...string) (string, error) {
	var tried []error
	for _, parent := range slices.Concat(ScratchParents(), spare) {
		err := CheckSpace(parent, need)
		if err == nil {
			var dir string
			if dir, err = os.MkdirTemp(parent, pattern); err == nil {
				return dir, nil
			}
		}
		tried = append(tried, err)
	}
	return "", fmt.Errorf("make temporary folder for %d bytes (set TMPDIR to a folder with enough free space): %w", need, errors.Join(tried...))
}

// ScratchParents returns the folders in which Scratch tries to make one, in order.
func ScratchParents() []string { return append([]string{os.TempDir()}, otherScratch()...) }
