package ignore

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// Standing are the exclusions of a live share: the flags of all its runs, and every pattern that its ignore files have
// had. They lose nothing when a flag is forgotten or a file vanishes. The zero value has none. They are not safe for
// concurrent use.
//
// As text, each line is a word and two quoted strings, so that a pattern need not be UTF-8:
//
//	version "1" ""
//	exclude "PATTERN" ""
//	gitignore "" ""
//	line "PATTERN" "PATH OF ITS FILE, FROM THE ROOT"
type Standing struct {
	exclude []string // readings, which do not depend on how the root was typed
	git     bool
	files   map[string][]string // lines, by the file's path
	text    string              // "" after a change
}

const standingLine = "%s %q %q\n"

// ParseStanding reads the result of Text. It refuses a line that it does not know, which might exclude something.
func ParseStanding(text string) (*Standing, error) {
	s := &Standing{files: make(map[string][]string)}
	for line := range strings.Lines(text) {
		var word, value, file string
		_, err := fmt.Sscanf(line, standingLine, &word, &value, &file)
		switch {
		case err == nil && word == "version" && value == "1":
		case err == nil && word == "exclude":
			s.exclude = append(s.exclude, value)
		case err == nil && word == "gitignore":
			s.git = true
		case err == nil && word == "line":
			s.files[file] = append(s.files[file], value)
		default:
			return nil, fmt.Errorf("unknown line %q", line)
		}
	}
	return s, nil
}

// Text returns the form that ParseStanding reads. It is never empty.
func (s *Standing) Text() string {
	if s.text != "" {
		return s.text
	}
	text := fmt.Appendf(nil, standingLine, "version", "1", "")
	for _, pattern := range s.exclude {
		text = fmt.Appendf(text, standingLine, "exclude", pattern, "")
	}
	if s.git {
		text = fmt.Appendf(text, standingLine, "gitignore", "", "")
	}
	for _, file := range slices.Sorted(maps.Keys(s.files)) {
		for _, pattern := range s.files[file] {
			text = fmt.Appendf(text, standingLine, "line", pattern, file)
		}
	}
	s.text = string(text)
	return s.text
}

// Flags returns the flags that the exclusions stand for, or "".
func (s *Standing) Flags() string {
	var flags []string
	for _, pattern := range s.exclude {
		flags = append(flags, fmt.Sprintf("--exclude '%s'", pattern))
	}
	if s.git {
		flags = append(flags, "--gitignore")
	}
	return strings.Join(flags, " ")
}

// Extend adds the flags of a run, which take precedence. It returns options that apply s, and add to it the ignore
// files that they read.
func (s *Standing) Extend(o Options) Options {
	for _, text := range o.Readings() {
		others := slices.DeleteFunc(s.exclude, func(earlier string) bool { return earlier == text })
		s.exclude = append(others, text)
	}
	s.git = s.git || o.Git
	s.text = ""
	o.Git = s.git
	o.standing = s
	return o
}

// Tighten makes s also exclude every path that another record of the same share excludes. Either may be the newer one.
func (s *Standing) Tighten(other *Standing) {
	s.exclude = stricter(s.exclude, other.exclude)
	s.git = s.git || other.git
	if s.files == nil {
		s.files = make(map[string][]string)
	}
	for file, lines := range other.files {
		s.files[file] = stricter(s.files[file], lines)
	}
	s.text = ""
}

// stricter returns patterns that exclude every path that a or b excludes. The last match decides, so a "!" pattern is
// safe only in their common beginning.
func stricter(a, b []string) []string {
	common := 0
	for common < min(len(a), len(b)) && a[common] == b[common] {
		common++
	}

	patterns := slices.Clone(a[:common])
	added := make(map[string]bool)
	for _, pattern := range slices.Concat(a[common:], b[common:]) {
		if !strings.HasPrefix(pattern, "!") && !added[pattern] {
			added[pattern] = true
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// height returns how many folders above the root have had patterns. s may be nil.
func (s *Standing) height() (levels int) {
	if s == nil {
		return 0
	}
	for file := range s.files {
		for strings.HasPrefix(file, strings.Repeat("../", levels+1)) {
			levels++
		}
	}
	return levels
}

// merge returns the current lines of an ignore file, with its deleted lines restored in their former places, and
// records the result. A deleted "!" line is restored only if the excluding pattern before it was deleted too, so that
// deleting the "!" line alone excludes more.
func (s *Standing) merge(file string, lines []string, report *Report) []string {
	if slices.Equal(lines, s.files[file]) {
		return lines
	}

	// Walk the recorded lines. next is the position after the last one that was found or restored, and followsLost says
	// whether the latest excluding pattern was deleted.
	var lost []string
	next, followsLost := 0, false
	for _, line := range s.files[file] {
		i := slices.Index(lines, line)
		negates := strings.HasPrefix(line, "!")
		if !negates {
			followsLost = i < 0
		}
		if i >= 0 {
			next = i + 1
		} else if followsLost {
			lines, lost = slices.Insert(lines, next, line), append(lost, line)
			next++
		}
	}

	if len(lost) > 0 {
		report.warn(fmt.Sprintf("still applying %q, which %s no longer has; to drop them, restart with --reset-excludes", lost, file))
	}

	if !slices.Equal(lines, s.files[file]) {
		if s.files == nil {
			s.files = make(map[string][]string)
		}
		s.files[file] = lines
		s.text = ""
	}
	return lines
}

// LostByMove returns a pattern from above the root that may match less once the root has another path, or "".
func (s *Standing) LostByMove(from, to string) string {
	before := strings.Split(filepath.ToSlash(from), "/")
	after := strings.Split(filepath.ToSlash(to), "/")
	for _, file := range slices.Sorted(maps.Keys(s.files)) {
		// names are the folders from the ignore file's folder down to the root. If the new path ends in the same names,
		// the patterns see no difference.
		levels := min(strings.Count(file, "../"), len(before))
		names := before[len(before)-levels:]
		if levels < len(after) && slices.Equal(names, after[len(after)-levels:]) {
			continue
		}
		for _, line := range s.files[file] {
			if levels >= len(after) || leadsThrough(line, names) {
				return line
			}
		}
	}
	return ""
}

// leadsThrough reports whether a folder component of a pattern matches one of the names.
func leadsThrough(line string, names []string) bool {
	parts := strings.Split(strings.Trim(line, "/"), "/")
	folders := slices.DeleteFunc(parts[:len(parts)-1], func(part string) bool { return part == "**" })
	return slices.ContainsFunc(compileValid(folders), func(p pattern) bool {
		return slices.ContainsFunc(names, func(folder string) bool {
			return p.matchesAlike([]name{spell(folder)}, true, func() bool { return true })
		})
	})
}
