package measure

import (
	"math"
	"slices"
)

// EdgesMax is how many connections a graph keeps.
const EdgesMax = 200_000

// Graph is the network's connections at one moment.
type Graph struct {
	Name  string   `json:"name"`
	TimeS float64  `json:"time_s"`
	Group []int    `json:"group"` // of each peer, by number; -1 where it does not run
	Edges [][2]int `json:"edges"` // pairs of peers, by number
}

// AddGraph records a graph. Reports show graphs in the order in which they were added.
func (r *Recorder) AddGraph(g Graph) {
	g.Edges = slices.Clone(g.Edges[:min(len(g.Edges), EdgesMax)])
	r.mu.Lock()
	defer r.mu.Unlock()
	r.graphs = append(r.graphs, g)
	if r.follower != nil {
		r.follower.Graph(g)
	}
}

// Graphs returns the recorded graphs.
func (r *Recorder) Graphs() []Graph {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.graphs)
}

// Bound is a theoretical or promised value of a series. Plots draw it beside the measurements.
type Bound struct {
	Series string  `json:"series"`
	Label  string  `json:"label"` // short: "log6 N", "one uplink"
	Value  float64 `json:"value"`
}

// AddBound records a bound, unless it is NaN or infinite.
func (r *Recorder) AddBound(b Bound) {
	if math.IsNaN(b.Value) || math.IsInf(b.Value, 0) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.bounds = append(r.bounds, b)
	if r.follower != nil {
		r.follower.Bound(b)
	}
}

// Bounds returns the bounds that were noted.
func (r *Recorder) Bounds() []Bound {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.bounds)
}

// Follower receives a recorder's entries one at a time, in order. It must not call the recorder.
type Follower interface {
	Value(name string, p Point)
	Graph(Graph)
	Bound(Bound)
}

// Follow passes all later entries to f, for a reader that needs them even if the process dies.
func (r *Recorder) Follow(f Follower) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.follower = f
}
