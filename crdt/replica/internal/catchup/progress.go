package catchup

import "sync"

// Counts are numbers of versions: a document counts once for each member that has another version of it.
type Counts struct{ Done, Total int }

func (c *Counts) add(n Counts) {
	c.Done += n.Done
	c.Total += n.Total
}

// Progress sums up the running catch-ups. The zero value is ready, and safe for concurrent use.
type Progress struct {
	mu  sync.Mutex
	sum Counts
}

// Counts returns the sum.
func (p *Progress) Counts() Counts {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sum
}

func (p *Progress) add(n Counts) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sum.add(n)
}
