//go:build !linux

package scan

// Hints tell when an early scan may pay. This system gives none.
type Hints struct{}

// OpenHints returns nil.
func OpenHints() *Hints { return nil }

func (*Hints) watch(string) {}

// Take reports false.
func (*Hints) Take() bool { return false }

// Close does nothing.
func (*Hints) Close() {}
