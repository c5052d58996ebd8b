package compaction

import (
	"context"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// SizeWarning says that a document's content approaches [crdt.BaseSizeMax].
// replica.SizeWarning documents it.
type SizeWarning string

// The warnings.
const (
	NearlyFull SizeWarning = "nearly full" // from 24 MiB
	Full       SizeWarning = "full"        // from 31 MiB: automatic compaction stops, while edits and sync go on
)

const (
	nearlyFullSize = crdt.BaseSizeMax / 4 * 3
	fullSize       = crdt.BaseSizeMax - 1<<20 // leaves room for the members and keys
)

// Status says what the compaction of a private document waits for.
// replica.CompactionStatus documents it.
type Status struct {
	Awaited     []commit.Author
	Keepers     []commit.Author
	Due         time.Time
	SizeWarning SizeWarning
}

const (
	// growthMax bounds the bytes of a base that one byte of a commit produces.
	growthMax = 2
	// driftMax is how many bytes the log may grow before it ends the gauge's rest.
	driftMax = 256 << 10
	// gaugeRest is the pause after a measurement, as a multiple of its duration.
	gaugeRest = 20
)

// A gauge follows the size of a document's content. A measurement walks all of it under the document's lock, and an app
// may ask after every edit. So the gauge measures only a large document, and rests while the edits are small.
type gauge struct {
	size  int       // bytes
	at    store.Tip // of the log then
	rests time.Time // until then
}

func (g *gauge) read(s *stored.State) SizeWarning {
	if s.Tip.BaseSize()+growthMax*s.Tip.Size < nearlyFullSize {
		return ""
	}

	isClose := s.Tip.First == g.at.First && s.Tip.Size < g.at.Size+driftMax
	if began := time.Now(); !isClose || (s.Tip.End != g.at.End && !began.Before(g.rests)) {
		g.size, g.at = s.Core.ContentSize(), s.Tip
		g.rests = time.Now().Add(gaugeRest * time.Since(began))
	}

	switch {
	case g.size >= fullSize:
		return Full
	case g.size >= nearlyFullSize:
		return NearlyFull
	}
	return ""
}

// StatusOf says what the compaction of a loaded document waits for.
func (d *Doc) StatusOf(ctx context.Context, s *stored.State) (Status, error) {
	status := Status{Keepers: d.horizon.hearings.silent(s.Core), SizeWarning: d.horizon.gauge.read(s)}
	_, status.Awaited, _ = s.Core.Pending()
	next, err := d.set.Store.Horizon(ctx, d.stored.ID())
	if hasHistory(s.Core, next.At) {
		status.Due = next.Seen.Add(d.o.Wait)
	}
	return status, err
}
