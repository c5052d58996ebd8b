// Package filename compares file names as people see them.
//
// Two names can look the same and differ in their bytes. A Mac spells "ä" as a letter and a combining mark, and a
// keyboard as one character. A Hebrew or Arabic Windows puts invisible direction marks into the names that it makes. And
// many disks ignore letter case.
//
// The results of [Key] and [Fold] are for comparisons alone. No name on a disk or in a DAG is replaced by one.
package filename

import (
	"strings"
	"unicode"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// Key is equal for names that look the same: it is in Unicode's composed form (NFC), and has no direction controls.
// Bytes that are not UTF-8 stay as they are.
func Key(name string) string {
	if IsASCII(name) {
		return name
	}
	return norm.NFC.String(without(name, isDirectionControl))
}

// Fold is a Key that also ignores letter case. It is equal for all names that some disk takes for one.
func Fold(name string) string {
	if IsASCII(name) {
		return strings.ToLower(name)
	}

	// NTFS and exFAT compare in upper case, which joins "ı" and "i". APFS and ext4 fold, which joins "ß" and "ss".
	upper := strings.ToUpper(norm.NFD.String(name))
	return Key(cases.Fold().String(upper))
}

// IsASCII reports whether a name has only ASCII characters, and so is its own Key.
func IsASCII(name string) bool {
	return !strings.ContainsFunc(name, func(r rune) bool { return r > unicode.MaxASCII })
}

// Unmarked returns a name without its direction marks, embeddings and isolates. Systems add those unasked, and their
// users cannot see them. Overrides stay; see HasOverride.
func Unmarked(name string) string {
	return without(name, func(r rune) bool { return isDirectionControl(r) && !isOverride(r) })
}

// HasOverride reports whether a name has a direction override. That reverses letters, so that "gpj.exe" reads "exe.jpg".
func HasOverride(name string) bool { return strings.ContainsFunc(name, isOverride) }

func isDirectionControl(r rune) bool { return unicode.Is(unicode.Bidi_Control, r) }

func isOverride(r rune) bool { return r == '\u202d' || r == '\u202e' }

// without removes some characters. Unlike strings.Map, it keeps bytes that are not UTF-8.
func without(name string, isRemoved func(rune) bool) string {
	return strings.Join(strings.FieldsFunc(name, isRemoved), "")
}
