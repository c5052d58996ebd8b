package report

import (
	"encoding/base64"
	"fmt"
	"html/template"
	"strings"
)

// Sizes in SVG units, before the page scales them.
const (
	width, height = 480, 250
	fontSize      = 11
	lineWidth     = 1.6
	thin          = 0.6
)

// paint is a colour of colors.css, which has a light and a dark value for each.
type paint string

const (
	ink   paint = "var(--ink)"
	muted paint = "var(--muted)"
	grid  paint = "var(--grid)"
)

// series returns the colour of the i-th run or group.
func series(i int) paint { return paint(fmt.Sprintf("var(--c%d)", uint(i)%RunsMax+1)) }

// style is the CSS of a shape.
type style string

func (p paint) fill() style { return style("fill:" + p) }

func (p paint) stroke(width float64) style {
	return style(fmt.Sprintf("fill:none;stroke:%s;stroke-width:%g", p, width))
}

func (s style) opacity(alpha float64) style { return s + style(fmt.Sprintf(";opacity:%.2f", alpha)) }

func (s style) dashed() style { return s + ";stroke-dasharray:4 3" }

// Point is a pair of values, or a position on a canvas.
type Point struct{ X, Y float64 }

// String formats p as SVG coordinates.
func (p Point) String() string { return fmt.Sprintf("%.1f,%.1f", p.X, p.Y) }

// canvas collects SVG elements. Its origin is at the top left.
type canvas struct{ strings.Builder }

// path draws straight lines through points; with a fill they make a polygon.
func (c *canvas) path(s style, points ...Point) {
	c.WriteString(`<path d="M`)
	for _, p := range points {
		fmt.Fprintf(c, " %v", p)
	}
	fmt.Fprintf(c, `" style="%s"/>`+"\n", s)
}

// curve draws a quadratic Bézier curve.
func (c *canvas) curve(s style, from, control, to Point) {
	fmt.Fprintf(c, `<path d="M %v Q %v %v" style="%s"/>`+"\n", from, control, to, s)
}

func (c *canvas) circle(s style, at Point, radius float64) {
	fmt.Fprintf(c, `<circle cx="%.1f" cy="%.1f" r="%.1f" style="%s"/>`+"\n", at.X, at.Y, radius, s)
}

// text writes a line, centred vertically, whose "start", "middle" or "end" is at a point.
func (c *canvas) text(p paint, at Point, anchor, text string) {
	if text != "" {
		fmt.Fprintf(c, `<text x="%.1f" y="%.1f" dy=".35em" text-anchor="%s" style="%s">%s</text>`+"\n",
			at.X, at.Y, anchor, p.fill(), template.HTMLEscapeString(text))
	}
}

// image stretches a PNG between two corners without smoothing it.
func (c *canvas) image(png []byte, topLeft, bottomRight Point) {
	fmt.Fprintf(c, `<image x="%.1f" y="%.1f" width="%.1f" height="%.1f" preserveAspectRatio="none" `+
		`style="image-rendering:pixelated" href="data:image/png;base64,%s"/>`+"\n",
		topLeft.X, topLeft.Y, bottomRight.X-topLeft.X, bottomRight.Y-topLeft.Y, base64.StdEncoding.EncodeToString(png))
}

// svg returns the drawing as one element; about describes it for screen readers.
func (c *canvas) svg(w, h int, about string) template.HTML {
	return template.HTML(fmt.Sprintf(
		`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %d %d" font-size="%d" role="img" aria-label="%s">`+"\n%s</svg>",
		w, h, fontSize, template.HTMLEscapeString(about), c.String()))
}
