package report

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Curves are several quantities as functions of one variable, drawn in panels side by side.
type Curves struct {
	X string // the variable's name, with its unit
	// Ticks are the values of X. With them the figures' axes are linear and include 0. Without
	// them all axes are logarithmic, and all numbers above 0.
	Ticks  []Tick
	Labels []string
	Notes  []string // below the panels
	Panels []Panel
	// Unordered means that nothing lies between the values of X, so no line joins their points.
	Unordered bool
}

// Panel is one figure: a line for each label.
type Panel struct {
	Title     string // with the unit
	Lines     [][]Point
	Intervals [][][2]Point // of each line's points, if they have any
}

const (
	dotRadius  = 2.5
	panelsWide = 3
	rowHeight  = 16 // of the legend and the notes
	// spanLinear is the largest ratio of the last tick to the first for which the axis is linear.
	spanLinear = 10
)

// WriteCurves draws curves as an SVG file that follows the reader's light or dark theme.
func WriteCurves(w io.Writer, all Curves) error {
	var c canvas
	fmt.Fprintf(&c, "<style>\n%ssvg { background: var(--card); font-family: ui-sans-serif, system-ui, sans-serif; }\n</style>\n", colorsText)
	columns := max(1, min(len(all.Panels), panelsWide))
	for i, panel := range all.Panels {
		fmt.Fprintf(&c, `<g transform="translate(%d %d)">`, i%columns*width, i/columns*height)
		panel.draw(&c, all)
		c.WriteString("</g>\n")
	}
	y := float64((len(all.Panels)+columns-1)/columns*height + rowHeight/2)
	for i, label := range all.Labels {
		if label != "" {
			c.path(lineStyle(i), Point{left, y}, Point{left + 2*fontSize, y})
			c.text(ink, Point{left + 2.5*fontSize, y}, "start", label)
			y += rowHeight
		}
	}
	if len(all.Labels) > 2*RunsMax {
		all.Notes = append(all.Notes, fmt.Sprintf("Line styles repeat after %d lines; the table tells them apart.", 2*RunsMax))
	}
	for _, note := range all.Notes {
		for _, line := range wrap(note, (columns*width-left)*9/(5*fontSize)) { // a letter is about 5/9 of the font's size wide
			c.text(muted, Point{left, y}, "start", line)
			y += rowHeight
		}
	}
	if _, err := fmt.Fprintln(w, c.svg(columns*width, int(y), all.X)); err != nil {
		return fmt.Errorf("write curves: %w", err)
	}
	return nil
}

func wrap(text string, letters int) (lines []string) {
	for _, word := range strings.Fields(text) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+len(word) < letters {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}

func lineStyle(i int) style {
	if i/RunsMax%2 == 1 {
		return series(i).stroke(lineWidth).dashed()
	}
	return series(i).stroke(lineWidth)
}

func (panel Panel) draw(c *canvas, all Curves) {
	p := newChart(all.X, panel.Title)
	p.x.logarithmic, p.y.logarithmic = true, true

	for i, line := range panel.Lines {
		if len(line) == 0 {
			continue
		}
		p.add(slices.SortedFunc(slices.Values(line), func(a, b Point) int { return cmp.Compare(a.X, b.X) }), func(c *canvas, at []Point) {
			if !all.Unordered {
				c.path(lineStyle(i), at...)
			}
			for _, dot := range at {
				c.circle(series(i).fill(), dot, dotRadius)
			}
		})
	}

	for i, intervals := range panel.Intervals {
		for _, ends := range intervals {
			p.add(ends[:], func(c *canvas, at []Point) {
				bar := series(i).stroke(1).opacity(0.8)
				c.path(bar, at...)
				for _, end := range at {
					c.path(bar, Point{end.X - 4, end.Y}, Point{end.X + 4, end.Y})
				}
			})
		}
	}

	// Both axes are logarithmic, unless there are ticks; see Curves.Ticks.
	if all.Ticks != nil {
		p.x.fixTicks(all.Ticks)
		p.y.logarithmic = false
		p.y.include(0)
		p.y.include(p.y.high * 1.05)
	}
	p.draw(c)
}
