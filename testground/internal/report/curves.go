package report

import (
	"fmt"
	"io"
)

// Curves are some figures as functions of one number, which are drawn beside one another.
// All numbers are above 0, and all axes logarithmic.
type Curves struct {
	X      string // what the number is
	Labels []string
	Panels []Panel
}

// Panel is one figure: a line for each label.
type Panel struct {
	Title string // with the unit
	Lines [][]Point
}

// WriteCurves draws curves as an SVG file that follows the reader's light or dark theme.
func WriteCurves(w io.Writer, all Curves) error {
	var c canvas
	fmt.Fprintf(&c, "<style>\n%ssvg { background: var(--card); font-family: ui-sans-serif, system-ui, sans-serif; }\n</style>\n", colorsText)
	for i, panel := range all.Panels {
		fmt.Fprintf(&c, `<g transform="translate(%d)">`, i*width)
		panel.draw(&c, all.X)
		c.WriteString("</g>\n")
	}
	for i, label := range all.Labels { // the legend, in the first panel
		y := top + fontSize*(1+1.4*float64(i))
		c.circle(series(i).fill(), Point{left + fontSize, y}, dotRadius)
		c.text(muted, Point{left + 2*fontSize, y}, "start", label)
	}
	if _, err := fmt.Fprintln(w, c.svg(len(all.Panels)*width, height, all.X)); err != nil {
		return fmt.Errorf("write curves: %w", err)
	}
	return nil
}

const dotRadius = 2.5

func (panel Panel) draw(c *canvas, x string) {
	p := newChart(x, "")
	p.x.logarithmic, p.y.logarithmic = true, true
	for i, line := range panel.Lines {
		if len(line) == 0 {
			continue
		}
		p.add(line, func(c *canvas, at []Point) {
			c.path(series(i).stroke(lineWidth), at...)
			for _, dot := range at {
				c.circle(series(i).fill(), dot, dotRadius)
			}
		})
	}
	p.draw(c)
	c.text(ink, Point{(left + right) / 2, top / 2}, "middle", panel.Title)
}
