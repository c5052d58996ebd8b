// Package counters counts the events that replica.Stats reports, and documents.
package counters

import "sync/atomic"

// Set counts events since Open.
type Set struct {
	Announced, Heard, Forged      atomic.Uint64
	Pulled, Failed, Served, Bytes atomic.Uint64
	Surveyed                      atomic.Uint64
	Rejected, Forks, Ignored      atomic.Uint64
}
