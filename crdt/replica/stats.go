package replica

// Stats is a snapshot of a replica's counters since Open.
type Stats struct {
	Docs       int    `json:"docs"`        // stored documents
	MemorySize int64  `json:"memory_size"` // estimated bytes of memory of open documents
	Announced  uint64 `json:"announced"`   // announcements sent
	Heard      uint64 `json:"heard"`       // announcements received
	Forged     uint64 `json:"forged"`      // announcements rejected
	Pulled     uint64 `json:"pulled"`      // pulls from peers
	Failed     uint64 `json:"failed"`      // pulls that failed
	Surveyed   uint64 `json:"surveyed"`    // pulls that needed set reconciliation
	Served     uint64 `json:"served"`      // requests answered
	BytesIn    uint64 `json:"bytes_in"`    // bytes pulled
	Rejected   uint64 `json:"rejected"`    // invalid commits
	Forks      uint64 `json:"forks"`       // commits that fork their author's history
	Ignored    uint64 `json:"ignored"`     // damaged snapshots, replaced by a replay of the log
}

// Stats returns the counters, even after Close.
func (r *Replica) Stats() Stats {
	if r.set == nil { // a zero Replica
		return Stats{}
	}
	c := &r.set.Counts
	s := Stats{
		Announced: c.Announced.Load(), Heard: c.Heard.Load(), Forged: c.Forged.Load(),
		Pulled: c.Pulled.Load(), Failed: c.Failed.Load(), Surveyed: c.Surveyed.Load(), Served: c.Served.Load(), BytesIn: c.Bytes.Load(),
		Rejected: c.Rejected.Load(), Forks: c.Forks.Load(), Ignored: c.Ignored.Load(),
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s.Docs, s.MemorySize = len(r.docs), r.set.MemorySize()
	return s
}
