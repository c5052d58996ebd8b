package scenario

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	nodegossip "github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

const (
	liarsMax = 10
	// lieEvery is how often a liar connects to a peer and publishes an invalid message.
	lieEvery   = 7 * time.Second
	sayTimeMax = 15 * time.Second
)

// liar is a guest that claims to have every block but has none, and publishes invalid messages.
type liar struct {
	adversary
	mixed *mixed
	rng   *rand.Rand
	// poison says that it answers with wrong bytes.
	poison bool
}

// Close lets the gossip end before the host does.
func (l *liar) Close() error {
	l.stop()
	l.tasks.Wait()
	return l.host.Close()
}

// startLiar adds a liar. Every second one sends wrong bytes, for which it will be banned; the others promise blocks and
// never send them.
func (m *mixed) startLiar(ctx context.Context, number int) error {
	p, err := m.r.Net.Add(sim.PeerOptions{Line: m.r.Line(), Region: m.r.Net.Rand().IntN(sim.RegionCount)})
	if err != nil {
		return err
	}
	rng := rand.New(rand.NewPCG(m.r.Net.Rand().Uint64(), 0))
	return p.StartGuest(ctx, func(ctx context.Context, s sim.Seat) (sim.Guest, error) {
		l := &liar{mixed: m, rng: rng, poison: number%2 == 1}
		ctx, err := l.start(ctx, s)
		if err != nil {
			return nil, err
		}
		l.host.SetStreamHandler(wire.Protocol120, l.answer)
		return l, l.gossip(ctx)
	})
}

// gossip joins the topic, without a validator.
func (l *liar) gossip(ctx context.Context) error {
	name := l.mixed.members[0].p.Node().Stats().DHT.Network
	g, err := nodegossip.New(l.host, nodegossip.Options{Network: name})
	if err != nil {
		return err
	}
	topic, err := g.Join(newsName, nil)
	if err != nil {
		return err
	}
	l.tasks.Go(func() { _ = g.Run(ctx) }) // a liar's errors do not matter
	l.tasks.Go(func() { every(ctx, l.rng, lieEvery, func() { l.lie(ctx, topic) }) })
	return nil
}

// lie connects to a random peer and publishes an invalid message.
func (l *liar) lie(ctx context.Context, topic *nodegossip.Topic) {
	up := l.mixed.up()
	if len(up) == 0 {
		return
	}
	limited, cancel := context.WithTimeout(ctx, sayTimeMax)
	_ = l.host.Connect(limited, one(l.rng, up).p.Info()) // it may be behind NAT, or have banned the liar
	cancel()
	_ = topic.Publish(ctx, fmt.Appendf(nil, "invalid %d", l.rng.Uint64())) // it need not be accepted
}

// answer claims to have every block. When asked for one, a poisoner sends wrong bytes; any other liar denies having
// half of them, and never answers for the rest.
func (l *liar) answer(s network.Stream) {
	defer s.Close()
	from := wire.NewReader(s)
	for {
		n, err := from.Length()
		if err != nil {
			return
		}
		asked, err := from.Body(n, nil)
		if err != nil {
			s.Reset()
			return
		}
		said := &wire.Message{}
		for _, e := range asked.Entries {
			hash := e.Cid.Hash()
			switch {
			case e.Cancel:
			case e.Have:
				said.Presences = append(said.Presences, wire.Presence{Cid: e.Cid, Have: true})
			case l.poison:
				said.Payloads = append(said.Payloads, wire.Payload{Prefix: e.Cid.Prefix(), Data: fmt.Appendf(nil, "not %s", e.Cid)})
			case hash[len(hash)-1]%2 == 0:
				said.Presences = append(said.Presences, wire.Presence{Cid: e.Cid})
			}
		}
		if !said.Empty() {
			l.say(s.Conn().RemotePeer(), said)
		}
	}
}

// say sends a message on a stream of its own.
func (l *liar) say(to peer.ID, said *wire.Message) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(context.Background(), "liar"), sayTimeMax)
	defer cancel()
	s, err := l.host.NewStream(ctx, to, wire.Protocol120)
	if err != nil {
		return
	}
	s.SetDeadline(time.Now().Add(sayTimeMax))
	sendAndClose(s, said)
}
