package scenario

import (
	"context"
	"errors"
	"io"
	"slices"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-msgio/pbio"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// attacker is a guest that is one identity of a coalition.
type attacker struct {
	adversary
	coalition *coalition
	lies      falsehoods
	dht       protocol.ID
}

// behaviour is an attacker's further activity, which lasts until ctx ends.
type behaviour func(ctx context.Context, a *attacker) error

// open returns the function that starts the attacker as a guest. The behaviour may be nil.
func (a *attacker) open(also behaviour) func(context.Context, sim.Seat) (sim.Guest, error) {
	return func(ctx context.Context, s sim.Seat) (sim.Guest, error) {
		ctx, err := a.start(ctx, s)
		if err != nil {
			return nil, err
		}
		a.dht = s.DHT + "/kad/1.0.0"
		a.serve(ctx, a.dht, a.answerAll)
		if also != nil {
			if err := also(ctx, a); err != nil {
				return nil, errors.Join(err, a.Close())
			}
		}
		return a, nil
	}
}

// discard reads a stream and drops its bytes.
func discard(s network.Stream) { _, _ = io.Copy(io.Discard, s) }

func (a *attacker) answerAll(s network.Stream) {
	from, to := pbio.NewDelimitedReader(s, network.MessageSizeMax), pbio.NewDelimitedWriter(s)
	for {
		m := new(pb.Message)
		if from.ReadMsg(m) != nil {
			return
		}
		if answer := a.answer(m); answer != nil && to.WriteMsg(answer) != nil {
			return
		}
	}
}

// answer returns the reply to a DHT request, or nil to a provider record, which it drops.
func (a *attacker) answer(m *pb.Message) *pb.Message {
	c, answer := a.coalition, pb.NewMessage(m.GetType(), m.GetKey(), m.GetClusterLevel())
	hides := c.target != nil && string(m.GetKey()) == string(c.target)
	switch m.GetType() {
	case pb.Message_ADD_PROVIDER:
		return nil
	case pb.Message_PING:
		return answer
	case pb.Message_GET_PROVIDERS:
		if hides {
			answer.ProviderPeers = a.lies.providers
		}
	}
	if hides && c.nearer > 0 {
		answer.CloserPeers = a.lies.nearer
		return answer
	}
	from := c.members
	if !hides && !c.aloof {
		from = slices.Concat(c.honest, c.members)
	}
	answer.CloserPeers = pb.RawPeerInfosToPBPeers(nearest(from, keyspace.Of(m.GetKey()), bucketSize))
	return answer
}

// bucketSize is how many peers an answer names.
const bucketSize = 20
