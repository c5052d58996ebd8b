// Package report draws one or several runs as a self-contained HTML page, in light or dark, without
// scripts or network access. It also writes generated tables into Markdown files.
//
// It shows every series that package measure has recorded, and leaves verdicts to the scenarios.
//
// Invariant: the same runs give the same page, which is well-formed XML for any names and errors.
package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// RunsMax is how many runs a page shows side by side: as many as there are distinguishable colours.
const RunsMax = 8

// picturesMax is the most runs for which a page has heat maps and topologies.
const picturesMax = 3

// Run is one run and every value of it.
type Run struct {
	measure.Run
	Label  string // short; where several runs are shown
	Doc    string // of the scenario
	Values *measure.Recorder
	// Log and Timeline are the names of its files, if it has them.
	Log, Timeline string
}

var (
	//go:embed page.html
	pageText string
	//go:embed colors.css
	colorsText string
	//go:embed style.css
	styleText string
)

// Write draws a page: of one run, or of several side by side.
func Write(w io.Writer, runs ...Run) error { return WriteSome(w, len(runs), runs...) }

// Omitted describes the omissions of a page for that many runs, if there are any.
func Omitted(runs int) (text string) {
	if runs > RunsMax {
		text = fmt.Sprintf("The report shows %d of %d runs, failed ones first; sweep sums up any number. ", RunsMax, runs)
	}
	if runs > picturesMax {
		text += fmt.Sprintf("Heat maps and topologies are drawn for at most %d runs.", picturesMax)
	}
	return text
}

// WriteSome is Write for a selection from a larger number of runs.
func WriteSome(w io.Writer, of int, runs ...Run) error {
	if len(runs) == 0 || len(runs) > RunsMax {
		return fmt.Errorf("draw report: %d runs, want 1 to %d", len(runs), RunsMax)
	}
	t, err := template.New("page").Parse(pageText)
	if err != nil {
		return fmt.Errorf("draw report: %w", err)
	}
	p, err := newPage(runs)
	if err != nil {
		return fmt.Errorf("draw report: %w", err)
	}
	p.Omitted = Omitted(of)
	if err := t.Execute(w, p); err != nil {
		return fmt.Errorf("draw report: %w", err)
	}
	return nil
}

// figure is a plot with its title and caption.
type figure struct {
	Title   string
	Caption string
	SVG     template.HTML
	Scale   *scale // of a heat map
	Wide    bool
}

// scale is the legend of a heat map.
type scale struct{ Low, High string }

// figures draws all plots of the runs.
func figures(runs []Run) ([]figure, error) {
	var all []figure
	add := func(f figure) {
		if f.SVG != "" {
			all = append(all, f)
		}
	}

	// These plots show all runs in one chart.
	kinds := kindsOf(runs)
	for _, k := range []kind{events, counts, sampled, network} {
		for _, name := range namesOf(kinds, k) {
			switch k {
			case events:
				add(drawCDF(name, runs))
			case counts:
				add(drawHistogram(name, runs))
			case sampled:
				add(drawBand(name, runs))
			case network:
				add(drawLines(name, runs))
			}
		}
	}

	// Heat maps and topologies take a chart for each run.
	if len(runs) > picturesMax {
		return all, nil
	}
	for _, name := range namesOf(kinds, sampled) {
		for i := range runs {
			f, err := drawHeat(name, runs, i)
			if err != nil {
				return nil, err
			}
			add(f)
		}
	}
	for i := range runs {
		for _, g := range runs[i].Values.Graphs() {
			add(drawGraph(g, runs, i))
		}
	}
	return all, nil
}
