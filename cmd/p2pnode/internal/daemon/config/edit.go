package config

import (
	"strings"

	"github.com/pelletier/go-toml/v2"
)

// editConfig replaces the value of a key in TOML text, or appends it. All else,
// comments too, stays as it is.
func editConfig(text, key string, v any) (string, error) {
	line, err := toml.Marshal(map[string]any{key: v})
	if err != nil {
		return "", err
	}
	lines := strings.SplitAfter(text, "\n")
	if start, end, found := findStatement(lines, key); found {
		fresh := strings.TrimRight(string(line), "\n") + comment(lines[start], end == start+1) + "\n"
		return strings.Join(lines[:start], "") + fresh + strings.Join(lines[end:], ""), nil
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return text + string(line), nil
}

// findStatement returns the range of lines that gives key its value. Keys are not in tables here, so a statement
// begins with its key at the beginning of a line, and ends with the first line up to which it can be parsed.
func findStatement(lines []string, key string) (start, end int, found bool) {
	for start, line := range lines {
		if !assigns(line, key) {
			continue
		}
		for end := start + 1; end <= len(lines); end++ {
			if parses(strings.Join(lines[start:end], "")) {
				return start, end, true
			}
		}
	}
	return 0, 0, false
}

// assigns reports whether a line gives key a value.
func assigns(line, key string) bool {
	name, _, ok := strings.Cut(line, "=")
	return ok && strings.Trim(strings.TrimSpace(name), `"'`) == key
}

func parses(text string) bool {
	var m map[string]any
	return toml.Unmarshal([]byte(text), &m) == nil
}

// comment returns the trailing comment of a statement, or "" unless the statement is a single line. The comment begins
// at the first # before which the line parses, so a # inside a string does not count.
func comment(line string, single bool) string {
	if !single {
		return ""
	}
	line = strings.TrimRight(line, "\r\n")
	for i := range line {
		if line[i] == '#' && parses(line[:i]) {
			return " " + line[i:]
		}
	}
	return ""
}
