package sim

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Matrix holds the one-way latency from each region to each.
type Matrix [][]time.Duration

// Latency is for [Network.SetLatency].
func (m Matrix) Latency(a, b *Peer) time.Duration {
	if a == nil || b == nil {
		return 0
	}
	return m[a.Region()%len(m)][b.Region()%len(m)]
}

const (
	regionsMax     = 2000
	matrixBytesMax = 8 * regionsMax * regionsMax
	latencyMax     = time.Hour
	absent         = time.Duration(-1)
)

var errFewRegions = errors.New("want a table of latencies between at least two regions, or one latency for all, such as latency=50ms")

// LoadMatrix reads a square table of one-way latencies from a CSV file. The first row and one column name the
// regions, unless all cells are numbers. A number is milliseconds unless it has a unit. An empty cell has
// the latency of the other direction.
func LoadMatrix(name string) (Matrix, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := io.ReadAll(io.LimitReader(transform.NewReader(f, unicode.BOMOverride(encoding.Nop.NewDecoder())), matrixBytesMax+1))
	if err != nil {
		return nil, err
	}
	if len(text) > matrixBytesMax {
		return nil, fmt.Errorf("%s is larger than %d MB", name, matrixBytesMax/1_000_000)
	}
	rows, err := readRows(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	m, err := matrixOf(rows)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return m, nil
}

// row is a line of a table, without the empty cells at its end.
type row struct {
	line  int
	cells []string
}

func (r row) cell(i int) string {
	if i >= len(r.cells) {
		return ""
	}
	return r.cells[i]
}

// find returns the first column with a name, other than the column except, or -1.
func (r row) find(name string, except int) int {
	for i, cell := range r.cells {
		if i != except && name != "" && strings.EqualFold(cell, name) {
			return i
		}
	}
	return -1
}

// readRows returns the table in a text, without titles, notes and empty rows.
func readRows(text []byte) (rows []row, err error) {
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	r := csv.NewReader(bytes.NewReader(text))

	// Guess the separator. Another one wins even with half as many occurrences as the comma.
	r.FieldsPerRecord, r.Comment, r.LazyQuotes = -1, '#', true
	for _, separator := range "|;\t" { // commas may be decimal ones, and a title may contain any separator
		if n := bytes.Count(text, []byte{byte(separator)}); n > 1 && 2*n >= bytes.Count(text, []byte(",")) {
			r.Comma = separator
		}
	}

	for {
		cells, err := r.Read()
		if err == io.EOF {
			return rows, nil
		} else if err != nil {
			return nil, err
		}

		for i := range cells {
			cells[i] = strings.Trim(strings.TrimSpace(cells[i]), `"`)
		}
		for len(cells) > 0 && cells[len(cells)-1] == "" {
			cells = cells[:len(cells)-1]
		}

		line, _ := r.FieldPos(0)
		if len(cells) > regionsMax+1 || len(rows) > regionsMax+1 {
			return nil, fmt.Errorf("line %d: more than %d regions", line, regionsMax)
		}

		// A line with a single cell is a title or a note, unless it repeats a heading. Spreadsheets may add a line
		// "sep=;".
		note := len(cells) == 1 && (len(rows) == 0 || !slices.Contains(rows[0].cells, cells[0]))
		if len(cells) > 0 && !note && !strings.HasPrefix(cells[0], "sep=") {
			rows = append(rows, row{line, cells})
		}
	}
}

// named returns the regions' names, and a square table whose rows and columns are both in the order of those names. The
// input may have its names in any column, and further columns with notes.
func named(rows []row) (names []string, body []row, err error) {
	// A table that begins with a number has no names.
	if d, err := parseLatency(rows[0].cells[0]); err == nil && d != absent {
		for i := range rows {
			names = append(names, fmt.Sprint("region ", i+1))
		}
		return names, rows, nil
	}

	// Match each row with the column that has its name.
	head, rows := rows[0], rows[1:]
	key := nameColumn(head, rows)
	columns, rowOf := []int(nil), make(map[int]row)
	for _, r := range rows {
		i := head.find(r.cell(key), key)
		if _, twice := rowOf[i]; i < 0 || twice {
			return nil, nil, fmt.Errorf("line %d: %q must be in line %d, and begin only one row: want a square table with the regions' names in its first row and column", r.line, r.cell(key), head.line)
		}
		if len(r.cells) > max(len(head.cells), key+1) {
			return nil, nil, fmt.Errorf("line %d has more cells than line %d; want a square table", r.line, head.line)
		}
		columns, rowOf[i] = append(columns, i), r
	}

	// The order numbers the regions, for PeerOptions.Region. Names normally precede the latencies, and the headings give
	// the order. Otherwise the columns have been rearranged, and the rows give it.
	first := slices.Min(columns)
	if key < first {
		slices.Sort(columns)
	}

	for i, name := range head.cells {
		// An unmatched column of numbers may be a region whose row is missing, so it is an error. Columns before the
		// names, such as row numbers, and headings that begin with # are exempt.
		_, used := rowOf[i]
		beforeKey := i < key && key < first
		if used || i == key || beforeKey || strings.HasPrefix(name, "#") || !numeric(rows, i) {
			continue
		}
		if k := head.find(name, key); k >= 0 && k != i {
			return nil, nil, fmt.Errorf("line %d has two columns for %q", head.line, name)
		}
		return nil, nil, fmt.Errorf("no row for %q of line %d; if it is no region, write %q", name, head.line, "#"+name)
	}

	for _, i := range columns {
		from, cells := rowOf[i], make([]string, len(columns))
		for k, column := range columns {
			cells[k] = from.cell(column)
		}
		names, body = append(names, head.cells[i]), append(body, row{from.line, cells})
	}
	return names, body, nil
}

// nameColumn returns the first of the columns that repeat the most headings.
func nameColumn(head row, rows []row) (best int) {
	headings := make(map[string]bool)
	for _, name := range head.cells {
		headings[strings.ToLower(name)] = name != ""
	}
	for i, most := 0, 0; i <= len(head.cells) && most < len(rows); i++ {
		n := 0
		for _, r := range rows {
			if headings[strings.ToLower(r.cell(i))] {
				n++
			}
		}
		if n > most {
			best, most = i, n
		}
	}
	return best
}

// numeric reports whether a column has a latency.
func numeric(rows []row, column int) bool {
	return slices.ContainsFunc(rows, func(r row) bool {
		d, err := parseLatency(r.cell(column))
		return err == nil && d != absent
	})
}

// grouped matches a number whose point or comma may separate thousands. With a leading 0 it cannot.
var grouped = regexp.MustCompile(`^\+?(\d{1,3})([.,])\d{3}[^\d]*$`)

// checkAmbiguity refuses 1.200 and 1,200, unless a cell such as 0.250 shows that the table has three decimals.
func checkAmbiguity(names []string, body []row) error {
	doubts := make(map[string]error) // by separator; nil once it is known to be decimal
	for _, r := range body {
		for k, cell := range r.cells {
			m := grouped.FindStringSubmatch(cell)
			if m == nil {
				continue
			}
			if _, seen := doubts[m[2]]; m[1] == "0" {
				doubts[m[2]] = nil
			} else if !seen {
				doubts[m[2]] = fmt.Errorf("line %d, to %s: %q is ambiguous; write thousands without a separator, and fractions with more or fewer than three decimals", r.line, names[k], cell)
			}
		}
	}
	return cmp.Or(doubts["."], doubts[","])
}

func matrixOf(rows []row) (Matrix, error) {
	if len(rows) < 2 {
		return nil, errFewRegions
	}
	names, body, err := named(rows)
	if err != nil {
		return nil, err
	}
	if len(names) < 2 {
		return nil, errFewRegions
	}

	m := make(Matrix, len(names))
	for i, r := range body {
		if len(r.cells) > len(names) {
			return nil, fmt.Errorf("line %d has %d latencies for %d regions; want a square table", r.line, len(r.cells), len(names))
		}
		m[i] = slices.Repeat([]time.Duration{absent}, len(names))
		for k, cell := range r.cells {
			if m[i][k], err = parseLatency(cell); err != nil {
				return nil, fmt.Errorf("line %d, to %s: %w", r.line, names[k], err)
			}
		}
	}

	if err := checkAmbiguity(names, body); err != nil {
		return nil, err
	}

	// An empty cell takes the latency of the opposite direction.
	for i := range m {
		for k := range m {
			if m[i][k] == absent {
				m[i][k] = m[k][i]
			}
			if m[i][k] == absent {
				return nil, fmt.Errorf("line %d: no latency from %s to %s", body[i].line, names[i], names[k])
			}
		}
	}
	return m, nil
}

func parseLatency(cell string) (time.Duration, error) {
	if cell == "" {
		return absent, nil
	}
	text := strings.Replace(strings.Join(strings.Fields(cell), ""), ",", ".", 1)
	if ms, err := strconv.ParseFloat(text, 64); err == nil {
		text = strconv.FormatFloat(ms, 'f', 6, 64) + "ms"
	}
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 || d > latencyMax {
		return 0, fmt.Errorf("%q is not a latency such as 12.5 or 80ms, of at most %v", cell, latencyMax)
	}
	return d, nil
}
