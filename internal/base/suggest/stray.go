package suggest

import (
	"fmt"
	"strings"
	"unicode"
)

// Stray names the first character of text that a word processor or web page has put in place of a plain
// one, and says what to type. It returns "" if there is none.
func Stray(text string) string {
	for _, r := range text {
		switch {
		case strings.ContainsRune("“”„‟‘’‚‛«»＂″", r):
			return fmt.Sprintf(`%c is a curly quote: type a straight quote (")`, r)
		case strings.ContainsRune("‐‑‒–—−", r):
			return fmt.Sprintf("%c is a typographic dash: type a hyphen (-), or two before a long flag", r)
		case r == '…':
			return "… means that the value was cut short: copy all of it"
		case r >= '！' && r <= '～':
			return fmt.Sprintf("%c is a full-width character: type %c", r, r-'！'+'!')
		case r != ' ' && unicode.Is(unicode.Zs, r):
			return fmt.Sprintf("%U is not a plain space: type the value again", r)
		case unicode.Is(unicode.Cf, r):
			return fmt.Sprintf("%U is an invisible character: type the value again", r)
		}
	}
	return ""
}
