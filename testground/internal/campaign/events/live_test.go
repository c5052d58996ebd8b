//go:build campaign

package events

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

var followers = flag.Int("events.followers", 8, "how many nodes follow a live share")

// publishVersion returns the root and the ticket of a folder with one new file.
func (s *side) publishVersion(size int) (root cid.Cid, ticket string) {
	a := s.NewAdd(node.AddOptions{Share: &node.ShareOptions{Live: "maps"}, Ticket: func(text string) { ticket = text }})
	must.Get(a.File(s.w.ctx, "map", bytes.NewReader(random(size)), 0, time.Time{}))
	root = must.Get(a.Commit(s.w.ctx, nil)).Cid
	return root, ticket
}

func pinsVersion(ctx context.Context, n *node.Node, root cid.Cid) (bool, error) {
	for p, err := range n.FollowingPins(ctx) {
		return p.Cid == root, err
	}
	return false, nil
}

// followHead has a pin follow throughout, so each event hits a long poll.
func followHead(w *world) func() request {
	_, ticket := w.server.publishVersion(100)
	must.Get(w.client.PinNewest(w.ctx, ticket, "", nil))
	return each(func(w *world) request {
		return func(ctx context.Context) error {
			client := w.client.Node
			added, err := w.server.Add(ctx, bytes.NewReader(random(10e3)), node.AddOptions{Share: &node.ShareOptions{Live: "maps", Update: true}})
			if err != nil {
				return err
			}
			late := until(ctx, "new version", func() (has bool) { has, err = pinsVersion(ctx, client, added.Cid); return has || err != nil })
			return errors.Join(late, err)
		}
	})(w)
}

// sendReceipt waits until the publisher knows that its follower has the new version.
func sendReceipt(w *world) func() request {
	prepare := followHead(w)
	var share node.Share
	confirmed := func() bool {
		copies, _ := w.server.Copies(w.ctx, share.Live) // without them it is not confirmed
		return copies.Have == 1 && copies.Version == share.Version
	}
	return func() request {
		follow := prepare()
		return func(ctx context.Context) error {
			if err := follow(ctx); err != nil {
				return err
			}
			for s, err := range w.server.Shares(ctx) {
				if err != nil {
					return err
				}
				share = s
			}
			return until(ctx, "receipt", confirmed)
		}
	}
}

// readForStranger has a follower fetch a public block of its publisher, as its public gateway would.
func readForStranger(w *world) func() request {
	followHead(w)
	return func() request {
		c := w.server.add(10e3, node.AddOptions{})
		return func(ctx context.Context) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			_, err := w.client.Public().Session(ctx).Get(ctx, c)
			return err
		}
	}
}

// internedStore keeps the bytes of a block in memory once for all followers.
type internedStore struct {
	blockstore.Store
	all *sync.Map
}

func (s internedStore) Put(ctx context.Context, blocks ...block.Block) error {
	blocks = slices.Clone(blocks)
	for i, b := range blocks {
		first, _ := s.all.LoadOrStore(b.Cid(), b)
		blocks[i] = first.(block.Block)
	}
	return s.Store.Put(ctx, blocks...)
}

// A quarter of the followers crash while a version spreads. Half of those are back within seconds, and the others
// only when the publisher has gone.
func TestFollowersUnderChurn(t *testing.T) {
	testbed.Long(t)
	const size, copiesMax = 24 << 20, 3
	inWorld(t, func(t *testing.T, w *world) {
		hub := w.newSide(t, event{}, node.Options{})
		publisher := w.newSide(t, event{}, node.Options{Bootstrap: hub.Addrs()})
		_, ticket := publisher.publishVersion(100)
		crowd, blocks := make([]*side, *followers), new(sync.Map)
		var joining sync.WaitGroup
		for i := range crowd {
			crowd[i] = w.newSide(t, event{}, node.Options{Bootstrap: hub.Addrs(),
				Store: internedStore{blockstore.NewMem(), blocks}, State: dssync.MutexWrap(ds.NewMapDatastore())})
			joining.Go(func() { must.Get(crowd[i].PinNewest(w.ctx, ticket, "", nil)) })
			time.Sleep(latency)
		}
		joining.Wait()
		time.Sleep(repairTime)
		t.Log("all have the first version")
		rand.New(rand.NewPCG(1, 0)).Shuffle(len(crowd), func(i, j int) { crowd[i], crowd[j] = crowd[j], crowd[i] })
		nic := publisher.plug.(*simPlug).nic
		before, began := nic.Traffic().BytesOut, time.Now()
		root, _ := publisher.publishVersion(size)
		converge := func(crowd []*side) {
			ctx, cancel := context.WithTimeout(w.ctx, 5*time.Minute)
			defer cancel()
			for i, s := range crowd {
				if err := until(ctx, "new version", func() bool { return must.Get(pinsVersion(w.ctx, s.Node, root)) }); err != nil {
					t.Fatalf("follower %d: %v", i, err)
				}
			}
			t.Logf("%d followers have the version after %v", len(crowd), time.Since(began))
		}
		late := len(crowd) / 8
		for i, s := range crowd[:2*late] {
			s.become(crashed)
			must.Do(s.Close())
			if time.Sleep(8 * time.Second / time.Duration(late)); i >= late {
				s.start()
			}
		}
		converge(crowd[late:])
		copies := float64(nic.Traffic().BytesOut-before) / size
		if t.Logf("the publisher has sent %.2f copies", copies); copies > copiesMax {
			t.Fail()
		}
		publisher.become(crashed)
		must.Do(publisher.Close())
		for _, s := range crowd[:late] {
			s.start()
		}
		converge(crowd)
	})
}
