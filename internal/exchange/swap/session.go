package swap

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/alarm"
	"github.com/p2pnode/p2pnode/internal/exchange/source"
)

// Limits of a session.
const (
	membersMax   = 32       // peers that a session remembers
	lookAheadMax = 256      // wants that are passed over because their peers are busy
	nodeUnknown  = 32 << 10 // bytes assumed for a node before any has arrived
)

// session is a group of wants that the same peers can probably serve.
type session struct {
	id          uint64
	root        cid.Cid            // a peer that has it probably has the rest
	may         func(peer.ID) bool // see Restrict
	secret      bool               // it is restricted, and not Public
	wants       map[*want]struct{}
	retry       []*want // to be asked for again
	ready       []*want // to be asked for, oldest first, but for the urgent one
	members     []*member
	sizes       map[uint64]int // estimated block size in bytes by codec
	searching   int
	lastBlockAt time.Time // when it last received a block
	justFailed  bool      // a want was given up, and neither a block nor a new member has come since
	urgent      *want     // the last repeated want: it may search even if searchesMax others do
	leader      *want     // the searching want that probes peers on behalf of all
	probed      cid.Cid   // the last leader that has ended: late answers to it still reveal useful peers
	review      alarm.Alarm
	reviews     int // since the session last had no wants
	dirty       bool
}

// member is a peer that has shown to have content of the session.
type member struct {
	r            *remote
	hits, misses float64 // decaying counts of blocks and DONT_HAVEs
}

// reliable reports whether the peer probably has the session's other blocks too.
func (b *member) reliable() bool { return b.misses <= 1+b.hits }

func (m *Machine) session(id uint64) *session {
	s := m.sessions[id]
	if s == nil {
		s = &session{id: id, wants: make(map[*want]struct{}), sizes: make(map[uint64]int)}
		s.review.Fire = func() { m.review(s) }
		m.sessions[id] = s
	}
	return s
}

func (m *Machine) closeSession(id uint64) {
	s := m.sessions[id]
	if s == nil {
		return
	}
	for _, w := range inOrder(s.wants) {
		m.leave(w, s)
	}
	for _, b := range s.members {
		b.r.memberOf = slices.DeleteFunc(b.r.memberOf, func(o *session) bool { return o == s })
	}
	m.alarms.Stop(&s.review)
	delete(m.sessions, id)
	m.leaveLookups(s)
}

// remove takes one of its wants out of the session.
func (s *session) remove(w *want) {
	delete(s.wants, w)
	if w.search != nil {
		s.searching--
	}
	if s.urgent == w {
		s.urgent = nil
	}
	if s.leader == w {
		s.leader = nil
	}
}

// holds reports whether the session still waits for the want.
func (s *session) holds(w *want) bool { return slices.Contains(w.sessions, s) }

// inOrder lists wants oldest first.
func inOrder(set map[*want]struct{}) []*want { return slices.SortedFunc(maps.Keys(set), byAge) }

func byAge(a, b *want) int { return cmp.Compare(a.seq, b.seq) }

func (s *session) member(r *remote) *member {
	for _, b := range s.members {
		if b.r == r {
			return b
		}
	}
	return nil
}

// join remembers that r has content of the session.
func (m *Machine) join(s *session, r *remote) *member {
	b := s.member(r)
	if b == nil {
		if !s.permits(r) {
			return &member{r: r}
		}
		if len(s.members) == membersMax {
			worst := slices.MaxFunc(s.members, func(a, b *member) int { return a.r.rank() - b.r.rank() })
			if worst.r.rank() <= r.rank() {
				return &member{r: r}
			}
			s.removeMember(worst.r)
		}
		b = &member{r: r}
		s.members = append(s.members, b)
		r.memberOf = append(r.memberOf, s)
		s.justFailed = false
		m.touch(s)
	}
	return b
}

func (s *session) removeMember(r *remote) {
	s.members = slices.DeleteFunc(s.members, func(b *member) bool { return b.r == r })
	r.memberOf = slices.DeleteFunc(r.memberOf, func(o *session) bool { return o == s })
}

// noteDelivery records that r has delivered b, and updates the estimate of the block size.
func (s *session) noteDelivery(m *Machine, r *remote, b block.Block) {
	s.lastBlockAt, s.justFailed = m.now, false
	e := m.join(s, r)
	e.hits, e.misses = 0.95*e.hits+1, 0.95*e.misses
	codec := b.Cid().Prefix().Codec
	old := s.size(codec)
	now := source.NextSize(old, b.Size())
	s.sizes[codec] = now
	if change := now - old; max(change, -change) > old/8 {
		s.resize(codec, now)
	}
}

// resize corrects the estimated sizes of the session's assigned wants, after the estimate has changed.
func (s *session) resize(codec uint64, size int) {
	for _, b := range s.members {
		for _, w := range b.r.assigned {
			if w.size > 0 && w.cid.Prefix().Codec == codec && s.holds(w) {
				b.r.src.Pending += size - w.size
				w.size = size
			}
		}
	}
}

// size returns the estimated size of a block of the codec, in bytes.
func (s *session) size(codec uint64) int {
	if size, known := s.sizes[codec]; known {
		return size
	}
	if codec == cid.Raw {
		return source.SizeUnknown
	}
	return nodeUnknown
}

// largest returns the largest estimate of any codec, in bytes.
func (s *session) largest() int {
	most := 0
	for _, size := range s.sizes {
		most = max(most, size)
	}
	return most
}

// estimate guesses the size of the block in bytes.
func (w *want) estimate() int {
	codec := w.cid.Prefix().Codec
	for _, s := range w.sessions {
		if _, known := s.sizes[codec]; known {
			return s.sizes[codec]
		}
	}
	return w.sessions[0].size(codec)
}

// fill assigns the ready wants, as far as windows allow.
func (m *Machine) fill(s *session) {
	s.mergeRetries()

	// The wants that have to go on waiting are compacted to s.ready[:kept]. A later want may suit another peer, so the
	// scan passes over up to lookAheadMax of them.
	kept, passed := 0, 0
	i := 0
	for ; i < len(s.ready) && passed < lookAheadMax; i++ {
		w := s.ready[i]
		if !s.holds(w) || w.state() != wantReady {
			continue
		}
		r, anyCandidate := m.pick(w)
		switch {
		case r != nil:
			m.becomeAssigned(w, r)
			continue
		case !anyCandidate && s.maySearch(w):
			m.becomeSearching(w)
			continue
		case !m.hasRoom(s):
			passed = lookAheadMax // all peers are busy, so end the scan
		}
		s.ready[kept] = w
		kept++
		passed++
	}
	s.ready = slices.Delete(s.ready, kept, i)

	// With nothing left to assign, a peer with room may take over the wants of slower ones.
	if len(s.ready) == 0 {
		m.reassignSlowest(s)
	}
}

// maySearch reports whether the session has a free slot for the search of a want.
func (s *session) maySearch(w *want) bool {
	if w == s.urgent {
		return s.searching < 2*searchesMax
	}
	return s.searching < searchesMax
}

// mergeRetries merges the wants to retry into the ready ones, by age. A reader needs the oldest first, and asks for
// more only when that one has arrived or failed.
func (s *session) mergeRetries() {
	if len(s.retry) == 0 {
		return
	}
	slices.SortStableFunc(s.retry, s.order)
	merged, rest := make([]*want, 0, len(s.retry)+len(s.ready)), s.ready
	for _, w := range s.retry {
		for len(rest) > 0 && s.order(rest[0], w) < 0 {
			merged, rest = append(merged, rest[0]), rest[1:]
		}
		merged = append(merged, w)
	}
	s.ready, s.retry = append(merged, rest...), nil
}

// order sorts wants for requesting: the urgent one, then the oldest first.
func (s *session) order(a, b *want) int {
	switch {
	case a == b:
		return 0
	case a == s.urgent:
		return -1
	case b == s.urgent:
		return 1
	}
	return byAge(a, b)
}

func (m *Machine) inOrder() []*session {
	return slices.SortedFunc(maps.Values(m.sessions), func(a, b *session) int { return cmp.Compare(a.id, b.id) })
}

// sample is a want by which to find out whether a new peer is of use.
func (s *session) sample() *want {
	if s.leader != nil || len(s.wants) == 0 {
		return s.leader
	}
	for _, queue := range [][]*want{s.ready, s.retry} {
		if i := slices.IndexFunc(queue, s.holds); i >= 0 {
			return queue[i]
		}
	}
	return slices.MaxFunc(slices.Collect(maps.Keys(s.wants)), byAge)
}
