// Package live runs the two ends of a live folder: a [Publisher] adds each change of a folder as a version, and a
// [Follower] applies each version to a folder.
//
// It decides when to work and when to try again. Package scan reads the publisher's folder, mirror.Mirror writes the
// follower's, package watch tells both where to look, and the node passes the versions on.
//
// Invariant: without the user's consent, no version has a path that the share has excluded, or shrinks the folder to
// less than half. No follower returns to an older version.
package live

import (
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/internal/base/cputime"
)

const (
	// pollPauseMin is also the period of the checks that no event prompts.
	pollPauseMin = 2 * time.Second
	// pollShare is the ratio of a pause to a scan. It leaves the node a third of 1% of a core.
	pollShare = 150
	// promptPauseMax is the pause beyond which that ratio doubles. In such a large folder the mean scan
	// costs far more than the cheapest.
	promptPauseMax = 10 * time.Second
	// retryPauseMax bounds the pause after repeated failures, each of which may read whole files.
	retryPauseMax = time.Minute
)

// A pace spaces out scans by their processor time. The cheapest of the last few counts, since a cold cache or a
// transfer adds to it.
type pace struct {
	took  [3]time.Duration
	scans int
}

// measure records a scan that lasts until end is called. The process may also work on other folders meanwhile.
func (p *pace) measure() (end func()) {
	began := time.Now()
	used := cputime.Used()
	return func() {
		p.took[p.scans%len(p.took)] = min(cputime.Used()-used, time.Since(began))
		p.scans++
	}
}

// cost returns the processor time of a scan.
func (p *pace) cost() time.Duration { return slices.Min(p.took[:]) }

func (p *pace) pause() time.Duration {
	pause := max(pollPauseMin, pollShare*p.cost())
	return pause + max(0, pause-promptPauseMax)
}
