package live

import (
	"context"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// readingsMax bounds the groups that are read in the background. Further ones wait.
const readingsMax = 4

// A reading is the background upload of a group that had to cool down. Versions with changes of other files are
// published meanwhile. When the node has read the group, the reading becomes a version that differs from the newest in
// that group alone.
//
// A large file that changes once is read with its version instead, so that a checksum or an index does not precede it.
type reading struct {
	*upload
	cost     cost
	part     *scan.Node    // the group as it is read
	replaces []*scan.Node  // the last version at the group's paths
	terms    string        // Publisher.terms at the start
	ready    chan struct{} // closed once the group is read, or that has failed
}

// terms returns a text that changes with the folder's path and its exclusions. A reading is discarded if it does.
func (p *Publisher) terms() string { return p.basis() + p.exclusions.Text() }

func nodesAt(tree *scan.Node, paths []string) (nodes []*scan.Node) {
	for _, at := range paths {
		nodes = append(nodes, tree.At(at))
	}
	return nodes
}

// readAside begins to read the settled groups that have cooled down, and returns the scan with their last version.
func (p *Publisher) readAside(ctx context.Context, next *scan.Node) *scan.Node {
	return p.postponing(next, func(pending cost) bool {
		first := pending.group[0]
		if first == "." || pending.size < costMin || !p.cooling.hasPostponed(first) {
			return false
		}
		if len(p.readings) < readingsMax {
			p.readings[first] = p.startReading(ctx, next, pending)
		}
		return true
	})
}

func (p *Publisher) startReading(ctx context.Context, next *scan.Node, pending cost) *reading {
	r := &reading{
		cost: pending, part: next.Part(pending.group), replaces: nodesAt(p.last, pending.group), terms: p.terms(),
		ready: make(chan struct{}),
	}

	o := p.o.Watch.Options
	o.OnLeftOut = nil // the scans report that, on the publisher's goroutine
	r.upload = p.startUpload(ctx, o, r.part, func() {
		close(r.ready)
		notify.Send(p.readingReady)
	})
	return r
}

// takeReading returns a reading that is ready, or nil.
func (p *Publisher) takeReading() *reading {
	for first, r := range p.readings {
		if notify.Closed(r.ready) {
			delete(p.readings, first)
			notify.Send(p.readingReady) // another reading may be ready, and a scan is due
			return r
		}
	}
	return nil
}

// publishReading publishes the newest version with the group of r in it. It returns no version if the group was deleted
// or excluded meanwhile, or has changed while it was read.
func (p *Publisher) publishReading(ctx context.Context, r *reading) (Published, error) {
	defer r.abandon()
	if err := p.catchUp(ctx); err != nil {
		return Published{}, err
	}
	if r.terms != p.terms() || !slices.Equal(r.replaces, nodesAt(p.last, r.cost.group)) {
		return Published{}, nil
	}

	next := p.last
	for _, at := range r.cost.group {
		next = next.With(at, r.part.At(at))
	}
	v, err := p.finish(ctx, r.upload, *next)
	if isChanged(err) {
		p.cooling.noteAdded(time.Now(), map[string]cost{r.cost.group[0]: r.cost})
		return Published{}, nil
	}
	v.Stale = max(0, v.Stale-1) // the last scan has counted the group
	return v, err
}

func (p *Publisher) abandonReadings() {
	for _, r := range p.readings {
		r.abandon()
	}
	clear(p.readings)
}
