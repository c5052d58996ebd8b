package neighbours

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/net/redial"
)

// protocolID is the mutual proof of up to 32 CIDs: one request and one answer on a stream.
//
//	request: 32 entries of a hint (2) and the initiator's tag (16); unused ones are zeros
//	answer:  for each entry, the responder's tag or random bytes (16)
//
// A tag is the beginning of the HMAC-SHA256, keyed by the multihash, of the role and the IDs of initiator and responder,
// each after its length as a varint. The connection authenticates both IDs, so a tag is of no use to another peer and
// needs no nonce. The hint spares the responder all but a 65,536th of its blocks.
const protocolID = "/p2pnode/neighbour/1"

const (
	hintSize  = 2
	tagSize   = 16
	entrySize = hintSize + tagSize
	// batchSize is the number of entries in a request: as many as one session searches for at a time.
	batchSize = 32

	// challengeTime is how long a peer may take for its part. Its first answer waits for the listing of its blocks.
	challengeTime = 10 * time.Second
	// workersMax is how many requests to one peer run at a time, and queueMax how many CIDs wait for them.
	workersMax = 4
	queueMax   = 256
)

// A role is part of a tag, so that a peer cannot reflect a request as its answer.
type role string

const (
	initiator role = "p2pnode neighbour initiator"
	responder role = "p2pnode neighbour responder"
)

// A hint is the beginning of a hash of a multihash.
type hint [hintSize]byte

func hintOf(h multihash.Multihash) hint {
	digest := sha256.Sum256(append([]byte("p2pnode/neighbour/hint/1\x00"), h...))
	return hint(digest[:hintSize])
}

func tag(h multihash.Multihash, r role, from, to peer.ID) []byte {
	mac := hmac.New(sha256.New, h)
	for _, field := range []string{string(r), string(from), string(to)} {
		mac.Write(append(binary.AppendUvarint(nil, uint64(len(field))), field...))
	}
	return mac.Sum(nil)[:tagSize]
}

// requestFor returns the request for up to batchSize CIDs.
func requestFor(cids []cid.Cid, from, to peer.ID) []byte {
	request := make([]byte, batchSize*entrySize)
	for i, c := range cids {
		h := hintOf(c.Hash())
		copy(request[i*entrySize:], append(h[:], tag(c.Hash(), initiator, from, to)...))
	}
	return request
}

// challengeIfDue queues a challenge, unless one is under way or has just failed. If the queue is full, the CID waits
// until the exchange tries again. mu is held.
func (s *Screen) challengeIfDue(p peer.ID, n *neighbour, q *question) {
	switch age := time.Since(q.failedAt); {
	case len(n.queue) == queueMax:
		return
	case q.state == unasked, q.state == failed && age >= staleTime:
		q.state = asking
	case q.state == failed && age >= repeatPause:
		q.state = reasking
	default:
		return
	}

	// The first CID of each batch starts a worker. The others of the exchange's present step mostly join it in time.
	n.queue = append(n.queue, q.cid)
	if len(n.queue)%batchSize == 1 && n.workers < workersMax {
		n.workers++
		go s.work(p, n)
	}
}

// work sends a neighbour's queued challenges until none is left, or the node closes.
func (s *Screen) work(p peer.ID, n *neighbour) {
	ctx, call, err := s.o.Life.Admit(context.Background())
	if err != nil {
		return
	}
	defer call.End(nil)
	for batch := s.takeBatch(n); len(batch) > 0; batch = s.takeBatch(n) {
		s.challenge(ctx, p, batch)
	}
}

// takeBatch takes the next CIDs from a neighbour's queue. If there are none, the calling worker has ended.
func (s *Screen) takeBatch(n *neighbour) []cid.Cid {
	s.mu.Lock()
	defer s.mu.Unlock()
	batch := slices.Clone(n.queue[:min(len(n.queue), batchSize)])
	n.queue = slices.Delete(n.queue, 0, len(batch))
	if len(batch) == 0 {
		n.workers--
	}
	return batch
}

// challenge asks a connected peer to prove up to batchSize CIDs, and records the outcome. A peer that lacks the protocol
// can have shown its knowledge by a provider record.
func (s *Screen) challenge(ctx context.Context, p peer.ID, cids []cid.Cid) {
	self := s.o.Host.ID()
	answer, err := s.challenges.Ask(ctx, s.o.Host, p, protocolID, requestFor(cids, self, p))
	if err != nil && !redial.Unsupported(err) {
		s.o.Logger.Debug("cannot challenge a neighbour", "peer", p, "err", err)
	}

	for i, c := range cids {
		switch {
		case err == nil && hmac.Equal(answer[i*tagSize:][:tagSize], tag(c.Hash(), responder, self, p)):
			s.Heard(p, c)
		case err != nil && s.o.Recorded(ctx, p, c):
			s.Heard(p, c)
		default:
			s.noteFailure(p, c)
		}
	}
}

func (s *Screen) noteFailure(p peer.ID, c cid.Cid) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q, open := s.neighbour(p).questions.Peek(s.idOf(c)); open {
		q.state, q.failedAt = failed, time.Now()
	}
}

// respond proves the blocks that the peer would get by their CIDs. It also proves the CIDs for which this node has
// challenged that peer, which has seen their tags: so peers that fetch the same DAG meet before either has a block.
func (s *Screen) respond(ctx context.Context, stream network.Stream, request []byte) []byte {
	p, self := stream.Conn().RemotePeer(), s.o.Host.ID()
	answer := make([]byte, batchSize*tagSize)
	rand.Read(answer) // it never fails

	for i := range batchSize {
		entry := request[i*entrySize:][:entrySize]
		if [entrySize]byte(entry) == [entrySize]byte{} {
			continue
		}
		isMeant := func(c cid.Cid) bool { return hmac.Equal(entry[hintSize:], tag(c.Hash(), initiator, p, self)) }
		isServed := func(c cid.Cid) bool { return isMeant(c) && s.o.Serves(ctx, p, c) }

		c, ok := first(s.sought(p, hint(entry)), isMeant)
		if !ok {
			c, ok = first(s.stored.find(ctx, hint(entry)), isServed)
		}
		if ok {
			s.Heard(p, c)
			copy(answer[i*tagSize:], tag(c.Hash(), responder, p, self))
		}
	}
	return answer
}

// sought returns the CIDs with a hint that a fetch has lately wanted to name to a peer.
func (s *Screen) sought(p peer.ID, h hint) (cids []cid.Cid) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range s.neighbour(p).questions.Values() {
		if q.hint == h {
			cids = append(cids, q.cid)
		}
	}
	return cids
}

func first(cids []cid.Cid, fits func(cid.Cid) bool) (_ cid.Cid, ok bool) {
	if i := slices.IndexFunc(cids, fits); i >= 0 {
		return cids[i], true
	}
	return cid.Undef, false
}
