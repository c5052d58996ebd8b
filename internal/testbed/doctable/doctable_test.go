package doctable

import (
	"os"
	"path/filepath"
	"testing"
)

func TestUpdate(t *testing.T) {
	const head, tail = "Before.\n<!-- make manual: keys -->\n\n| key |\n|---|\n", "\n| another table |\n"
	const stale, current = head + tail, head + "| `a\\|b` |\n" + tail
	for name, c := range map[string]struct {
		page        string
		rewrite, ok bool
	}{
		"current":   {current, false, true},
		"stale":     {stale, false, false},
		"rewritten": {stale, true, true},
		"lost row":  {head + "| `c` |\n", true, false},
		"no marker": {tail, true, false},
	} {
		page := filepath.Join(t.TempDir(), "page.md")
		if err := os.WriteFile(page, []byte(c.page), 0o600); err != nil {
			t.Fatal(err)
		}
		err := update(page, "keys", [][]string{{"key"}, {Code("a|b")}}, c.rewrite)
		got, _ := os.ReadFile(page)
		if c.ok != (err == nil) || c.ok && string(got) != current || !c.ok && string(got) != c.page {
			t.Errorf("%s: left %q: %v", name, got, err)
		}
	}
}
