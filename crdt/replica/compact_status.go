package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/stored"
)

// SizeWarning says that a document's content approaches [crdt.BaseSizeMax]. It is "" while there is room.
type SizeWarning string

// The warnings.
const (
	NearlyFull SizeWarning = "nearly full" // from 24 MiB
	Full       SizeWarning = "full"        // from 31 MiB: automatic compaction stops, while edits and sync go on
)

// Status says what the compaction of a private document waits for.
type CompactionStatus struct {
	// Awaited are the writers whose votes a named horizon lacks, sorted.
	Awaited []commit.Author
	// Due is when the history before an agreed horizon may be dropped, or zero.
	Due         time.Time
	SizeWarning SizeWarning
}

// Status returns that status, and changes nothing. The error is [crdt.ErrVersion] unless the document is private.
func (d *Doc) CompactionStatus(ctx context.Context) (status CompactionStatus, err error) {
	err = d.stored.Use(ctx, func(s *stored.State) error {
		p, ok := d.asPrivate()
		if !ok {
			return fmt.Errorf("read compaction of %s: %w", d.id, crdt.ErrVersion)
		}
		now, err := p.compaction.StatusOf(ctx, s)
		status = CompactionStatus{Awaited: now.Awaited, Due: now.Due, SizeWarning: SizeWarning(now.SizeWarning)}
		return err
	})
	return status, err
}
