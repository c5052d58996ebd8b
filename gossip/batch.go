package gossip

import (
	"context"
	"iter"
	"maps"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
)

// rpcs holds an RPC for each recipient.
type rpcs map[peer.ID]*pubsub.RPC

// batcher sends through PublishBatch, whose scheduler is pubsub's only way to choose the recipients of an RPC.
type batcher struct {
	pubsub *pubsub.PubSub
	// turn holds a token while a batch waits for pubsub. PublishBatch queues one batch, and would wait for ever with a
	// second one once pubsub has stopped.
	turn chan struct{}
}

// send publishes a batch of at most one message. choose gets the RPCs that pubsub proposes, and returns those to send.
// It runs later, on pubsub's goroutine.
func (b *batcher) send(ctx context.Context, batch *pubsub.MessageBatch, choose func(proposed rpcs) rpcs) error {
	select {
	case b.turn <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}

	err := b.pubsub.PublishBatch(batch, func(o *pubsub.BatchPublishOptions) error {
		o.Strategy = &scheduler{turn: b.turn, proposed: make(rpcs), choose: choose}
		return nil
	})
	if err != nil {
		<-b.turn
	}
	return err
}

// sendControl sends RPCs that hold no message, unless ctx ends first.
func (b *batcher) sendControl(ctx context.Context, control rpcs) {
	_ = b.send(ctx, new(pubsub.MessageBatch), func(rpcs) rpcs { return control }) // gossipsub refuses no batch
}

// scheduler is the pubsub.RPCScheduler of one batch.
type scheduler struct {
	turn     <-chan struct{}
	proposed rpcs
	choose   func(proposed rpcs) rpcs
}

func (s *scheduler) AddRPC(to peer.ID, _ string, rpc *pubsub.RPC) { s.proposed[to] = rpc }

func (s *scheduler) All() iter.Seq2[peer.ID, *pubsub.RPC] {
	<-s.turn
	return maps.All(s.choose(s.proposed))
}
