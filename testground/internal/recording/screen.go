package main

import (
	"context"
	"fmt"
	"html"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	columns   = 100
	rowHeight = 18 // pixels

	// hidden matches the two kinds of erased progress line, and the QR code, which would fill the picture.
	hidden = `.*\n\x1b\[1A\x1b\[J|.*\x1b\[K|\x1b\[30;107m.*\n?|\x1b`
)

// A screen is a terminal that remembers the history of each row.
type screen struct {
	name string

	mu     sync.Mutex
	output string
	rows   [][]state
}

// A state is a row's text from a moment on.
type state struct {
	text string
	from time.Time
}

// Write records the rows that p changes.
func (s *screen) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.output += strings.ReplaceAll(string(p), "\r", "")
	var rows []string
	for line := range strings.SplitSeq(regexp.MustCompile(hidden).ReplaceAllString(s.output, ""), "\n") {
		for row := range slices.Chunk([]rune(line), columns) {
			rows = append(rows, string(row))
		}
	}
	for i, text := range rows {
		if i == len(s.rows) {
			s.rows = append(s.rows, nil)
		}
		if old := s.rows[i]; old == nil || old[len(old)-1].text != text {
			s.rows[i] = append(old, state{text, time.Now()})
		}
	}
	return len(p), nil
}

// await returns the pattern's group once the output matches.
func (s *screen) await(ctx context.Context, pattern string) (string, error) {
	for re := regexp.MustCompile(pattern); ; time.Sleep(20 * time.Millisecond) {
		s.mu.Lock()
		output := s.output
		s.mu.Unlock()
		if m := re.FindStringSubmatch(output); m != nil {
			return m[1], nil
		}
		if ctx.Err() != nil {
			return "", fmt.Errorf("await %s in %q: %w", pattern, output, ctx.Err())
		}
	}
}

// markup highlights commands and dims tickets.
func markup(row string) string {
	row = regexp.MustCompile(`\w{30,}`).ReplaceAllString(html.EscapeString(row), `<tspan fill="#909dab">$0</tspan>`)
	return regexp.MustCompile(`^\$[^<]*`).ReplaceAllString(row, `<tspan fill="#8ddb8c" font-weight="bold">$0</tspan>`)
}

// draw stacks the screens in a looping SVG. A viewer without animation shows the last state.
func draw(start time.Time, length time.Duration, screens ...*screen) string {
	var b strings.Builder
	at := func(st state) float64 { return float64(st.from.Sub(start)) / float64(length) }
	top := 0
	for _, s := range screens {
		s.mu.Lock()
		height := (len(s.rows) + 2) * rowHeight
		fmt.Fprintf(&b, `<rect y="%d" width="100%%" height="%d" rx="6" fill="#1c2128"/><text x="14" y="%d" fill="#6cb6ff">%s</text>`+"\n",
			top, height, top+rowHeight+2, s.name)
		for row, states := range s.rows {
			for i, st := range states {
				until, opacity := 1.0, 1
				if i+1 < len(states) {
					until, opacity = at(states[i+1]), 0
				}
				fmt.Fprintf(&b, `<text x="14" y="%d" opacity="%d" xml:space="preserve">%s<animate attributeName="opacity" calcMode="discrete" `+
					`values="0;1;0" keyTimes="0;%.3f;%.3f" dur="%.1fs" repeatCount="indefinite"/></text>`+"\n",
					top+(row+2)*rowHeight+4, opacity, markup(st.text), at(st), until, length.Seconds())
			}
		}
		s.mu.Unlock()
		top += height + 8
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="820" viewBox="0 0 820 %d" font-family="Menlo,Consolas,monospace" `+
		`font-size="13" fill="#e6edf3">`+"\n%s</svg>\n", top, &b)
}
