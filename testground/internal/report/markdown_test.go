package report_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/p2pnode/p2pnode/testground/internal/report"
)

func TestReplaceHeadKeepsSections(t *testing.T) {
	const head, sections = "# New\n\n| 2 |\n", "## Missed goals\n\nBy hand.\n\n## More\n"
	for old, want := range map[string]string{
		"":                              head, // no file
		"# Old\n\n| 1 |\n":              head,
		"# Old\n\n| 1 |\n\n" + sections: head + "\n" + sections,
		sections:                        head + "\n" + sections,
	} {
		name := filepath.Join(t.TempDir(), "page.md")
		if old != "" {
			if err := os.WriteFile(name, []byte(old), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 {
			err := report.ReplaceHead(name, head)
			if got, _ := os.ReadFile(name); err != nil || string(got) != want {
				t.Errorf("%q became %q, want %q: %v", old, got, want, err)
			}
		}
	}
}
