package report

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

const (
	graphSize  = 360  // points
	chordsMax  = 4000 // connections that are drawn; more would blur into grey
	groupGap   = 1.0  // peers that would fit between two groups
	chordAlpha = 0.5
)

// drawGraph draws the connections as chords of a circle of peers. Each group's peers are adjacent, so that a partition
// shows as a gap without lines.
func drawGraph(g measure.Graph, runs []Run, run int) figure {
	if len(g.Group) == 0 {
		return figure{}
	}
	at := placeGraph(g.Group)
	var c canvas

	// A dense graph is thinned to at most chordsMax connections, and drawn fainter.
	every := (len(g.Edges) + chordsMax - 1) / chordsMax
	alpha := max(0.06, chordAlpha/math.Sqrt(1+float64(len(g.Edges)/max(1, every))/60))
	middle := Point{X: graphSize / 2, Y: graphSize / 2}
	for i, e := range g.Edges {
		if i%every != 0 {
			continue
		}
		a, b := at[e[0]], at[e[1]]
		shade := muted
		if g.Group[e[0]] == g.Group[e[1]] {
			shade = series(g.Group[e[0]])
		}
		c.curve(shade.stroke(thin).opacity(alpha), a, Point{(a.X + b.X + middle.X) / 3, (a.Y + b.Y + middle.Y) / 3}, b)
	}

	size := max(1.2, min(4, 260/float64(len(g.Group))))
	for i, group := range g.Group {
		s := series(group).fill()
		if group < 0 { // not running
			s = muted.stroke(thin)
		}
		c.circle(s, at[i], size)
	}

	svg := c.svg(graphSize, graphSize, "topology "+g.Name)
	title := "Topology: " + g.Name
	if len(runs) > 1 {
		title += ", " + runs[run].Label
	}
	caption := fmt.Sprintf("after %s: %d of %d peers run, %d connections", duration(g.TimeS), running(g.Group), len(g.Group), len(g.Edges))
	if every > 1 {
		caption += fmt.Sprintf(", one in %d drawn", every)
	}
	return figure{Title: title, Caption: caption, SVG: svg}
}

func running(groups []int) (n int) {
	for _, g := range groups {
		if g >= 0 {
			n++
		}
	}
	return n
}

// placeGraph puts peers on a circle, from the top on clockwise, by group.
func placeGraph(groups []int) []Point {
	order := make([]int, len(groups))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(groups[a], groups[b]) })
	breaks := 0.0
	angle := make([]float64, len(groups))
	for k, i := range order {
		if k > 0 && groups[i] != groups[order[k-1]] {
			breaks += groupGap
		}
		angle[i] = float64(k) + breaks
	}
	at := make([]Point, len(groups))
	radius := float64(graphSize)/2 - 8
	for i, a := range angle {
		sin, cos := math.Sincos(math.Pi/2 - 2*math.Pi*a/(float64(len(groups))+breaks+groupGap))
		at[i] = Point{graphSize/2 + radius*cos, graphSize/2 - radius*sin}
	}
	return at
}
