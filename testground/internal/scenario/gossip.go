package scenario

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	nodegossip "github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/testground/internal/measure"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

const (
	meshTime      = 15 * time.Second // for meshes to form
	spreadTimeMax = 15 * time.Second // of the last message

	// plainName is the topic that our nodes join as a plain one, since only those carry large messages.
	plainName = "bulk"
)

// gossip: peers broadcast messages, and the run measures how they spread.
var gossip = Scenario{
	Name: "gossip", Doc: "broadcasts, with their delivery times and hop counts", Peers: 100,
	TimeMax: time.Hour, Clients: speakers, Daemons: AnyDaemons,
	Params: []Param{
		{"degree", "10", "minimum connections per peer"},
		{"messages", "20", "messages that random peers publish, one per second"},
		{"size", "1024", "message size, bytes; above 64 KiB the topic is a plain one"},
		{"kinds", "false", "true: also measure the bytes by kind of message; the rare kinds vary from run to run"},
		rampParam, connsParam,
	},
	Run: runGossip,
}

func runGossip(ctx context.Context, r *Run) error {
	degree, messages, size := r.Int("degree"), r.Int("messages"), r.Int("size")
	g := &spread{r: r, sent: make(map[int]time.Time), hops: make(map[int]map[peer.ID]int)}
	topic := newsName
	if size > nodegossip.DataSizeMax {
		topic = plainName
	}
	publish, err := r.listeners(ctx, topic, degree, g.heard)
	if err != nil {
		return err
	}
	peers := r.Net.Peers()
	time.Sleep(meshTime)
	r.Logf("%d peers have subscribed", len(peers))
	before := r.sent(isGossip)
	if err := g.broadcast(ctx, peers, publish, messages, size); err != nil {
		return err
	}
	g.theory()
	g.measure(before, messages*(len(peers)-1), size)
	return g.check(messages, len(peers))
}

// listeners starts all peers, and has them listen; see listen.
func (r *Run) listeners(ctx context.Context, topic string, degree int, heard hearing) (publish []publishing, err error) {
	if err := r.Populate(); err != nil {
		return nil, err
	}
	peers := r.Net.Peers()
	r.Net.Warm(peers)
	if err := r.startOver(ctx, r.Duration(rampParam.Name), peers); err != nil {
		return nil, err
	}
	return r.listen(ctx, topic, peers, degree, heard)
}

type (
	// hearing is called with each message that p receives.
	hearing func(p *sim.Peer, data []byte, via peer.ID)
	// publishing sends a message to all subscribers.
	publishing func(context.Context, []byte) error
)

// listen connects each of the peers to about degree others, and subscribes them to one topic. publish has each peer's
// function for publishing there.
func (r *Run) listen(ctx context.Context, topic string, peers []*sim.Peer, degree int, heard hearing) (publish []publishing, err error) {
	if err := r.Net.Connect(ctx, r.Net.Regular(peers, degree)); err != nil {
		return nil, err
	}
	publish = make([]publishing, len(peers))
	return publish, sim.Each(ctx, peers, func(_ context.Context, p *sim.Peer) (err error) {
		hear := func(data []byte, via peer.ID) { heard(p, data, via) }
		publish[p.Number()], err = running[speaker](p).Listen(topic, hear)
		return err
	})
}

// hopsUnknown marks a delivery whose path cannot be traced to the publisher.
const hopsUnknown = -1

// spread tracks the delivery of messages.
type spread struct {
	r *Run

	mu   sync.Mutex // guards the following
	sent map[int]time.Time
	hops map[int]map[peer.ID]int
}

// broadcast has a random peer publish a message each second, and waits for the last to spread.
func (g *spread) broadcast(ctx context.Context, peers []*sim.Peer, publish []publishing, messages, size int) error {
	for m := range messages {
		from := g.r.Net.Rand().IntN(len(peers))
		if err := publish[from](ctx, g.message(m, size, peers[from])); err != nil {
			return fmt.Errorf("publish message %d: %w", m, err)
		}
		time.Sleep(time.Second)
	}
	time.Sleep(spreadTimeMax)
	return nil
}

// message builds a numbered message, and records that it is sent now.
func (g *spread) message(number, size int, from *sim.Peer) []byte {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sent[number] = time.Now()
	g.hops[number] = map[peer.ID]int{from.ID(): 0}
	text := binary.LittleEndian.AppendUint32(nil, uint32(number))
	return append(text, make([]byte, max(0, size-len(text)))...)
}

// heard records a delivery to p.
func (g *spread) heard(p *sim.Peer, data []byte, via peer.ID) {
	if len(data) < 4 {
		return // not one of this run's messages
	}
	number := int(binary.LittleEndian.Uint32(data))
	g.mu.Lock()
	defer g.mu.Unlock()
	hops := g.hops[number]
	if _, known := hops[p.ID()]; known || hops == nil {
		return // p's own message, a repeat, or an unknown one
	}
	at := g.r.Net.Age()
	// The forwarder may not have delivered it to its own subscriber yet. The hop count is then unknown, and so
	// are those of the peers that p forwards it to.
	if before, known := hops[via]; known && before != hopsUnknown {
		hops[p.ID()] = before + 1
		g.r.Measure.Add("hops", at, p.Number(), float64(before+1))
	} else {
		hops[p.ID()] = hopsUnknown
	}
	g.r.Measure.Add("delivery_time_s", at, p.Number(), time.Since(g.sent[number]).Seconds())
}

// measure records the traffic since before, per delivery.
func (g *spread) measure(before measure.Bytes, deliveries, size int) {
	now, at := g.r.sent(isGossip), g.r.Net.Age()
	var again uint64
	for _, p := range g.r.Net.Peers() {
		again += running[speaker](p).Repeated()
	}
	n := float64(max(deliveries, 1))
	g.r.Measure.Add("duplicates_per_delivery", at, -1, float64(again)/n)
	if g.r.Daemon != nil {
		return // daemons' traffic is not counted by protocol
	}
	g.r.Measure.Add("sent_copies_per_delivery", at, -1, float64(now.Out-before.Out)/float64(max(size, 1))/n)
	g.r.Measure.Add("messages_per_delivery", at, -1, float64(now.Writes-before.Writes)/n)
	if g.r.Text("kinds") != "true" {
		return
	}

	sizes := g.r.Net.PartSizes()
	for _, kind := range []string{"message", "IHAVE", "IWANT", "IDONTWANT"} { // none is sent before the first broadcast
		g.r.Measure.Add(strings.ToLower(kind)+"_copies_per_delivery", at, -1, float64(sizes[kind])/float64(max(size, 1))/n)
	}
}

// fanout is the number of peers to which each forwards a message: the degree of gossipsub's mesh.
const fanout = 6

// theory records the ideal hops and delivery time as bounds: each peer forwards a message to fanout others that do not
// have it yet, and each hop takes the mean latency.
func (g *spread) theory() {
	peers := g.r.Net.Peers()
	hops := math.Log(float64(len(peers))) / math.Log(fanout)
	var way time.Duration
	for i, p := range peers {
		for k := range fanout {
			way += g.r.Net.Latency(p, peers[(i+k*k+1)%len(peers)]) / time.Duration(fanout*len(peers))
		}
	}
	way += g.r.Duration("jitter")
	g.r.Measure.AddBound(measure.Bound{Series: "hops", Label: fmt.Sprintf("log%d N", fanout), Value: hops})
	g.r.Measure.AddBound(measure.Bound{Series: "delivery_time_s", Label: fmt.Sprintf("log%d N mean latencies", fanout), Value: hops * way.Seconds()})
}

// check fails unless every peer has received every message.
func (g *spread) check(messages, peers int) error {
	missing, all := g.missing(messages, peers)
	g.r.Logf("%d of %d deliveries", all-missing, all)
	if missing > 0 {
		return fmt.Errorf("gossip: %d of %d deliveries are missing", missing, all)
	}
	return nil
}

// missing returns the number of missing deliveries, and of all expected ones.
func (g *spread) missing(messages, peers int) (missing, all int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for m := range messages {
		missing += peers - len(g.hops[m])
	}
	return missing, messages * (peers - 1)
}
