package config

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/base/suggest"
)

// backslashAdvice is for a Windows path in a TOML string.
const backslashAdvice = `a backslash in double quotes begins an escape: put a Windows path in single quotes, 'C:\keys\psk.key', or write it with /`

// syntaxCause explains the common mistakes in a line that TOML refuses, for which the parser names only
// the byte that it did not expect. It returns "" for other lines.
func syntaxCause(line string) string {
	if !utf8.ValidString(line) || strings.Contains(line, "\x00") {
		return "the file is not UTF-8: save it as UTF-8"
	}

	code, _, _ := strings.Cut(line, "#")
	code = strings.TrimSpace(code)
	matches := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(code) }
	key, value, _ := strings.Cut(code, "=")
	outsideQuotes := regexp.MustCompile(`"[^"]*"|'[^']*'`).ReplaceAllString(code, "")

	switch stray := suggest.Stray(strings.ReplaceAll(outsideQuotes, "\u00a0", " ")); {
	case stray != "":
		return stray
	case matches(`^[^']*"[^"]*\\([^"\\]|"$)`) && !strings.Contains(code, `\\`): // "C:\keys"
		return backslashAdvice
	case matches(`^(;|//)`), strings.Contains(code, `"`) && strings.Contains(outsideQuotes, "//"): // not the // of a URL
		return "a comment begins with #"
	case matches(`^[\w-]+\s*:`):
		return "a setting is written key = value, not with a colon"
	case matches(`=\s*(?i:true|false)$`) && value != strings.ToLower(value):
		return "true and false are written in lower case"
	case matches(`^[\w-]+\s*=\s*[^\s"'\[{][^"']*$`) && !parses(code):
		return fmt.Sprintf("the value needs quotes: %s = '%s'", strings.TrimSpace(key), hideUserinfo(strings.TrimSpace(value)))
	}
	return ""
}

// hideUserinfo keeps the password in a collector's URL out of messages.
func hideUserinfo(value string) string {
	if strings.Contains(value, "@") {
		return "…"
	}
	return value
}
