// Package addrbook remembers the DHT servers that a node has exchanged messages with, so that Sybils that fill its
// routing table cannot make it forget honest ones. A full book evicts from its largest subnet first. It does no I/O
// and reads no clock. Read book.go first.
//
// Invariant: a newcomer never evicts a reachable server that has served for a minute, unless that server's subnet
// has more entries than the newcomer's would have.
package addrbook

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

const (
	// SizeMax is how many servers a book holds: some hundred honest ones among ten times as many Sybils.
	SizeMax = 4096
	// addrsMax and addrBytesMax bound the addresses of a server, and so a full book to about 4 MiB.
	addrsMax     = 8
	addrBytesMax = 768
	// silenceMax is how long a server is kept without contact. An idle server asks each bootstrap peer
	// a few times a day.
	silenceMax = 24 * time.Hour
	// probation is how long a server must have been known to keep its entry after it disconnects.
	probation = time.Minute
)

// State says whether a server is known to be alive.
type State int

// The states of a server.
const (
	Disconnected State = iota
	Connected
	Unreachable // the last dial failed
)

// Server is an entry of a book. Its JSON is stored in repos.
type Server struct {
	ID     peer.ID
	Addrs  [][]byte // binary multiaddrs, never modified
	Subnet Subnet
	Since  time.Time // of the first contact
	Seen   time.Time // of the last
	State  State     `json:"-"`
}

type entry struct {
	key       keyspace.Key
	inSubnet  *int // the number of entries in its subnet
	confirmed bool // by a probe of this round
	omitted   int  // how often answers have lacked it, less how often its own have lacked others
	Server
}

// weight is the number of servers that share the influence of one peer with e.
func (e *entry) weight() int {
	if !e.Subnet.IsValid() {
		return 1
	}
	return *e.inSubnet
}

// Book is safe for concurrent use. The zero value is empty.
type Book struct {
	mu      sync.Mutex // guards the following
	entries []*entry   // the longest known first
	byID    map[peer.ID]*entry
	subnets map[Subnet]*int
	added   int
	purging bool
}

// Put adds a server, or updates all of its entry except Since. A full book may refuse a new server.
func (b *Book) Put(s Server) {
	s.Addrs = bounded(s.Addrs)
	if len(s.Addrs) == 0 {
		return
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if b.byID == nil {
		b.byID, b.subnets = make(map[peer.ID]*entry), make(map[Subnet]*int)
	}

	// Find or make the entry. A known server leaves its subnet's count, since its subnet may have changed.
	e := b.byID[s.ID]
	switch {
	case e != nil:
		s.Since = e.Since
		if s.Subnet == indirect() { // a relayed connection must not erase a known subnet
			s.Subnet = e.Subnet
		}
		b.uncount(e)
	case len(b.entries) < SizeMax || b.evictFor(s.Subnet):
		e = &entry{key: keyspace.Of([]byte(s.ID))}
		b.entries = append(b.entries, e)
		b.byID[s.ID] = e
		b.added++
	default:
		return
	}

	// The entries of a subnet share one counter, which is their weight.
	if b.subnets[s.Subnet] == nil {
		b.subnets[s.Subnet] = new(int)
	}
	e.Server = s
	e.inSubnet = b.subnets[s.Subnet]
	*e.inSubnet++
}

func bounded(addrs [][]byte) (kept [][]byte) {
	left := addrBytesMax
	for _, a := range addrs {
		if len(kept) < addrsMax && len(a) <= left {
			kept = append(kept, a)
			left -= len(a)
		}
	}
	return kept
}

// evictFor makes room for a server of a subnet, and reports whether it could. The victim is the
// youngest server of the largest subnet, else an unreachable one, else one that left on probation.
// The youngest goes first each time, so a flood mostly evicts itself.
func (b *Book) evictFor(at Subnet) bool {
	var redundant, unreachable, fleeting *entry
	most := b.count(at) + 2 // similar subnets must not take turns
	for _, e := range b.entries {
		switch {
		case e.weight() >= most:
			redundant, most = e, e.weight()
		case e.State == Unreachable:
			unreachable = e
		case e.State == Disconnected && e.Seen.Sub(e.Since) < probation && e.weight() > b.count(at):
			fleeting = e
		}
	}
	for _, victim := range []*entry{redundant, unreachable, fleeting} {
		if victim != nil {
			b.remove(func(e *entry) bool { return e == victim })
			return true
		}
	}
	return false
}

func (b *Book) remove(match func(*entry) bool) {
	b.entries = slices.DeleteFunc(b.entries, func(e *entry) bool {
		if !match(e) {
			return false
		}
		delete(b.byID, e.ID)
		b.uncount(e)
		return true
	})
}

func (b *Book) uncount(e *entry) {
	*e.inSubnet--
	if *e.inSubnet == 0 {
		delete(b.subnets, e.Subnet)
	}
}

// Remove forgets a server.
func (b *Book) Remove(p peer.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if gone := b.byID[p]; gone != nil {
		b.remove(func(e *entry) bool { return e == gone })
	}
}

// Expire forgets the servers that have been silent for a day.
func (b *Book) Expire(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.remove(func(e *entry) bool {
		if e.State == Connected {
			e.Seen = now
		}
		return now.Sub(e.Seen).Abs() > silenceMax // the clock may have been set back
	})
}

// Get returns a server's entry.
func (b *Book) Get(p peer.ID) (s Server, known bool) {
	b.update(p, func(e *entry) { s, known = e.Server, true })
	return s, known
}

func (b *Book) update(p peer.ID, f func(*entry)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if e := b.byID[p]; e != nil {
		f(e)
	}
}

// Oldest returns up to count servers that are not unreachable, the longest known first.
func (b *Book) Oldest(count int) (oldest []Server) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, e := range b.entries {
		if len(oldest) < count && e.State != Unreachable {
			oldest = append(oldest, e.Server)
		}
	}
	return oldest
}

// Len returns the number of servers.
func (b *Book) Len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.entries)
}

// Added returns the number of servers that were ever added.
func (b *Book) Added() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.added
}

// Metric is a way to measure a server's distance from a key.
type Metric int

const (
	// XOR is Kademlia's distance.
	XOR Metric = iota
	// BySubnet multiplies it by the number of servers in the subnet, which cancels the advantage of having many.
	BySubnet
)

// Nearest returns the count servers nearest to a key that are likely to be alive, the nearest first.
func (b *Book) Nearest(key keyspace.Key, count int, by Metric) []Server {
	type ranked struct {
		*entry
		distance float64
	}
	b.mu.Lock()
	defer b.mu.Unlock()

	// best stays sorted and at most count long, which saves sorting the whole book.
	best := make([]ranked, 0, count+1)
	for _, e := range b.entries {
		d := keyspace.Distance(key, e.key)
		if by == BySubnet {
			d *= float64(e.weight())
		}
		if e.State == Unreachable || (b.purging && !e.alive()) {
			continue
		}
		if len(best) == count && d >= best[count-1].distance {
			continue
		}
		i, _ := slices.BinarySearchFunc(best, d, func(r ranked, d float64) int { return cmp.Compare(r.distance, d) })
		best = slices.Insert(best, i, ranked{e, d})
		best = best[:min(len(best), count)]
	}

	near := make([]Server, len(best))
	for i, r := range best {
		near[i] = r.Server
	}
	return near
}
