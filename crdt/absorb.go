package crdt

import (
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/internal/absorb"
	"github.com/p2pnode/p2pnode/crdt/internal/edit"
)

// Absorb adds the content of another document, or its changes since the last call. Of concurrent calls one stands.
// Any writer withdraws the others by a further call, followed by [Doc.CorrectUndos]. It returns the paths of the values that both have changed:
// d keeps its own register there, and may get a line or element twice.
// Seal as for [Doc.Transact]. The error is [ErrMissing] if d has absorbed a version that twin lacks.
func (d *Doc) Absorb(twin *Doc) (conflicts [][]string, err error) {
	err = d.Transact(func(tx *Tx) (err error) {
		conflicts, err = d.absorb(&tx.edits, twin)
		return err
	})
	d.migrations.Reset() // it may have marked a lost merge, or brought receipts that beat earlier ones
	return conflicts, err
}

// HasAbsorbed reports whether Absorb would change nothing. It needs no role.
func (d *Doc) HasAbsorbed(twin *Doc) (bool, error) {
	tx := edit.NewTx(d.core)
	_, err := d.absorb(tx, twin)
	return err == nil && len(tx.Edits) == 0, err
}

func (d *Doc) absorb(tx *edit.Tx, twin *Doc) ([][]string, error) {
	if twin == nil || twin.ID() == d.ID() {
		return nil, fmt.Errorf("merge into %s: name another document: %w", d.ID(), ErrMissing)
	}
	if d.Locked()+twin.Locked() > 0 {
		return nil, fmt.Errorf("merge %s into %s: %w; try again after a sync", twin.ID(), d.ID(), ErrLocked)
	}
	if err := twin.core.History.CheckSealed("merge"); err != nil {
		return nil, err
	}
	return absorb.Into(tx, twin.core)
}
