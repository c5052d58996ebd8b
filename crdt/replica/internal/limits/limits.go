// Package limits holds the limits and delays that package replica shares with the sync of both document versions.
package limits

import "time"

const (
	// PullsMax is how many pulls a replica runs at once. Each holds up to one section of a bundle in memory.
	PullsMax = 4
	// FewMembers is the size of the largest group whose members are probed after an edit. In a larger one, other
	// members forward an edit that a dead connection has lost.
	FewMembers = 4
	// LingerTime is how long a node that stops stays in its topics and answers requests after its last announcement, so
	// that peers can pull the announced commits.
	LingerTime = 250 * time.Millisecond
	// FlushTimeout bounds the whole of that final phase: the last announcements and the lingering.
	FlushTimeout = time.Second
	// AgainDelay is the pause before announced commits are requested again from a peer that did not have them. It may
	// have forwarded the announcement before it had fetched them.
	AgainDelay = time.Second
)
