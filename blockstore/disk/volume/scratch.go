package volume

import (
	"errors"
	"fmt"
	"os"
	"slices"
)

// Scratch makes a folder for temporary files that need so many bytes: where the
// system has such files, or else anywhere that forgets them. A container may have
// no folder /tmp, or a small one.
func Scratch(pattern string, need int64) (string, error) { return ScratchWithSpare(pattern, need) }

// ScratchWithSpare is Scratch with more folders, which are tried last.
func ScratchWithSpare(pattern string, need int64, spare ...string) (string, error) {
	var tried []error
	for _, parent := range slices.Concat([]string{os.TempDir()}, otherScratch(), spare) {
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
