package stored

import "context"

// Turn is the right to change a document, or to read its data on disk. A function that takes one runs while no other
// write does. It must not call a method of the Doc that takes the turn or may load the state.
type Turn struct{ doc *Doc }

// TakeTurn waits for the turn, which the caller must End.
func (d *Doc) TakeTurn(ctx context.Context) (Turn, error) {
	if err := d.takeTurn(ctx); err != nil {
		return Turn{}, err
	}
	return Turn{d}, nil
}

// End passes the turn on.
func (t Turn) End() { t.doc.turn.Unlock() }

// Doc returns the document.
func (t Turn) Doc() *Doc { return t.doc }

// Use is [Doc.Use] for a state without a half-written change.
func (t Turn) Use(ctx context.Context, f func(*State) error) error { return t.doc.useInTurn(ctx, f) }

// Write is [Doc.Write], and also returns the change.
func (t Turn) Write(ctx context.Context, op Operation) (*Change, error) {
	return t.doc.writeInTurn(ctx, op)
}

// Unload drops the state after a failure that may have left it different from the disk.
func (t Turn) Unload(cause error) { t.doc.fail(nil, cause) }
