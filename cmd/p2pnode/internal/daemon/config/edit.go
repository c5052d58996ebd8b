package config

import (
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/pelletier/go-toml/v2/unstable"
)

// editConfig replaces the value of a key in TOML text, or appends it. All else,
// comments too, stays as it is.
func editConfig(text, key string, v any) (string, error) {
	line, err := toml.Marshal(map[string]any{key: v})
	if err != nil {
		return "", err
	}
	if start, end, found := findStatement(text, key); found {
		return text[:start] + strings.TrimSuffix(string(line), "\n") + text[end:], nil
	}
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return text + string(line), nil
}

// findStatement returns the range of text that gives key its value, without a comment behind it. Keys are not in tables
// here, so a statement begins a line. The parser starts at that line, so that mistakes in others do not matter.
func findStatement(text, key string) (start, end int, found bool) {
	for line := range strings.Lines(text) {
		if assigns(line, key) {
			var parser unstable.Parser
			parser.Reset([]byte(text[start:]))
			if parser.NextExpression() {
				statement := parser.Expression().Raw
				return start, start + int(statement.Offset+statement.Length), true
			}
		}
		start += len(line)
	}
	return 0, 0, false
}

// assigns reports whether a line gives key a value.
func assigns(line, key string) bool {
	name, _, ok := strings.Cut(line, "=")
	return ok && strings.Trim(strings.TrimSpace(name), `"'`) == key
}
