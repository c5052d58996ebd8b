// Package naming decides under which name a stranger's file can be stored. Read naming.go first: it refuses the names
// that no volume has, and makes substitutes. A [Volume] finds out which names one file system refuses or confuses, and
// [Spellings] find an existing name that looks the same.
//
// Invariant: a name that passes [Check] is one element of a path, and names no unfinished download. A substitute
// depends on the name alone, so a repeated download chooses the same.
package naming

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/fsio/filename"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// nameUnitsMax is the longest name of any common file system, in UTF-16 units. ext4 allows as many bytes.
	nameUnitsMax = 255
	// SizeSafe is the longest name that all of them take, in bytes: the limit of eCryptfs.
	SizeSafe = 143
	// extSizeMax is the longest ending that counts as an extension, in bytes.
	extSizeMax = 16
	// windowsReserved are the printable characters that Windows, FAT and exFAT refuse in a name.
	windowsReserved = `\:*?"<>|`
)

// Check reports why a name that a stranger chose cannot be that of a file.
// A name that passes must still go through Fit.
func Check(name string) error {
	if IsUnfinished(name, unixfs.TypeFile) {
		return errors.New("name is reserved for temporary files")
	}
	return CheckEntry(name)
}

// CheckEntry refuses names that no file system has.
func CheckEntry(name string) error {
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

// WindowsRefuses reports whether Windows takes name for a path, a stream, a device or another name.
func WindowsRefuses(name string) bool {
	return strings.ContainsFunc(name, reserved) || strings.TrimRight(name, " .") != name || IsDevice(name)
}

// FitWindows returns name, or its substitute if Windows refuses it, it is not UTF-8, or it is too long for ext4.
func FitWindows(name string) string {
	if WindowsRefuses(name) || !utf8.ValidString(name) || len(name) > nameUnitsMax {
		return Substitute(name, 0)
	}
	return name
}

func reserved(r rune) bool { return r < ' ' || strings.ContainsRune(windowsReserved, r) }

// IsDevice reports whether name is a device of Windows. Before Windows 11, an extension changes nothing.
func IsDevice(name string) bool {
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
	if IsDevice(plain) {
		plain = "_" + plain
	}
	return Tagged(plain, fmt.Sprintf("_%x", sum[:3]))
}

// Tagged puts a tag before a name's last extension.
func Tagged(name, tag string) string {
	ext := path.Ext(name)
	return JoinTagged(strings.TrimSuffix(name, ext), tag, ext)
}

// JoinTagged puts a tag between the parts of a name, and shortens the stem to make room.
func JoinTagged(stem, tag, ext string) string {
	if len(ext) > extSizeMax || stem == "" {
		stem, ext = stem+ext, ""
	}
	return strings.ToValidUTF8(stem[:min(len(stem), SizeSafe-len(tag+ext))], "") + tag + ext
}

// IsUnfinished reports whether an entry is a leftover of a download on the sender's side. A stage's name counts in any
// spelling, since it would let the sender write a journal.
func IsUnfinished(name string, t unixfs.Type) bool {
	isTemp := t == unixfs.TypeFile && outfile.IsTemp(name)
	return isTemp || outfile.IsStage(filename.Fold(name))
}
