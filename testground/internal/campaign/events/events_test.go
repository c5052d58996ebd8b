//go:build campaign

package events

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/client"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/relay"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

var (
	restarts = flag.Int("events.restarts", 1, "how many restarts follow each other")
	delay    = flag.Duration("events.delay", latency/4, "how far into a request an event happens")
)

// event is a column of the test.
type event struct {
	name string
	// happen returns when the two have a usable connection.
	happen   func(*world, *side)
	relayed  bool // the two begin behind NAT, connected by a relay
	restarts bool
	mutual   bool // it hits both sides alike
	// cuts lets a call that is under way return an error. The next call must work in time.
	cuts bool
}

var events = []event{
	{name: "new address", happen: func(w *world, s *side) { s.move(); w.connect() }},
	{name: "second connection", mutual: true, happen: func(w *world, _ *side) { w.connect() }},
	{name: "direct", mutual: true, relayed: true, happen: func(w *world, _ *side) { w.connect() }},
	{name: "direct without grace", relayed: true, happen: func(w *world, s *side) { // as in earlier releases
		w.connect()
		for _, c := range s.host.Network().Conns() {
			if maddr.IsRelayed(c.RemoteMultiaddr()) {
				c.Close()
			}
		}
	}},
	{name: "reset", cuts: true, happen: breakStreams(func(s network.Stream) {
		if s.Stat().Direction == network.DirInbound {
			s.Reset()
		}
	})},
	{name: "timeout", cuts: true, happen: breakStreams(func(s network.Stream) { s.SetDeadline(time.Now()) })},
	{name: "restarts", restarts: true, cuts: true, happen: restart(working)},
	{name: "kills", restarts: true, cuts: true, happen: restart(crashed)},
	{name: "suspend", mutual: true, cuts: true, happen: func(w *world, s *side) {
		s.become(stalled)
		time.Sleep(2 * time.Minute)
		s.become(working)
		w.connect()
	}},
	{name: "slow link", cuts: true, happen: func(w *world, s *side) { // it stalls, but not until the transport gives up
		for range 2 {
			s.become(stalled)
			time.Sleep(25 * time.Second)
			s.become(working)
			time.Sleep(3 * latency / 2)
		}
		if len(w.client.Peers()) == 0 || len(w.server.Peers()) == 0 {
			w.connect()
		}
	}},
}

func breakStreams(how func(network.Stream)) func(*world, *side) {
	return func(_ *world, s *side) {
		for _, stream := range s.streams() {
			how(stream)
		}
	}
}

func restart(before condition) func(*world, *side) {
	return func(w *world, s *side) {
		for i := range *restarts {
			time.Sleep(time.Duration(i%4) * 700 * time.Millisecond)
			s.become(before)
			must.Do(s.Close())
			s.start()
			w.connect()
		}
	}
}

func (w *world) connectByRelay(t *testing.T) {
	m := w.newMachine(false)
	h := must.Get(libp2p.New(m.plugIn(), libp2p.ListenAddrStrings(m.listen()), libp2p.DisableMetrics()))
	service := must.Get(relay.New(h, relay.WithInfiniteLimits()))
	t.Cleanup(func() { service.Close(); h.Close() })
	must.Get(client.Reserve(w.ctx, w.server.host, m.info()))
	must.Do(w.client.Connect(w.ctx, fmt.Sprintf("%s/p2p/%s/p2p-circuit/p2p/%s", m.listen(), h.ID(), w.server.ID())))
}

// open starts and connects the two sides, and returns the one that the event hits.
func (w *world) open(t *testing.T, e event, hit string) *side {
	repos := make(map[string]string)
	if e.restarts {
		repos[hit] = t.TempDir()
	}
	w.client = w.newSide(t, e, node.Options{Repo: repos["client"]})
	w.server = w.newSide(t, e, node.Options{Repo: repos["server"], KeepFor: []peer.ID{w.client.ID()}})
	if e.relayed {
		w.connectByRelay(t)
	} else {
		must.Do(w.client.Connect(w.ctx, w.server.Addrs()[0]))
	}
	return map[string]*side{"client": w.client, "server": w.server}[hit]
}

func TestEveryProtocolAfterEveryEvent(t *testing.T) {
	testbed.Long(t)
	in := inWorld
	if *sockets != "" {
		in = inNamespaces
	}
	for _, r := range rows {
		for _, e := range events {
			for _, hit := range []string{"client", "server"} {
				if e.mutual && hit == "server" {
					continue
				}
				for _, phase := range []string{"idle", "busy"} {
					t.Run(r.name+"/"+e.name+"/"+hit+"/"+phase, func(t *testing.T) {
						in(t, func(t *testing.T, w *world) { w.cell(t, r, e, w.open(t, e, hit), phase == "busy") })
					})
				}
			}
		}
	}
}

func (w *world) cell(t *testing.T, r row, e event, hit *side, busy bool) {
	ctx, cancel := context.WithCancel(node.WithWait(w.ctx, time.Hour))
	defer cancel()
	setup, stop := context.WithTimeout(ctx, time.Minute)
	defer stop()
	prepare := r.begin(w)
	time.Sleep(3 * time.Second)
	if !r.once { // it leaves streams and state behind
		if err := prepare()(setup); err != nil {
			t.Fatalf("before the event: %v", err)
		}
	}
	request, result := prepare(), make(chan error, 1)
	time.Sleep(time.Second)
	if busy {
		go func() { result <- request(ctx) }()
		inUse := func(s network.Stream) bool { return r.covers(s.Protocol()) }
		if err := until(setup, "stream of the protocol", func() bool { return slices.ContainsFunc(w.client.streams(), inUse) }); err != nil {
			t.Fatal(err)
		}
		time.Sleep(r.lead + *delay)
	}
	e.happen(w, hit)
	usable := time.Now()
	limit := time.AfterFunc(repairTime, cancel)
	defer limit.Stop()
	var err error
	if busy {
		err = <-result
	}
	if !busy || err != nil && ctx.Err() == nil && e.cuts {
		t.Logf("the call under way: %v", err)
		err = request(ctx)
	}
	if err != nil {
		t.Fatalf("%v after the event: %v", time.Since(usable), err)
	}
	t.Logf("works after %v", time.Since(usable))
	if limit.Stop(); r.once {
		return
	}
	time.Sleep(40 * time.Second) // the old connections end
	request = prepare()
	limit.Reset(repairTime)
	if err := request(ctx); err != nil {
		t.Fatalf("later: %v", err)
	}
}
