package sim

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"os"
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
	return m[a.region%len(m)][b.region%len(m)]
}

const (
	regionsMax     = 2000
	matrixBytesMax = 8 * regionsMax * regionsMax
	latencyMax     = time.Hour
	absent         = time.Duration(-1)
)

var errFewRegions = errors.New("want a table of latencies between at least two regions")

// LoadMatrix reads a square table of one-way latencies from a CSV file. The first row and column name the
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

// readRows returns the table in a text, without titles, notes and empty rows.
func readRows(text []byte) (rows []row, err error) {
	text = bytes.ReplaceAll(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")), []byte("\r"), []byte("\n"))
	r := csv.NewReader(bytes.NewReader(text))
	r.FieldsPerRecord, r.Comment, r.LazyQuotes = -1, '#', true
	for _, separator := range "|;\t" { // commas may be decimal ones, and a title may have any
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
		note := len(cells) == 1 && (len(rows) == 0 || !slices.Contains(rows[0].cells, cells[0]))
		if len(cells) > 0 && !note && !strings.HasPrefix(cells[0], "sep=") {
			rows = append(rows, row{line, cells})
		}
	}
}

// named returns the regions' names, and the rows in their order without the names.
func named(rows []row) (names []string, body []row, err error) {
	if d, err := parseLatency(rows[0].cells[0]); err == nil && d != absent {
		for i := range rows {
			names = append(names, fmt.Sprint("region ", i+1))
		}
		return names, rows, nil
	}
	names = rows[0].cells[1:]
	body = make([]row, len(names))
	for _, r := range rows[1:] {
		i := slices.IndexFunc(names, func(name string) bool { return strings.EqualFold(name, r.cells[0]) })
		if i < 0 || body[i].line != 0 {
			return nil, nil, fmt.Errorf("line %d: %q must be in line %d, and begin only one row: want a square table with the regions' names in its first row and column", r.line, r.cells[0], rows[0].line)
		}
		body[i] = row{r.line, r.cells[1:]}
	}
	if i := slices.IndexFunc(body, func(r row) bool { return r.line == 0 }); i >= 0 {
		return nil, nil, fmt.Errorf("no row for %q of line %d", names[i], rows[0].line)
	}
	return names, body, nil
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
	if whole, part, _ := strings.Cut(cell, ","); len(part) == 3 && whole != "0" {
		return 0, fmt.Errorf("%q is ambiguous; write it without a comma", cell)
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
