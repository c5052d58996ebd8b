// Package limits holds the limits and delays that package replica shares with the sync of both document versions.
package limits

import "time"

const (
	// PullsMax is how many pulls are under way, each with up to a section in memory.
	PullsMax = 4
	// FewMembers is the largest topic whose members are probed after an edit. In a larger one others pass it on.
	FewMembers = 4
	// LingerTime is for how long after its last announcement a document stays in its topic, and
	// requests are answered, when Run ends: those who are told get what they are told of.
	LingerTime = 250 * time.Millisecond
	// FlushTimeout is how long the end of Run may take for that, in all.
	FlushTimeout = time.Second
	// AgainDelay is when what an announcement named is looked for once more, if those that
	// should have it had not: they may have passed on what they were only about to fetch.
	AgainDelay = time.Second
)
