package report

import (
	"strings"
)

// Table is a Markdown table.
type Table struct {
	Columns []string // titles; a final colon aligns the column to the right
	Rows    []string // as Row returns them
}

// NewTable returns a table without rows.
func NewTable(columns ...string) *Table { return &Table{Columns: columns} }

// Row returns one line of a table, without its newline.
func Row(cells ...string) string { return "| " + strings.Join(cells, " | ") + " |" }

// Add appends a row.
func (t *Table) Add(cells ...string) { t.Rows = append(t.Rows, Row(cells...)) }

// Header returns the line of titles and the rule below it.
func (t *Table) Header() string {
	titles, rule := "|", "|"
	for _, column := range t.Columns {
		title, right := strings.CutSuffix(column, ":")
		titles += strings.TrimRight(" "+title, " ") + " |"
		if right {
			rule += "--:|"
		} else {
			rule += "---|"
		}
	}
	return titles + "\n" + rule + "\n"
}

// String returns the table after a blank line, or nothing if it has no rows.
func (t *Table) String() string {
	if len(t.Rows) == 0 {
		return ""
	}
	return "\n" + t.Header() + strings.Join(t.Rows, "\n") + "\n"
}

// Failures returns a paragraph for each error: the label and the error's first line.
func Failures(label string, errs ...error) (text string) {
	for _, err := range errs {
		first, _, _ := strings.Cut(err.Error(), "\n")
		text += "\n" + label + " " + first + "\n"
	}
	return text
}
