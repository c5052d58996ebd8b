package scenario

import (
	"context"
	"fmt"
	"slices"
	"time"

	gpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-msgio/pbio"

	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// comebackGossip: attackers take mesh slots, forward nothing and send invalid messages, and return
// under new IDs when they are banned.
var comebackGossip = Scenario{
	Name: "comeback-gossip", Doc: "senders of invalid gossip return under new IDs when banned", Peers: 12,
	TimeMax: time.Hour, Clients: speakers,
	Params: slices.Concat(comebackParams, []Param{
		{"dials", "2", "honest peers that each attacker connects to"},
		{"every", "3s", "interval between an attacker's invalid messages"},
		{"degree", "4", "minimum honest connections per peer"},
	}),
	Run: runComebackGossip,
}

// comebackMessageSize is that of the honest messages, in bytes.
const comebackMessageSize = 1024

func runComebackGossip(ctx context.Context, r *Run) error {
	dials, every, messages := min(r.Int("dials"), r.Peers), r.Duration("every"), int(r.Duration("duration")/time.Second)
	c, err := r.newComeback()
	if err != nil {
		return err
	}
	if dials < 1 || every <= 0 {
		return fmt.Errorf("parameters dials and every: %d and %v, want more than 0", dials, every)
	}

	if err := r.Populate(); err != nil {
		return err
	}
	honest := r.Net.Peers()
	if err := r.Start(ctx, honest); err != nil {
		return err
	}

	// Each seat attacks dials consecutive honest peers. Doubling the list lets that window wrap around.
	twice := slices.Concat(honest, honest)
	c.victims = func(seat int) []*sim.Peer { return twice[seat%len(honest):][:dials] }
	attack := r.gossipAttack(func(ctx context.Context, s network.Stream, topic string) { spam(ctx, s, topic, every) })
	c.open = func(ctx context.Context, s sim.Seat) (sim.Guest, error) {
		return (&attacker{coalition: new(coalition)}).open(attack)(ctx, s)
	}
	if err := c.renew(ctx); err != nil { // the attackers connect before the meshes form
		return err
	}

	g := &spread{r: r, sent: make(map[int]time.Time), hops: make(map[int]map[peer.ID]int)}
	err = c.during(ctx, func() error {
		publish, err := r.listen(ctx, newsName, honest, r.Int("degree"), g.heard)
		time.Sleep(settleTime)
		for m := 0; m < messages && err == nil; m++ {
			from := m % len(honest)
			err = publish[from](ctx, g.message(m, comebackMessageSize, honest[from]))
			time.Sleep(time.Second)
		}
		return err
	})

	time.Sleep(settleTime)
	missing, all := g.missing(messages, len(honest))
	r.Measure.Add("delivered_share", r.Net.Age(), -1, share(all-missing, all))
	r.Measure.Add("delivery_p99_s", r.Net.Age(), -1, r.Measure.Summarize("delivery_time_s").P99)
	return err
}

// spam asks for a mesh slot, and then sends unsigned messages.
func spam(ctx context.Context, s network.Stream, topic string, every time.Duration) {
	m := &gpb.RPC{
		Subscriptions: []*gpb.RPC_SubOpts{{Subscribe: new(true), Topicid: &topic}},
		Control:       &gpb.ControlMessage{Graft: []*gpb.ControlGraft{{TopicID: &topic}}},
	}
	for to, n := pbio.NewDelimitedWriter(s), 0; to.WriteMsg(m) == nil && pauseFor(ctx, every); n++ {
		m = &gpb.RPC{Publish: []*gpb.Message{{From: []byte(s.Conn().LocalPeer()), Seqno: fmt.Append(nil, n), Topic: &topic}}}
	}
}
