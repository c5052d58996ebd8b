package dht

import (
	"context"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
)

// While the routing table is small, every peer that enters it has kad-dht check all connected candidates once more.
// The messageSender merges these repetitions.

// SendRequest implements pb.MessageSender. Callers may share an answer, and must not change it.
func (a *messageSender) SendRequest(ctx context.Context, p peer.ID, m *pb.Message) (*pb.Message, error) {
	return a.send(ctx, p, m, nil)
}

// send is SendRequest with provider records ahead of the request, whose answer confirms them.
func (a *messageSender) send(ctx context.Context, p peer.ID, m *pb.Message, records []*pb.Message) (*pb.Message, error) {
	isCheck := m.GetType() == pb.Message_FIND_NODE && peer.ID(m.GetKey()) == p
	if isCheck && len(records) == 0 && a.host.connected(p) {
		return a.check(ctx, p, m)
	}
	return a.ask(ctx, p, m, records...)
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
