package dht

import (
	"slices"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// The first Sybil on a lookup's path can capture it, by naming only other Sybils. So a wary node's lookups also start
// from the anchors (anchor.go). A node is wary while it is new, and while it has evidence of an attack: answers that
// omit live neighbours. Servers that share subnets are no evidence, since honest ones rent from the same few providers.

const (
	// newNodeTime is how long a node is wary after its start. It may know too few honest peers to notice that
	// an answer omits them.
	newNodeTime = time.Hour
	// suspicionTime is how long an omission counts. It spans more than two of the slowest refreshes.
	suspicionTime = 3 * refreshIntervalMax
	// omissionsMin is how many recent omissions suggest an attack.
	omissionsMin = 5
	// joinTime is how long a new server may take to meet its neighbours.
	joinTime = time.Minute
)

// suspicion counts answers that omit a live neighbour. It blames no peer: honest ones do so now and then.
type suspicion struct {
	mu        sync.Mutex              // guards omissions
	omissions [omissionsMin]time.Time // the latest, the newest first
}

func (s *suspicion) note() {
	s.mu.Lock()
	defer s.mu.Unlock()
	copy(s.omissions[1:], s.omissions[:])
	s.omissions[0] = time.Now()
}

func (s *suspicion) active() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.omissions[omissionsMin-1]) < suspicionTime
}

// noteAnswer learns from a server's answer to a request.
func (d *DHT) noteAnswer(from peer.ID, request, answer *pb.Message) {
	d.noteServer(from)
	if !isLookup(request) || len(answer.CloserPeers) < replicas {
		return
	}
	d.fullAnswers.Store(true)
	omitted := d.omittedNeighbours(from, keyspace.Of(request.GetKey()), answer.GetCloserPeers())
	for _, s := range omitted {
		d.book.NoteOmission(from, s.ID)
	}
	if slices.ContainsFunc(omitted, func(s addrbook.Server) bool { return time.Since(s.Since) > joinTime }) {
		d.suspicion.note()
	}
}

// omittedNeighbours returns the connected servers that a full answer lacks although its author must know them, as both
// would be in the answer's nearer half.
func (d *DHT) omittedNeighbours(from peer.ID, key keyspace.Key, named []*pb.Message_Peer) []addrbook.Server {
	if d.network.ipfs() {
		return nil
	}
	distances := make([]float64, len(named))
	for i, p := range named {
		distances[i] = keyspace.Distance(key, keyspace.Of(p.GetId()))
	}
	slices.Sort(distances)
	near := func(p peer.ID) bool { return keyspace.Distance(key, keyspace.Of([]byte(p))) < distances[replicas/2] }
	if !near(from) {
		return nil
	}
	return slices.DeleteFunc(d.book.Nearest(key, replicas/2, addrbook.XOR), func(s addrbook.Server) bool {
		isNamed := slices.ContainsFunc(named, func(p *pb.Message_Peer) bool { return peer.ID(p.GetId()) == s.ID })
		return s.ID == from || s.State != addrbook.Connected || isNamed || !near(s.ID)
	})
}

// concentrated reports whether a few subnets hold most servers, and these do not fit into one answer.
func (d *DHT) concentrated() bool { return d.book.Len() > replicas && d.book.Concentrated() }

// isWary reports whether lookups ask the anchors at present.
func (d *DHT) isWary() bool {
	isNew := time.Since(d.created) < newNodeTime
	return d.suspicion.active() || (isNew && d.fullAnswers.Load())
}
