// Package doctable keeps the manual's generated tables equal to the code's own descriptions. Each table has a test
// called TestManualTable in the package that it describes, and "make manual" runs those tests to rewrite the pages.
//
// Invariant: a rewrite never drops a row, because commands, settings and counters are promised to stay.
package doctable

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// rewriteVariable makes Check write the page. Tables may share a page, so go test then needs -p 1.
const rewriteVariable = "P2PNODE_REWRITE"

// Check fails t unless the named table of a page consists of rows, of which the first is the header.
func Check(t testing.TB, page, name string, rows [][]string) {
	t.Helper()
	if err := update(page, name, rows, os.Getenv(rewriteVariable) == "1"); err != nil {
		t.Errorf("check the table of %s in %s: %v", name, page, err)
	}
}

// Code formats text as a code span, unless it is empty.
func Code(text string) string {
	if text == "" {
		return ""
	}
	return "`" + text + "`"
}

func update(page, name string, rows [][]string, rewrite bool) error {
	data, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	marker := "<!-- make manual: " + name + " -->\n\n"
	before, rest, ok := strings.Cut(strings.ReplaceAll(string(data), "\r\n", "\n"), marker)
	if !ok {
		return fmt.Errorf("no marker %q", marker)
	}
	old, table := regexp.MustCompile(`^(\|.*\n)*`).FindString(rest), render(rows)
	if old == table {
		return nil
	}
	for _, key := range regexp.MustCompile("\n\\| `.*?`").FindAllString(old, -1) {
		if !strings.Contains(table, key) {
			return fmt.Errorf("the promised %s is gone; if only its wording changed, delete its row first", strings.TrimLeft(key, "\n| "))
		}
	}
	if !rewrite {
		return fmt.Errorf("it is stale; run make manual, or this test with %s=1", rewriteVariable)
	}
	return os.WriteFile(page, []byte(before+marker+table+rest[len(old):]), 0o644)
}

func render(rows [][]string) string {
	var b strings.Builder
	for i, row := range rows {
		for _, cell := range row {
			b.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`) + " ")
		}
		b.WriteString("|\n")
		if i == 0 {
			b.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	return b.String()
}
