package report

import "testing"

func TestTable(t *testing.T) {
	table := NewTable("name", "", "before: time:")
	if got := table.String(); got != "" {
		t.Errorf("a table without rows is %q", got)
	}
	table.Add("none", "", Sample{}.Cell(Figure))
	table.Add("even", "x", Sample{200, 1, 12, 10}.Cell(Figure))
	want := "\n| name | | before: time |\n|---|---|--:|\n| none |  | – |\n| even | x | 11.0 (1.00–200) |\n"
	if got := table.String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
