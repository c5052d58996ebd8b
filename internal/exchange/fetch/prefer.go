package fetch

import "time"

// This file has the preferences among sources. They are added only where two sources are compared: the times of
// estimate.go are also multiplied and compared with deadlines, which a preference must not shift.

// nearMargin is how much slower a near source may be, and still be preferred. It spares the line to the Internet.
const nearMargin = 20 * time.Millisecond

// handicap returns what is added to the source's time when it is compared with another's. It holds for the first
// question to a source, for the picker and for moves.
func (src *Source) handicap() time.Duration {
	if src.traits.Near {
		return 0
	}
	return nearMargin
}

// rank orders the suppliers that have room; the lowest is asked first.
func (u *Supplier) rank() time.Duration { return u.cost() + u.source.handicap() }

// distance is the rank of a source of which only the round trip is known.
func (src *Source) distance() time.Duration { return src.RTT() + src.handicap() }
