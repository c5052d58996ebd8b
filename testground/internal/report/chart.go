package report

import "html/template"

// The edges of a chart's plotting area. The margins hold the labels.
const (
	left, right = 48, width - 16
	top, bottom = 26, height - 36
)

// chart is two axes and the layers plotted between them. The axes grow with each layer, so nothing is drawn before all
// have been added.
type chart struct {
	x, y   axis
	layers []func(*canvas)
}

func newChart(x, y string) *chart { return &chart{x: newAxis(x), y: newAxis(y)} }

func (p *chart) placeX(v float64) float64 { return left + p.x.fraction(v)*(right-left) }
func (p *chart) placeY(v float64) float64 { return bottom - p.y.fraction(v)*(bottom-top) }

// add adds a layer that draws at the positions of some values.
func (p *chart) add(values []Point, draw func(c *canvas, at []Point)) {
	for _, v := range values {
		p.x.include(v.X)
		p.y.include(v.Y)
	}
	p.layers = append(p.layers, func(c *canvas) {
		at := make([]Point, len(values))
		for i, v := range values {
			at[i] = Point{p.placeX(v.X), p.placeY(v.Y)}
		}
		draw(c, at)
	})
}

// path adds a line or, with a fill, an area.
func (p *chart) path(s style, values []Point) {
	p.add(values, func(c *canvas, at []Point) { c.path(s, at...) })
}

// steps adds a line that holds each value until the next.
func (p *chart) steps(s style, values []Point) {
	var corners []Point
	for i, v := range values {
		if i > 0 {
			corners = append(corners, Point{v.X, values[i-1].Y})
		}
		corners = append(corners, v)
	}
	p.path(s, corners)
}

// rule adds a vertical line of full height.
func (p *chart) rule(s style, x float64) {
	p.x.include(x)
	p.layers = append(p.layers, func(c *canvas) { c.path(s, Point{p.placeX(x), top}, Point{p.placeX(x), bottom}) })
}

func (p *chart) draw(c *canvas) {
	const tickLength = 3
	line := grid.stroke(thin)
	c.path(line, Point{left, top}, Point{left, bottom}, Point{right, bottom})
	for _, t := range p.x.ticks() {
		x := p.placeX(t.Value)
		c.path(line, Point{x, bottom}, Point{x, bottom + tickLength})
		c.text(muted, Point{x, bottom + fontSize}, "middle", t.Label)
	}
	for _, t := range p.y.ticks() {
		y := p.placeY(t.Value)
		c.path(line, Point{left - tickLength, y}, Point{right, y})
		c.text(muted, Point{left - 2*tickLength, y}, "end", t.Label)
	}
	c.text(muted, Point{(left + right) / 2, bottom + 2.5*fontSize}, "middle", p.x.label)
	c.text(muted, Point{left, top / 2}, "start", p.y.label)
	for _, layer := range p.layers {
		layer(c)
	}
}

// svg draws the chart on a canvas of its own.
func (p *chart) svg(about string) template.HTML {
	var c canvas
	p.draw(&c)
	return c.svg(width, height, about)
}
