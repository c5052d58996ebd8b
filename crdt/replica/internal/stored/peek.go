package stored

import "context"

// Peek calls f with a state whose edits are sealed, and on disk when Peek returns nil. A document that is not in memory
// stays out of it, so a pass over thousands needs the memory of one. After a panic f may run again.
func (d *Doc) Peek(ctx context.Context, f func(*State) error) error {
	if err := d.takeTurn(ctx); err != nil {
		return err
	}
	defer d.turn.Unlock()
	s, err := d.loaded(ctx)
	if err != nil {
		return err
	}

	if s == nil {
		if s, err = d.compute(ctx); err != nil {
			return err
		}
		return d.GuardCopy(func() error { return f(s) })
	}

	// An error of the operation would discard the edits that share its write.
	var failed error
	if _, err := d.writeInTurn(ctx, func(c *Change) error { failed = f(c.State); return nil }); err != nil {
		return err
	}
	return failed
}

// Visit calls f, which may load the document, and then takes it out of memory again unless it was there, or is followed.
func (d *Doc) Visit(f func()) {
	wasLoaded := d.size.Load() > 0
	f()
	if !wasLoaded && len(d.observers.following()) == 0 {
		d.evict()
	}
}
