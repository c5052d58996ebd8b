package gossip_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"testing"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/host"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/testbed"
)

func TestInvalidMessageGoesNowhere(t *testing.T) {
	liar, liarHost := start(t, gossip.Options{})
	judge, judgeHost := start(t, gossip.Options{})
	honest := func(_ context.Context, m gossip.Message) gossip.Verdict {
		if bytes.HasPrefix(m.Data, []byte("lie")) {
			return gossip.Reject
		}
		return gossip.Accept
	}
	lies, _ := join(t, liar, "court", nil)
	truth, sub := join(t, judge, "court", honest)
	connect(t, liarHost, judgeHost)
	testbed.Await(t, deadline, "peers", func() bool { return len(lies.Peers()) == 1 && len(truth.Peers()) == 1 })

	if err := lies.Publish(t.Context(), []byte("lie")); err != nil {
		t.Fatal(err)
	}
	testbed.Await(t, deadline, "rejection", func() bool { return judge.Stats().Rejected == 1 })
	if err := lies.Publish(t.Context(), []byte("truth")); err != nil {
		t.Fatal(err)
	}
	if m := next(t, sub); string(m.Data) != "truth" || m.From != liarHost.ID() || m.Via != liarHost.ID() {
		t.Errorf("got %+v", m)
	}
	if err := truth.Publish(t.Context(), []byte("lie of mine")); !errors.Is(err, gossip.ErrRejected) {
		t.Errorf("publish what the own validator rejects: %v", err)
	}
}

// TestForgedAuthorIsRejected speaks raw pubsub: a message without a signature,
// one signed by its sender in the name of another, and one that was changed.
func TestForgedAuthorIsRejected(t *testing.T) {
	g, h := start(t, gossip.Options{})
	topic, sub := join(t, g, "news", nil)
	forger, victim := newHost(t), newHost(t)
	connect(t, forger, h)
	s, err := forger.NewStream(t.Context(), h.ID(), pubsub.GossipSubID_v11)
	if err != nil {
		t.Fatal(err)
	}
	wire := "/p2pnode/p2pnode/news"
	send := func(number byte, sign func(unsigned []byte) []byte, change func(*pb.Message)) {
		t.Helper()
		m := &pb.Message{From: []byte(victim.ID()), Data: []byte("forged"), Seqno: []byte{number}, Topic: &wire}
		unsigned, err := proto.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		m.Signature = sign(append([]byte("libp2p-pubsub:"), unsigned...))
		change(m)
		rpc, err := proto.Marshal(&pb.RPC{Publish: []*pb.Message{m}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := s.Write(append(binary.AppendUvarint(nil, uint64(len(rpc))), rpc...)); err != nil {
			t.Fatal(err)
		}
	}
	signer := func(h host.Host) func([]byte) []byte {
		return func(b []byte) []byte {
			signature, err := h.Peerstore().PrivKey(h.ID()).Sign(b)
			if err != nil {
				t.Fatal(err)
			}
			return signature
		}
	}
	same := func(*pb.Message) {}
	send(1, func([]byte) []byte { return nil }, same)
	testbed.Await(t, deadline, "rejection of no signature", func() bool { return g.Stats().Rejected == 1 })
	send(2, signer(forger), same)
	testbed.Await(t, deadline, "rejection of a foreign signature", func() bool { return g.Stats().Rejected == 2 })
	send(3, signer(victim), func(m *pb.Message) { m.Data = []byte("changed") })
	testbed.Await(t, deadline, "rejection of changed data", func() bool { return g.Stats().Rejected == 3 })
	// The same message as its author wrote it proves that the forgeries were well made.
	send(4, signer(victim), same)
	if m := next(t, sub); string(m.Data) != "forged" || m.From != victim.ID() || m.Via != forger.ID() {
		t.Errorf("got %q from %v", m.Data, m.From)
	}
	if err := topic.Publish(t.Context(), []byte("real")); err != nil {
		t.Fatal(err)
	}
	if m := next(t, sub); string(m.Data) != "real" || m.From != h.ID() {
		t.Errorf("got %q from %v", m.Data, m.From)
	}
}

func TestLimits(t *testing.T) {
	g, _ := start(t, gossip.Options{})
	for _, name := range []string{"", string(make([]byte, gossip.TopicSizeMax+1)), "\xff"} {
		if _, err := g.Join(name, nil); !isTopicError(err) {
			t.Errorf("join %q: %v", name, err)
		}
	}
	topic, sub := join(t, g, "size", nil)
	tooLarge := (*gossip.SizeError)(nil)
	err := topic.Publish(t.Context(), make([]byte, gossip.DataSizeMax+1))
	if !errors.As(err, &tooLarge) || tooLarge.Size != gossip.DataSizeMax+1 {
		t.Errorf("publish too much: %v", err)
	}
	for range gossip.BufferSize/gossip.DataSizeMax + 1 {
		if err := topic.Publish(t.Context(), make([]byte, gossip.DataSizeMax)); err != nil {
			t.Fatal(err)
		}
	}
	testbed.Await(t, deadline, "dropped message", func() bool { return g.Stats().Undelivered > 0 })
	if m := next(t, sub); len(m.Data) != gossip.DataSizeMax {
		t.Errorf("%d bytes", len(m.Data))
	}
	for i := 1; i < gossip.TopicsMax; i++ {
		if _, err := g.Join(fmt.Sprint(i), nil); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := g.Join("one more", nil); !isTopicError(err) {
		t.Errorf("join too many: %v", err)
	}
	if _, err := gossip.New(newHost(t), gossip.Options{Network: "a/b"}); err == nil {
		t.Error("network with a slash")
	}
}

func isTopicError(err error) bool {
	e := (*gossip.TopicError)(nil)
	return errors.As(err, &e)
}

func TestSubscriptionsOfAPeerAreBounded(t *testing.T) {
	g, err := gossip.New(newHost(t), gossip.Options{})
	if err != nil {
		t.Fatal(err)
	}
	topics := func(from, n int) (names []string) {
		for i := range n {
			names = append(names, fmt.Sprint("/p2pnode/p2pnode/", from+i))
		}
		return names
	}
	for _, step := range []struct {
		subscribe bool
		topics    []string
		kept      int
	}{
		{true, topics(0, 200), 200},
		{true, topics(100, 200), 156}, // 100 of them again, 56 new
		{true, topics(500, 1), 0},
		{false, topics(0, 10), 10},
		{true, topics(500, 20), 10},
		{true, []string{"/p2pnode/other/1", string(make([]byte, 200)), "/p2pnode/p2pnode/" + string(make([]byte, 200))}, 0},
		{true, []string{"plain"}, 1}, // these have their own limit
	} {
		kept, err := g.Filter("peer", step.subscribe, step.topics...)
		if kept != step.kept || err != nil {
			t.Errorf("kept %d of %d, want %d: %v", kept, len(step.topics), step.kept, err)
		}
	}
	if _, err := g.Filter("peer", true, topics(0, gossip.TopicsMax+1)...); err == nil {
		t.Error("too many at once")
	}
	if n := g.Stats().Peers; n != 1 {
		t.Errorf("%d peers", n)
	}
	g.Gone("peer")
	if n := g.Stats().Peers; n != 0 {
		t.Errorf("%d peers after it has gone", n)
	}
}
