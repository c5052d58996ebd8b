package live

import (
	"maps"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
)

// A changed file is read whole by the publisher, and written whole by each follower. So a large one that keeps changing
// cools down after each version, for a time in proportion to its size, while the other files are published.
const (
	// costMin is the size in bytes below which restMin bounds the cost well enough.
	costMin = 1 << 20
	// coolingRate turns a size into the first pause, in bytes per second. Further pauses double, doublingsMax times.
	coolingRate  = 4 << 20
	doublingsMax = 2
	// restFraction is the ratio of a pause to the time without a change that ends it early.
	restFraction = 4
)

// cooling holds the large groups that were recently published, each under its first path. The zero value has none.
type cooling map[string]*heat

// heat is the state of one group's pause.
type heat struct {
	added     time.Time
	doublings int // versions in a row, less one, up to doublingsMax
	size      int64
	postponed bool // a change since then had to wait

	stamp   int64     // cost.stamp, as the last scan found it
	changed time.Time // when a scan first found that stamp, by this machine's clock
}

// cost describes the rewritten files of a group.
type cost struct {
	group []string
	size  int64 // bytes
	stamp int64 // the latest Stamp.Changed
}

// costsOf returns the cost of each group in which a scan has rewritten files, by its first path.
func costsOf(now, last *scan.Node) map[string]cost {
	costs := make(map[string]cost)
	for at, file := range now.Rewritten(last) {
		group := now.Group(at, last)
		c := costs[group[0]]
		costs[group[0]] = cost{group, c.size + file.Stamp.Size, max(c.stamp, file.Stamp.Changed)}
	}
	return costs
}

func pauseFor(size int64, doublings int) time.Duration {
	return time.Duration(float64(size<<doublings) / coolingRate * float64(time.Second))
}

// noteAdded begins a pause for each large group of a version. A group that has had no version for twice its longest
// pause is forgotten.
func (c *cooling) noteAdded(now time.Time, costs map[string]cost) {
	if *c == nil {
		*c = make(cooling)
	}
	maps.DeleteFunc(*c, func(_ string, h *heat) bool { return now.Sub(h.added) > pauseFor(h.size, doublingsMax+1) })

	for first, paid := range costs {
		if paid.size < costMin {
			continue
		}
		next := &heat{added: now, size: paid.size}
		if h := (*c)[first]; h != nil {
			next.doublings = min(h.doublings+1, doublingsMax)
		}
		(*c)[first] = next
	}
}

// postpones reports whether a changed group must wait: it is large, its pause is not over, and it has changed recently.
func (c cooling) postpones(now time.Time, pending cost) bool {
	h := c[pending.group[0]]
	if h == nil {
		return false
	}
	if pending.stamp != h.stamp {
		h.stamp, h.changed = pending.stamp, now
	}

	pause := pauseFor(pending.size, h.doublings)
	waits := pending.size >= costMin && now.Sub(h.added) < pause && now.Sub(h.changed) < pause/restFraction
	h.postponed = h.postponed || waits
	return waits
}

// hasPostponed reports whether the group with a first path had to wait since its last version.
func (c cooling) hasPostponed(first string) bool { return c[first] != nil && c[first].postponed }

// postpone returns a scan in which the groups that are cooling down or being read have their last version.
func (p *Publisher) postpone(now *scan.Node) *scan.Node {
	return p.postponing(now, func(pending cost) bool {
		return p.readings[pending.group[0]] != nil || p.cooling.postpones(time.Now(), pending)
	})
}

// postponing returns a scan in which the rewritten groups that must wait have their last version.
func (p *Publisher) postponing(now *scan.Node, mustWait func(cost) bool) *scan.Node {
	if len(p.cooling)+len(p.readings) == 0 {
		return now
	}

	held := make(map[string]bool)
	for first, pending := range costsOf(now, p.last) {
		if !mustWait(pending) {
			continue
		}
		p.stale++
		p.held = append(p.held, pending.group...)
		p.warn("publishing %s less often, since it is large and keeps changing", p.shown(first))
		for _, at := range pending.group {
			held[at] = true
		}
	}
	if len(held) == 0 {
		return now
	}
	return now.Holding(held, p.last)
}
