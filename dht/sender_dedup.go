package dht

import (
	"context"
	"sync"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
)

// kad-dht repeats requests in two places. A lookup ends by asking again each peer whose answer was still on its
// way. And while the table is small, every peer that enters it has all connected candidates checked once more.
// The messageSender sends neither repetition.

// answersMax is how many answers one search or provide remembers, a few lookups' worth.
const answersMax = 256

// request identifies a request to a peer.
type request struct {
	to   peer.ID
	kind pb.Message_MessageType
	key  string
}

// answers caches the answers that the lookups under one context have received.
type answers struct {
	mu sync.Mutex // guards by
	by map[request]*pb.Message
}

type answersKey struct{}

// askOnce returns a context under which a repeated request gets the peer's earlier answer, without being sent.
func askOnce(ctx context.Context) context.Context {
	return context.WithValue(ctx, answersKey{}, &answers{by: make(map[request]*pb.Message)})
}

// answered returns a peer's earlier answer to a request under askOnce, or nil.
func answered(ctx context.Context, p peer.ID, m *pb.Message) *pb.Message {
	known, ok := ctx.Value(answersKey{}).(*answers)
	if !ok {
		return nil
	}
	known.mu.Lock()
	defer known.mu.Unlock()
	return known.by[request{p, m.GetType(), string(m.GetKey())}]
}

// SendRequest implements pb.MessageSender. Callers may share an answer, and must not change it.
func (a *messageSender) SendRequest(ctx context.Context, p peer.ID, m *pb.Message) (*pb.Message, error) {
	r := request{p, m.GetType(), string(m.GetKey())}
	known, ok := ctx.Value(answersKey{}).(*answers)
	switch {
	case r.kind == pb.Message_FIND_NODE && r.key == string(p) && a.host.connected(p):
		return a.check(ctx, p, m)
	case !ok:
		return a.ask(ctx, p, m)
	}
	if answer := answered(ctx, p, m); answer != nil {
		return answer, nil
	}
	answer, err := a.ask(ctx, p, m)
	known.mu.Lock()
	defer known.mu.Unlock()
	if err == nil && len(known.by) < answersMax {
		known.by[r] = answer
	}
	return answer, err
}

// check asks a peer for its own neighbours. Concurrent callers share one request.
func (a *messageSender) check(ctx context.Context, p peer.ID, m *pb.Message) (*pb.Message, error) {
	own := false // read only after the result has come
	select {
	case r := <-a.checks.DoChan(string(p), func() (any, error) { own = true; return a.ask(ctx, p, m) }):
		if r.Err != nil && !own { // the first caller may merely have given up
			return a.ask(ctx, p, m)
		}
		return r.Val.(*pb.Message), r.Err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
