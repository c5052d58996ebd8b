package mesh

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
)

const (
	// Degree is the number of neighbours that a member picks by rank. As in gossipsub, six make a partition unlikely and
	// reach a thousand members in five hops.
	Degree = 6
	// keepersMax is the number of keepers that are neighbours besides.
	keepersMax = 4
)

// Members are the devices that sync a document.
type Members struct {
	Devices []commit.Author // sorted
	Keepers []commit.Author // those of them that are always on
}

func compare(a, b commit.Author) int { return bytes.Compare(a[:], b[:]) }

func (m Members) without(self commit.Author) Members {
	isSelf := func(a commit.Author) bool { return a == self }
	return Members{slices.DeleteFunc(slices.Clone(m.Devices), isSelf), slices.DeleteFunc(slices.Clone(m.Keepers), isSelf)}
}

// key is equal for equal members.
func (m Members) key() string {
	b := binary.AppendUvarint(nil, uint64(len(m.Keepers)))
	for _, a := range slices.Concat(m.Keepers, m.Devices) {
		b = append(b, a[:]...)
	}
	return string(b)
}

// Circle is a set of other members, shared by all documents that have exactly these. Its members never change. A nil
// Circle is empty.
type Circle struct {
	Members
	key    string
	next   int     // the index of the device that follows this one in the ring of keys
	ranked []int32 // indexes of devices, the best neighbour first
	docs   map[commit.ID]*entry
}

func newCircle(self commit.Author, m Members, key string) *Circle {
	c := &Circle{Members: m, key: key, ranked: make([]int32, len(m.Devices)), docs: make(map[commit.ID]*entry)}
	c.next, _ = slices.BinarySearchFunc(m.Devices, self, compare)
	for i := range c.ranked {
		c.ranked[i] = int32(i)
	}
	slices.SortStableFunc(c.ranked, func(i, j int32) int { return cmp.Compare(rank(self, m.Devices[i]), rank(self, m.Devices[j])) })
	return c
}

// rank is a rendezvous hash of a pair, by the finalizer of SplitMix64. It is the same from both sides and in every
// document, so that choices are mostly mutual and documents share their connections.
func rank(a, b commit.Author) uint64 {
	x := binary.BigEndian.Uint64(a[:]) + binary.BigEndian.Uint64(b[:])
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Has reports whether a device is a member.
func (c *Circle) Has(a commit.Author) bool {
	if c == nil {
		return false
	}
	_, ok := slices.BinarySearchFunc(c.Devices, a, compare)
	return ok
}

// Reads reports whether a device is a member that gets the keys, which a keeper does not.
func (c *Circle) Reads(a commit.Author) bool { return c.Has(a) && !slices.Contains(c.Keepers, a) }

// Readers returns the members that get the keys.
func (c *Circle) Readers() []commit.Author {
	return slices.DeleteFunc(slices.Clone(c.Devices), func(a commit.Author) bool { return slices.Contains(c.Keepers, a) })
}

// Len returns the number of members.
func (c *Circle) Len() int {
	if c == nil {
		return 0
	}
	return len(c.Devices)
}

// Neighbours picks among the usable members: the keepers, the next one in the ring of keys, and the Degree best by rank.
// The ring connects all members, and the ranks form a random graph, whose diameter is logarithmic.
func (c *Circle) Neighbours(usable func(commit.Author) bool) (list []commit.Author) {
	if c == nil {
		return nil
	}
	pick := func(most, n int, at func(int) commit.Author) {
		for i := 0; i < n && most > 0; i++ {
			if a := at(i); usable(a) {
				most--
				if !slices.Contains(list, a) {
					list = append(list, a)
				}
			}
		}
	}
	n := len(c.Devices)
	pick(keepersMax, len(c.Keepers), func(i int) commit.Author { return c.Keepers[i] })
	pick(1, n, func(i int) commit.Author { return c.Devices[(c.next+i)%n] })
	pick(Degree, n, func(i int) commit.Author { return c.Devices[c.ranked[i]] })
	return list
}
