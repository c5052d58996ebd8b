package dht

import (
	"context"
	"slices"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/internal/addrbook"
	"github.com/p2pnode/p2pnode/dht/keyspace"
)

// kad-dht's lookup starts from the routing table, and the first Sybil on its path can capture it. A
// cross-check is a second path, which starts from the anchors and the address book. It reuses the first
// path's answers (askOnce), so without an attack it costs only the requests to the anchors. To spare
// those, an established node cross-checks only while it sees signs of an attack.

const (
	// newNodeTime is how long a node cross-checks after its start. It may know too few honest peers to notice that
	// an answer omits them.
	newNodeTime = time.Hour
	// suspicionTime is how long an omission counts. It spans more than two of the slowest refreshes.
	suspicionTime = 3 * refreshIntervalMax
	// omissionsMin is how many recent omissions suggest an attack.
	omissionsMin = 5
	// joinTime is how long a new server may take to meet its neighbours.
	joinTime = time.Minute
	// crossCheckTime is the timeout of a whole cross-check.
	crossCheckTime = 20 * time.Second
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
	if d.network.ipfs() || !isLookup(request) || len(answer.CloserPeers) < replicas {
		return
	}
	d.fullAnswers.Store(true)
	if d.omitsNeighbour(from, keyspace.Of(request.GetKey()), answer.GetCloserPeers()) {
		d.suspicion.note()
	}
}

// omitsNeighbour reports whether a full answer lacks a connected server that its author must know, as both
// would be in the answer's nearer half.
func (d *DHT) omitsNeighbour(from peer.ID, key keyspace.Key, named []*pb.Message_Peer) bool {
	distances := make([]float64, len(named))
	for i, p := range named {
		distances[i] = keyspace.Distance(key, keyspace.Of(p.GetId()))
	}
	slices.Sort(distances)
	near := func(p peer.ID) bool { return keyspace.Distance(key, keyspace.Of([]byte(p))) < distances[replicas/2] }
	return near(from) && slices.ContainsFunc(d.book.Nearest(key, replicas/2, addrbook.XOR), func(s addrbook.Server) bool {
		return s.ID != from && s.State == addrbook.Connected && time.Since(s.Since) > joinTime &&
			!slices.ContainsFunc(named, func(p *pb.Message_Peer) bool { return string(p.GetId()) == string(s.ID) }) && near(s.ID)
	})
}

// concentrated reports whether a few subnets hold most servers, and these do not fit into one answer.
func (d *DHT) concentrated() bool { return d.book.Len() > replicas && d.book.Concentrated() }

// attacked reports whether there are signs of Sybils all over the key space.
func (d *DHT) attacked() bool { return d.suspicion.active() || d.concentrated() }

// crossChecks reports whether lookups take a second path at present.
func (d *DHT) crossChecks() bool {
	isNew := time.Since(d.created) < newNodeTime
	return d.attacked() || (isNew && d.fullAnswers.Load())
}

// crossCheck sends a request to the servers nearest to its key and, while servers are concentrated, to the nearest
// of each subnet. It passes each answer to onAnswer, if not nil, and returns those servers, the nearest first. It
// does nothing unless the node cross-checks.
func (d *DHT) crossCheck(ctx context.Context, c *core, request *pb.Message, onAnswer func(*pb.Message)) (found []peer.ID) {
	if !d.crossChecks() || ctx.Err() != nil {
		return nil
	}
	ctx, cancel := d.pacer.within(ctx, crossCheckTime)
	defer cancel()
	w := walk{dht: d, core: c, request: request, onAnswer: onAnswer, width: replicas, anchors: d.anchors(anchorsMax), bySubnet: d.concentrated()}
	w.run(ctx)
	for _, p := range w.front(stepAnswered) {
		found = append(found, p.ID)
	}
	return found
}
