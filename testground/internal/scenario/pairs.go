package scenario

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	nodegossip "github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// pairs: in a large network, pairs of peers share a topic or a document that no other peer knows.
var pairs = Scenario{
	Name: "pairs", Doc: "pairs that share a topic or document find each other, at first and after all restart", Peers: 100,
	TimeMax: 4 * time.Hour,
	Params: []Param{
		{"pairs", "30", "number of pairs, at most half the peers"},
		{"hidden", "0.2", "fraction of pairs with one peer behind NAT"},
		{"away", "20m", "final downtime of one peer of each pair"},
		{"within", "60s", "time in which a pair must meet"},
		rampParam, connsParam,
	},
	Run: runPairs,
}

// pairsDown is how long all peers are down.
const pairsDown = 10 * time.Second

func runPairs(ctx context.Context, r *Run) error {
	count, hidden, away, within := r.Int("pairs"), r.Share("hidden"), r.Duration("away"), r.Duration("within")
	if err := r.Populate(); err != nil {
		return err
	}

	// Draw the pairs. They share a topic or a document in turn, and in some, one side is behind NAT.
	peers := r.Net.Peers()
	count = min(count, len(peers)/2)
	var all []*pair
	line := r.Line()
	line.NoInbound = true
	for i, order := 0, r.Net.Rand().Perm(len(peers)); i < count; i++ {
		p := &pair{r: r, name: fmt.Sprintf("pair %d", i), shares: aTopic}
		p.sides[0].p, p.sides[1].p = peers[order[2*i]], peers[order[2*i+1]]
		if i%2 == 1 {
			p.shares = aDocument
		}
		if float64(i) < hidden*float64(count) {
			p.sides[i/2%2].p.SetLine(line)
		}
		all = append(all, p)
	}

	r.Measure.AddBound(measure.Bound{Series: "meet_time_s", Label: "meeting limit", Value: within.Seconds()})
	r.Net.Warm(peers)
	if err := r.startOver(ctx, r.Duration(rampParam.Name), peers); err != nil {
		return err
	}
	err := r.meet(ctx, "at first", all, within, 0, 1)
	if err != nil {
		return err
	}

	time.Sleep(pairsDown)
	if err := r.restartAll(ctx, peers); err != nil {
		return err
	}
	if err := r.meet(ctx, "after a restart of all", all, within, 0, 1); err != nil {
		return err
	}

	if err := r.sendAway(ctx, all, away); err != nil {
		return err
	}
	return r.meet(ctx, "after one was away", all, within, 1)
}

// restartAll crashes all peers, as a power failure would, and starts them again.
func (r *Run) restartAll(ctx context.Context, peers []*sim.Peer) error {
	if err := sim.Each(ctx, peers, func(_ context.Context, p *sim.Peer) error { return p.Crash(false) }); err != nil {
		return err
	}
	time.Sleep(pairsDown)
	return r.startOver(ctx, r.Duration(rampParam.Name), peers)
}

// sendAway stops one peer of each pair for a while.
func (r *Run) sendAway(ctx context.Context, all []*pair, away time.Duration) error {
	var some []*sim.Peer
	for _, p := range all {
		some = append(some, p.sides[1].p)
	}
	if err := sim.Each(ctx, some, func(_ context.Context, p *sim.Peer) error { return p.Stop() }); err != nil {
		return err
	}
	age, sent := r.Net.Age(), r.dhtMessages()
	time.Sleep(away)
	r.noteAsked("while one is away", age, sent)
	return sim.Each(ctx, some, r.start)
}

// meet has the given sides of all pairs open their topic or document, waits until each pair has met, and measures how
// long that took.
func (r *Run) meet(ctx context.Context, when string, all []*pair, within time.Duration, sides ...int) error {
	of := make(map[*sim.Peer]*pair)
	var some []*sim.Peer
	for _, p := range all {
		of[p.sides[0].p] = p
		some = append(some, p.sides[0].p)
	}
	age, sent := r.Net.Age(), r.dhtMessages()
	err := sim.Each(ctx, some, func(ctx context.Context, at *sim.Peer) error {
		p, began := of[at], time.Now()
		ctx, cancel := context.WithTimeout(ctx, within)
		defer cancel()
		err := p.enter(ctx, sides)
		if err == nil {
			err = p.together(ctx)
		}
		if err != nil {
			return fmt.Errorf("%s, %s, has not met %s within %v %s: %w", p.name, at, p.sides[1].p, within, when, err)
		}
		r.Measure.Add("meet_time_s", r.Net.Age(), at.Number(), time.Since(began).Seconds())
		return nil
	})
	r.Logf("%d pairs have met %s after %v", len(all), when, (r.Net.Age() - age).Round(100*time.Millisecond))
	time.Sleep(max(0, time.Minute-(r.Net.Age()-age)))
	r.noteAsked(when, age, sent)
	return err
}

// noteAsked records the rate of DHT messages since the time age, when their count was sent.
func (r *Run) noteAsked(when string, age time.Duration, sent int64) {
	rate := float64(r.dhtMessages()-sent) / float64(r.Peers) / (r.Net.Age() - age).Minutes()
	r.Measure.Add("dht_messages_per_peer_minute", r.Net.Age(), -1, rate)
	r.Logf("%s: %.1f DHT messages per peer and minute", when, rate)
}

// dhtMessages counts the DHT messages sent so far.
func (r *Run) dhtMessages() (n int64) {
	for _, c := range r.Net.Messages() {
		if strings.Contains(c.Protocol, "/kad/") {
			n += c.Count
		}
	}
	return n
}

// shared is the kind of thing that a pair shares.
type shared int

const (
	aTopic shared = iota
	aDocument
)

// pair is two peers that share a topic or a document.
type pair struct {
	r      *Run
	name   string
	shares shared
	id     commit.ID // of the document, once it was made
	sides  [2]side
}

// side is one peer of a pair, with its handle on the topic or document while it runs.
type side struct {
	p     *sim.Peer
	topic *nodegossip.Topic
	doc   *replica.Doc
}

// enter has the given sides open the topic or document. A side that lacks the document gets it once the two have met.
func (p *pair) enter(ctx context.Context, sides []int) error {
	for _, i := range sides {
		s := &p.sides[i]
		var err error
		if p.shares == aDocument {
			err = p.open(ctx, s)
		} else if s.topic, err = s.p.Node().Gossip().Join(p.name, nil); err == nil {
			_, err = s.topic.Subscribe()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *pair) open(ctx context.Context, s *side) error {
	docs, err := s.p.Node().Docs()
	if err != nil {
		return err
	}
	if p.id != (commit.ID{}) {
		s.doc, err = docs.Open(ctx, p.id.String())
		return err
	}
	if s.doc, err = docs.CreatePublic(ctx, p.name); err == nil {
		p.id = s.doc.ID()
	}
	return err
}

// together waits until the two have met: an edit has arrived, or each sees the other in the topic.
func (p *pair) together(ctx context.Context) error {
	if p.shares == aDocument {
		id, err := p.sides[0].doc.Update(ctx, func(tx *crdt.Tx) error { tx.Set("edited", time.Now().Unix()); return nil })
		if err != nil {
			return err
		}
		return p.sides[1].doc.Wait(ctx, id)
	}
	for _, s := range p.sides {
		if _, err := s.topic.Arrival(ctx); err != nil {
			return err
		}
	}
	return nil
}
