//go:build campaign

package events

import (
	"context"
	"flag"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

var subscribers = flag.Int("events.subscribers", 12, "size of the crowd")

// subscriber is a host with only the parts of a node that gossip needs.
type subscriber struct {
	machine
	key   crypto.PrivKey
	store ds.Batching
	topic *gossip.Topic
	heard atomic.Int64
	stop  func()
}

func (s *subscriber) start() {
	h := must.Get(libp2p.New(s.plugIn(), libp2p.Identity(s.key), libp2p.ListenAddrStrings(s.listen()), libp2p.DisableRelay(), libp2p.DisableMetrics()))
	g := must.Get(gossip.New(h, gossip.Options{Store: s.store}))
	s.topic = must.Get(g.JoinPlain("news"))
	messages := must.Get(s.topic.Subscribe())
	ctx, cancel := context.WithCancel(s.w.ctx)
	var tasks sync.WaitGroup
	tasks.Go(func() { must.Do(g.Run(ctx)) })
	tasks.Go(func() { liveness.Watch(ctx, h) })
	tasks.Go(func() {
		for errOf(messages.Next(ctx)) == nil {
			s.heard.Add(1)
		}
	})
	s.stop = func() { cancel(); tasks.Wait(); must.Do(h.Close()) }
}

// The subscribers form a tree, so a single pair that stays deaf loses messages.
func TestCrowdAfterRestartsAndNewAddresses(t *testing.T) {
	testbed.Long(t)
	inWorld(t, func(t *testing.T, w *world) {
		crowd, rng := make([]*subscriber, *subscribers), rand.New(rand.NewPCG(1, 0))
		connect := func(i int) {
			for j, other := range crowd {
				if other != nil && j != i && (j == i/4 || i == j/4) {
					crowd[i].punch(&other.machine)
				}
			}
		}
		for i := range crowd {
			key, _, err := crypto.GenerateKeyPair(crypto.Ed25519, 0)
			crowd[i] = &subscriber{machine: w.newMachine(false), key: must.Get(key, err), store: dssync.MutexWrap(ds.NewMapDatastore())}
			crowd[i].start()
			defer func() { crowd[i].stop() }()
			connect(i)
		}
		for range 10 {
			for _, i := range rng.Perm(len(crowd)) {
				time.Sleep(5 * time.Second / time.Duration(len(crowd)))
				switch s := crowd[i]; rng.IntN(3) {
				case 0:
					s.move()
				case 1:
					s.become(crashed)
					fallthrough
				default:
					s.stop()
					s.start()
				}
				connect(i)
			}
		}
		time.Sleep(repairTime)
		for _, s := range crowd {
			must.Do(s.topic.Publish(w.ctx, []byte("hello")))
			time.Sleep(latency)
		}
		time.Sleep(5 * time.Second)
		for i, s := range crowd {
			if n := int(s.heard.Load()); n != len(crowd) {
				t.Errorf("subscriber %d has %d of %d messages", i, n, len(crowd))
			}
		}
	})
}
