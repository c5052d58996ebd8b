package scan

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// statRoot follows a junction that the user has named, which filepath.EvalSymlinks leaves in a path.
func statRoot(root string) (fs.FileInfo, error) {
	info, err := os.Lstat(root)
	if err == nil && info.Mode()&fs.ModeIrregular != 0 {
		return os.Stat(root)
	}
	return info, err
}

// BaseName returns the last name of an absolute path: E for E:\, and photos for \\nas\photos.
func BaseName(abs string) string {
	if volume := filepath.VolumeName(abs); volume != "" && len(abs) <= len(volume)+1 {
		return strings.TrimSuffix(volume[strings.LastIndexByte(volume, '\\')+1:], ":")
	}
	return filepath.Base(abs)
}
