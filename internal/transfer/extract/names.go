package extract

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// nameUnitsMax is the longest name of any common file system, in UTF-16 units. ext4 allows as many bytes.
	nameUnitsMax = 255
	// nameSizeSafe is the longest name that all of them take, in bytes: the limit of eCryptfs.
	nameSizeSafe = 143
	// extSizeMax is the longest ending that counts as an extension, in bytes.
	extSizeMax = 16
	// windowsReserved are the printable characters that Windows, FAT and exFAT refuse in a name.
	windowsReserved = `\:*?"<>|`
)

// CheckName reports why a name that a stranger chose cannot be the target of an extraction.
// A name that passes must still go through Fit.
func CheckName(name string) error {
	if isUnfinished(name, unixfs.TypeFile) {
		return errors.New("name is reserved for temporary files")
	}
	return checkEntry(name)
}

// checkEntry refuses names that no file system has.
func checkEntry(name string) error {
	switch {
	case name == "":
		return errors.New("empty name")
	case name == "." || name == "..":
		return errors.New("name is a dot or two dots")
	case strings.ContainsAny(name, "/\x00"):
		return errors.New("name contains a slash or a NUL byte")
	case len(name) > nameUnitsMax && len(utf16.Encode([]rune(name))) > nameUnitsMax:
		return errors.New("name is too long")
	}
	return nil
}

// windowsRefuses reports whether Windows takes name for a path, a stream, a device or another name.
func windowsRefuses(name string) bool {
	return strings.ContainsFunc(name, reserved) || strings.TrimRight(name, " .") != name || isDevice(name)
}

// FitWindows returns name, or its substitute if Windows refuses it, it is not UTF-8, or it is too long for ext4.
func FitWindows(name string) string {
	if windowsRefuses(name) || !utf8.ValidString(name) || len(name) > nameUnitsMax {
		return Substitute(name, 0)
	}
	return name
}

func reserved(r rune) bool { return r < ' ' || strings.ContainsRune(windowsReserved, r) }

// isDevice reports whether name is a device of Windows. Before Windows 11, an extension changes nothing.
func isDevice(name string) bool {
	stem, _, _ := strings.Cut(name, ".")
	stem = strings.ToUpper(strings.TrimRight(stem, " "))
	if strings.HasPrefix(stem, "COM") || strings.HasPrefix(stem, "LPT") {
		return utf8.RuneCountInString(stem[3:]) == 1 && strings.ContainsAny(stem[3:], "0123456789¹²³")
	}
	return slices.Contains([]string{"CON", "PRN", "AUX", "NUL", "CONIN$", "CONOUT$"}, stem)
}

// Substitute returns a name that every file system takes, such as "10_30_5d41f3.txt" for "10:30.txt".
// The digits are a hash of name and attempt. They keep it apart from the other entries, which may not have
// arrived yet, and from the user's files; and a repeated get chooses the same name.
func Substitute(name string, attempt int) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%d/%s", attempt, name))
	plain := strings.Map(func(r rune) rune {
		if reserved(r) || r == utf8.RuneError {
			return '_'
		}
		return r
	}, strings.TrimRight(name, " ."))
	if isDevice(plain) {
		plain = "_" + plain
	}
	return tagged(plain, fmt.Sprintf("_%x", sum[:3]))
}

// tagged puts a tag before a name's last extension.
func tagged(name, tag string) string {
	ext := path.Ext(name)
	return joinTagged(strings.TrimSuffix(name, ext), tag, ext)
}

// joinTagged puts a tag between the parts of a name, and shortens the stem to make room.
func joinTagged(stem, tag, ext string) string {
	if len(ext) > extSizeMax || stem == "" {
		stem, ext = stem+ext, ""
	}
	return strings.ToValidUTF8(stem[:min(len(stem), nameSizeSafe-len(tag+ext))], "") + tag + ext
}
