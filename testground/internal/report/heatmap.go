package report

import (
	"bytes"
	"fmt"
	"image"
	"image/color"
	"image/png"
	"math"
	"strings"
)

const (
	rowsMax   = 240 // rows of a heat map; more peers share rows
	heatAlpha = 24  // of the lowest value; a cell without a value is transparent
)

// heat is the colour of heat maps. Only its opacity shows the value, so that it works on both a light and a dark page.
var heat = color.NRGBA{R: 0x3B, G: 0x82, B: 0xD9}

// drawHeat draws a counter of each peer over time.
func drawHeat(name string, runs []Run, i int) (figure, error) {
	r := runs[i]
	cells := columns(r.Values.Points(name))
	peers := 0
	for _, c := range cells {
		for _, p := range c {
			peers = max(peers, p.Peer+1)
		}
	}
	low, high := extremes(name, runs)
	if peers < 2 || len(cells) < samplesMin {
		return figure{}, nil
	}

	// The image has one pixel per time and row, shaded by the mean of the values in it. Peer 0 is at the bottom.
	rows := min(peers, rowsMax)
	img := image.NewNRGBA(image.Rect(0, 0, len(cells), rows))
	for x, c := range cells {
		sum, count := make([]float64, rows), make([]float64, rows)
		for _, p := range c {
			if p.Peer >= 0 {
				sum[p.Peer*rows/peers] += p.Value
				count[p.Peer*rows/peers]++
			}
		}
		for y := range rows {
			if count[y] > 0 {
				shade := heat
				shade.A = uint8(heatAlpha + (255-heatAlpha)*(sum[y]/count[y]-low)/(high-low))
				img.SetNRGBA(x, rows-1-y, shade)
			}
		}
	}

	unitOfTime := clockOf(runs)
	p := newChart(unitOfTime.name, "peer")
	from, to := cells[0][0].At.Seconds(), cells[len(cells)-1][0].At.Seconds()
	var encoded bytes.Buffer
	if err := png.Encode(&encoded, img); err != nil {
		return figure{}, fmt.Errorf("draw %s: %w", name, err)
	}
	corners := []Point{{from / unitOfTime.seconds, float64(peers) - 0.5}, {to / unitOfTime.seconds, -0.5}}
	p.add(corners, func(c *canvas, at []Point) { c.image(encoded.Bytes(), at[0], at[1]) })

	title, unit := titleOf(name)
	svg := p.svg(title + " of each peer over time")
	if len(runs) > 1 {
		title += ", " + r.Label
	}
	return figure{
		Title: title, Caption: "each peer over time; blank while it was not running", SVG: svg,
		Scale: &scale{strings.TrimSpace(number(low) + " " + unit), strings.TrimSpace(number(high) + " " + unit)},
	}, nil
}

// extremes returns the lowest and the highest value over all runs, so that their colours are comparable. low is always
// less than high.
func extremes(name string, runs []Run) (low, high float64) {
	low, high = math.Inf(1), math.Inf(-1)
	for _, r := range runs {
		for _, p := range r.Values.Points(name) {
			low, high = min(low, p.Value), max(high, p.Value)
		}
	}
	if !(low < high) {
		return low, low + 1
	}
	return low, high
}
