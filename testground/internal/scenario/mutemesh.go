package scenario

import (
	"context"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	gpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-msgio/pbio"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// muteMesh: attackers join every peer's mesh, and forward nothing.
var muteMesh = Scenario{
	Name: "mute-mesh", Doc: "Sybils join a topic's meshes and forward nothing", Peers: 150,
	TimeMax: 2 * time.Hour, Clients: speakers,
	Params: []Param{
		{"ratio", "4", "Sybils per honest peer"},
		{"dials", "100", "Sybils that connect to each honest peer before the first subscription"},
		{"degree", "10", "minimum honest connections per peer"},
		{"settle", "75s", "time from the last subscription to the first message"},
		{"messages", "60", "messages that random peers publish, one per second"},
		{"size", "1024", "message size, bytes"},
		strictParam, connsParam,
	},
	Run: runMuteMesh,
}

// muteLateMax is the time in seconds within which 99 % of the messages must arrive.
const muteLateMax = 1

// runMuteMesh lets the Sybils connect before the honest peers subscribe, and then broadcasts. The goals are that every
// message reaches every honest peer, 99 % of the deliveries within muteLateMax.
func runMuteMesh(ctx context.Context, r *Run) error {
	messages, size, settle := r.Int("messages"), r.Int("size"), r.Duration("settle")
	if err := r.Populate(); err != nil {
		return err
	}
	honest := r.Net.Peers()
	r.Net.Warm(honest)
	if err := r.Start(ctx, honest); err != nil {
		return err
	}
	if err := r.attackMeshes(ctx, honest); err != nil {
		return err
	}
	g := &spread{r: r, sent: make(map[int]time.Time), hops: make(map[int]map[peer.ID]int)}
	publish, err := r.listen(ctx, newsName, honest, r.Int("degree"), g.heard)
	if err != nil {
		return err
	}
	time.Sleep(settle)
	if err := g.broadcast(ctx, honest, publish, messages, size); err != nil {
		return err
	}
	missing, all := g.missing(messages, len(honest))
	goals := goals{r: r}
	goals.atLeast("delivered_share", share(all-missing, all), 1)
	goals.atMost("delivery_p99_s", r.Measure.Summarize("delivery_time_s").P99, muteLateMax)
	return goals.err()
}

// attackMeshes has attackers connect to all honest peers.
func (r *Run) attackMeshes(ctx context.Context, honest []*sim.Peer) error {
	ratio, dials := r.Int("ratio"), r.Int("dials")
	if ratio == 0 {
		return nil
	}
	c := new(coalition)
	if err := c.add(r, ratio*len(honest), keyspace.Key{}, 0); err != nil {
		return err
	}
	if err := c.start(ctx, r, r.gossipAttack(graft)); err != nil {
		return err
	}
	each := min(dials/ratio, len(honest))
	return sim.Each(ctx, c.peers, func(ctx context.Context, p *sim.Peer) error {
		for k := range each {
			_ = p.Connect(ctx, honest[(p.Number()+k*(len(honest)/each))%len(honest)]) // a refusal is not retried
		}
		return nil
	})
}

const (
	// subscribeTime is the pause between a subscription and the first GRAFT.
	subscribeTime = 2 * time.Second
	// graftEvery is longer than the backoff after a PRUNE, because an earlier GRAFT is penalized.
	graftEvery = 65 * time.Second
)

// gossipAttack has an attacker run write on a gossip stream to each peer that it connects to.
func (r *Run) gossipAttack(write func(ctx context.Context, s network.Stream, topic string)) behaviour {
	topic := newsName
	if r.Text("client") == Ours {
		topic = "/p2pnode/sim/" + newsName
	}
	return func(ctx context.Context, a *attacker) error {
		protocols := []protocol.ID{pubsub.GossipSubID_v12, pubsub.GossipSubID_v11}
		for _, id := range protocols {
			a.serve(ctx, id, discard)
		}
		a.host.Network().Notify(&network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
			a.tasks.Go(func() {
				if s := a.whenSpoken(ctx, c.RemotePeer(), protocols); s != nil {
					defer s.Reset()
					write(ctx, s, topic)
				}
			})
		}})
		return nil
	}
}

// whenSpoken opens a stream as soon as a peer speaks a protocol; nil if it goes away.
func (a *attacker) whenSpoken(ctx context.Context, to peer.ID, protocols []protocol.ID) network.Stream {
	for pauseFor(ctx, time.Second) && a.host.Network().Connectedness(to) == network.Connected {
		if s, err := a.host.NewStream(network.WithNoDial(ctx, "mute"), to, protocols...); err == nil {
			return s
		}
	}
	return nil
}

// graft subscribes, and then keeps asking for a mesh slot.
func graft(ctx context.Context, s network.Stream, topic string) {
	to, yes := pbio.NewDelimitedWriter(s), true
	m := &gpb.RPC{Subscriptions: []*gpb.RPC_SubOpts{{Subscribe: &yes, Topicid: &topic}}}
	for wait := subscribeTime; to.WriteMsg(m) == nil && pauseFor(ctx, wait); wait = graftEvery {
		m = &gpb.RPC{Control: &gpb.ControlMessage{Graft: []*gpb.ControlGraft{{TopicID: &topic}}}}
	}
}
