package replica

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

// DamagedError means that some operations fail on a document. Other documents and the commits
// on disk are unaffected. It matches [ErrDamaged].
type DamagedError struct {
	Doc   commit.ID
	Name  string // local name, or ""
	Cause error
	// Remedy tells the user how to recover.
	Remedy string
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("document %s is damaged: %v: %s", e.displayName(), e.Cause, e.Remedy)
}

func (e *DamagedError) displayName() string {
	if e.Name != "" {
		return e.Name
	}
	return e.Doc.String()
}

func (e *DamagedError) Unwrap() []error { return []error{ErrDamaged, e.Cause} }

// Damage returns a *[DamagedError] if some or all operations on the document fail, and
// otherwise nil.
func (d *Doc) Damage() error {
	return d.stored.Damage()
}

// Rebuild clears any damage, recomputes the document from its commits on disk, and accepts
// commits from all peers again.
func (d *Doc) Rebuild(ctx context.Context) error {
	if err := d.stored.Rebuild(ctx); err != nil {
		return err
	}
	d.syncer.AnnounceSoon()
	return nil
}
