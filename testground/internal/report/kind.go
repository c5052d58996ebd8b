package report

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/testground/internal/measure"
)

// kind is the shape of a series, which selects its plot.
type kind int

const (
	events  kind = iota // each has a value, such as a time it took: distribution
	counts              // small whole numbers, such as hops: histogram
	sampled             // taken from all peers at the same times: band and heat map
	network             // of the whole network, over time: line
	single              // one value: the table is enough
)

const (
	samplesMin = 3  // distinct times that a plot over time needs
	countsMax  = 24 // different whole numbers in a histogram
)

// kindOf guesses the shape of a series from its unit and its points, so that the report can choose a plot for it.
func kindOf(name string, points []measure.Point) kind {
	times := make(map[int64]bool)
	whole := make(map[float64]bool)
	peers := make(map[int]bool)
	allWhole := true
	for _, p := range points {
		times[int64(p.At)] = true
		if p.Peer >= 0 {
			peers[p.Peer] = true
		}
		allWhole = allWhole && p.Value == math.Trunc(p.Value)
		if allWhole && len(whole) <= countsMax {
			whole[p.Value] = true
		}
	}

	timed := strings.HasSuffix(name, "_s")
	together := len(times)*max(2, len(peers)/4) <= len(points)
	switch {
	case len(points) < 2:
		return single
	case len(peers) == 0 && len(times) == len(points): // a line has one value for each moment
		return network
	case !timed && len(times) >= samplesMin && len(peers) > 0 && together:
		return sampled
	case !timed && allWhole && len(whole) <= countsMax:
		return counts
	default:
		return events
	}
}

// kindsOf tells the kind of every series of the runs; a distribution can show
// runs that disagree.
func kindsOf(runs []Run) map[string]kind {
	kinds := make(map[string]kind)
	for _, r := range runs {
		for _, name := range r.Values.Names() {
			own := kindOf(name, r.Values.Points(name))
			switch k, known := kinds[name]; {
			case !known || k == single:
				kinds[name] = own
			case own != k && own != single:
				kinds[name] = events
			}
		}
	}
	return kinds
}

func namesOf(kinds map[string]kind, k kind) []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(kinds)) {
		if kinds[name] == k {
			names = append(names, name)
		}
	}
	return names
}
