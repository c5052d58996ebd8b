package filename

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// IgnoresCase reports whether a folder finds its entries under another letter case. The answer is the folder's own,
// since ext4 and NTFS decide for each. It writes nothing, and so is false if no entry has a letter.
func IgnoresCase(dir string) bool {
	entries, _ := os.ReadDir(dir) // a reader of the folder meets the same error
	exists := func(name string) bool {
		_, err := os.Lstat(filepath.Join(dir, name))
		return err == nil
	}

	for _, e := range entries {
		other := swapCase(e.Name())
		switch {
		case other == e.Name() || !utf8.ValidString(e.Name()):
		case exists(other):
			return !slices.ContainsFunc(entries, func(e os.DirEntry) bool { return e.Name() == other })
		case exists(e.Name()): // else it was deleted meanwhile, and proves nothing
			return false
		}
	}
	return false
}

// swapCase changes the case of a name's ASCII letters, on which all disks agree; without any, that of its other letters.
func swapCase(name string) string {
	isASCIILetter := func(r rune) bool { return r <= unicode.MaxASCII && unicode.IsLetter(r) }
	hasASCIILetter := strings.ContainsFunc(name, isASCIILetter)

	return strings.Map(func(r rune) rune {
		switch {
		case hasASCIILetter && !isASCIILetter(r):
			return r
		case unicode.IsUpper(r):
			return unicode.ToLower(r)
		}
		return unicode.ToUpper(r)
	}, name)
}
