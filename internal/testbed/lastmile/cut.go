package lastmile

// Cut is the kind of partition between two groups of peers.
type Cut int

// The cuts.
const (
	Open Cut = iota // no partition
	// Hold delays sent data, as TCP does: it arrives when the cut heals, unless the connection has timed out.
	Hold
	// Drop ends the connections at once, on both sides.
	Drop
	// OneWay is Hold for what the first group sends to the second. The other direction delivers, but
	// gets no acknowledgements: its window fills, connections time out, and no dial succeeds.
	OneWay
)

// Cuts holds the cut from each group to each other.
type Cuts map[[2]int]Cut

// Set replaces the cut between the groups a and b, in both directions.
func (cs Cuts) Set(a, b int, c Cut) {
	cs[[2]int{a, b}], cs[[2]int{b, a}] = c, c
	if c == OneWay {
		cs[[2]int{b, a}] = Open
	}
}

// Between returns the cut that a packet meets.
func (cs Cuts) Between(from, to int) Cut {
	if from == to {
		return Open
	}
	return cs[[2]int{from, to}]
}
