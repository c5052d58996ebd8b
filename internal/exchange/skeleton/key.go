package skeleton

import (
	"slices"
	"strings"

	"github.com/ipfs/go-cid"
)

// Key names a DAG: the blocks below Root, less the stops and everything below those. Different
// stops number the leaves differently, and so name a different DAG. Keys are comparable, and
// Key{Root: c} is the whole DAG below c.
type Key struct {
	Root   cid.Cid
	stops  string // their bytes, sorted and without repeats
	masked bool
}

// Masked returns a key that stands in for a DAG which a peer may not see, or with false the true key. No store has a
// masked DAG, so the peer's request takes the same path, under the same limits, as one for an absent DAG.
func (k Key) Masked(masked bool) Key {
	k.masked = masked
	return k
}

// IsMasked reports whether the key is a stand-in.
func (k Key) IsMasked() bool { return k.masked }

// NewKey returns the key of a DAG. The order of the stops does not matter.
func NewKey(root cid.Cid, stops []cid.Cid) Key {
	names := make([]string, len(stops))
	for i, c := range stops {
		names[i] = c.KeyString()
	}
	slices.Sort(names)
	return Key{Root: root, stops: strings.Join(slices.Compact(names), "")}
}

// Stops returns the blocks that are left out, sorted.
func (k Key) Stops() (stops []cid.Cid) {
	for rest := []byte(k.stops); len(rest) > 0; {
		n, c, err := cid.CidFromBytes(rest)
		if err != nil {
			panic(err) // NewKey wrote these bytes
		}
		stops, rest = append(stops, c), rest[n:]
	}
	return stops
}
