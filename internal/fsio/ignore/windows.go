package ignore

import (
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// onWindows says that Exclude is read as paths are there: \ separates folders, and case is ignored.
const onWindows = runtime.GOOS == "windows"

// fold returns the form in which patterns of Exclude and paths are compared.
func fold(text string) string {
	if onWindows {
		return strings.ToLower(filepath.ToSlash(text))
	}
	return text
}

// unquoted removes the single quotes that cmd passes on.
func unquoted(typed string) string {
	if onWindows && len(typed) > 2 && typed[0] == '\'' && typed[len(typed)-1] == '\'' {
		return typed[1 : len(typed)-1]
	}
	return typed
}

// withPlainBrackets adds the readings in which brackets are part of a name. Windows has no escape for them, and
// PowerShell completes them with a backtick.
func withPlainBrackets(readings []string) []string {
	for _, text := range readings {
		if onWindows && strings.Contains(text, "[") {
			readings = append(readings, strings.NewReplacer("`[", `\[`, "`]", "]", "[", `\[`).Replace(text))
		}
	}
	return readings
}

// rootedOnWindows adds more spellings of the root, and leaves out the folders that Windows keeps on every drive: one
// cannot be read, and the other holds deleted files.
func (o Options) rootedOnWindows(abs string) Options {
	o.prefixes = append(o.prefixes, abs[len(filepath.VolumeName(abs)):])
	here, _ := filepath.Abs(".")
	if rel, err := filepath.Rel(here, abs); err == nil {
		o.prefixes = append(o.prefixes, rel, "./"+rel)
	}
	if filepath.Dir(abs) == abs {
		o.Exclude = slices.Concat([]string{"/System Volume Information/", "/$RECYCLE.BIN/"}, o.Exclude)
	}
	return o
}

// isWindowsPath reports whether a line of an ignore file probably means a separator by its backslash.
func isWindowsPath(line string) bool {
	return onWindows && strings.Contains(line, `\`) && regexp.MustCompile(`\\[\pL\pN._*]`).MatchString(line)
}
