package gossip

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

func TestRejectionsShutAPeerOutOfTheirTopicOnly(t *testing.T) {
	pairOf(t, func(t *testing.T, old, next *Gossip) {
		var faults, verdicts atomic.Int64
		old.tracer.onFault = func(peer.ID, FaultKind) { faults.Add(1) }
		knowsV1 := func(_ context.Context, m Message) Verdict {
			verdicts.Add(1)
			if string(m.Data) != "v1" {
				return Reject
			}
			return Accept
		}
		status := must.Get(must.Get(old.Join("status", knowsV1)).Subscribe())
		chat := must.Get(must.Get(old.Join("chat", nil)).Subscribe())
		nextStatus, nextChat := must.Get(next.Join("status", nil)), must.Get(next.Join("chat", nil))
		dial(t, old.host, next.host)
		time.Sleep(5 * time.Second)
		arrives := func(topic *Topic, text string, s *Subscription) bool {
			ctx, cancel := context.WithTimeout(t.Context(), cacheTime)
			defer cancel()
			must.Do(topic.Publish(ctx, []byte(text)))
			_, err := s.Next(ctx)
			return err == nil
		}

		for range 10 {
			if arrives(nextStatus, "v2", status) {
				t.Fatal("a rejected message has arrived")
			}
		}
		if arrives(nextStatus, "v1", status) || verdicts.Load() > 3 {
			t.Errorf("the peer is still heard in the topic, after %d verdicts", verdicts.Load())
		}
		if !arrives(nextChat, "hello", chat) || faults.Load() > 0 {
			t.Errorf("the rejections count outside their topic, with %d faults", faults.Load())
		}

		time.Sleep(scoreMemory)
		if !arrives(nextStatus, "v1", status) {
			t.Error("the peer is not heard again after an hour")
		}
	})
}
