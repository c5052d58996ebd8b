// Package counters holds the event counters that package replica shares with the sync of both document versions.
// replica.Stats reports and documents them.
package counters

import "sync/atomic"

// Set counts events since Open.
type Set struct {
	Announced, Heard, Forged      atomic.Uint64
	Pulled, Failed, Served, Bytes atomic.Uint64
	Surveyed                      atomic.Uint64
	Rejected, Forks, Ignored      atomic.Uint64
}
