package dht

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p-kad-dht/amino"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

// A walk is the lookup of a routing-table refresh, for which nobody waits. It ends as kad-dht's
// lookups do, when the nearest three peers have answered, but asks no others on the way. kad-dht
// asks ten at a time and finally all twenty: four times the requests and dials, for the same result.

const (
	// walkWidth is how many of the nearest peers must answer, and so how many are asked at once.
	walkWidth = amino.DefaultResiliency
	// walkSlow is after how long without an answer a further peer is asked: a dial to one that is
	// gone takes seconds to fail.
	walkSlow = time.Second
	// walkRequestsMax ends a walk among peers that keep naming nearer ones.
	walkRequestsMax = 3 * replicas
)

// step is how far a walk has come with a peer.
type step int

const (
	stepNamed step = iota
	stepAsked
	stepAnswered
)

// candidate is a peer that a walk has heard of.
type candidate struct {
	peer.AddrInfo
	key  keyspace.Key
	step step
}

// walk is the state of one.
type walk struct {
	key      keyspace.Key
	near     []*candidate     // the nearest first, without those that failed
	seen     map[peer.ID]bool // with them
	requests int
}

// reply is the outcome of one request.
type reply struct {
	from  *candidate
	named []peer.AddrInfo
	err   error
}

// walkTo returns the peers nearest to key, as far as they are known when the walk or its time ends.
func (d *DHT) walkTo(ctx context.Context, c *core, key peer.ID) ([]peer.AddrInfo, error) {
	w := walk{key: keyspace.Of([]byte(key)), seen: map[peer.ID]bool{d.host.ID(): true}}
	for _, p := range c.RoutingTable().NearestPeers(w.key[:], replicas) {
		w.add(peer.AddrInfo{ID: p})
	}
	limited, cancel := context.WithTimeout(ctx, d.lookupTime(ctx))
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer cancel()
	replies := make(chan reply, walkRequestsMax)
	for width, running := walkWidth, 0; !w.done() && limited.Err() == nil; {
		for _, to := range w.next(width) {
			running++
			tasks.Go(func() {
				named, err := d.askNearest(limited, c, to.AddrInfo, key)
				replies <- reply{to, named, err}
			})
		}
		if running == 0 {
			break
		}
		select {
		case r := <-replies:
			running--
			w.take(r)
		case <-time.After(walkSlow):
			if !d.pacer.paces(ctx) { // a paced dial is slow on purpose
				width = min(width+walkWidth, replicas)
			}
		}
	}
	if len(w.near) == 0 {
		return nil, ErrNoPeers
	}
	return w.nearest(), ctx.Err()
}

// add notes a peer that is new to the walk.
func (w *walk) add(p peer.AddrInfo) {
	if w.seen[p.ID] {
		return
	}
	w.seen[p.ID] = true
	key := keyspace.Of([]byte(p.ID))
	i, _ := slices.BinarySearchFunc(w.near, key, func(o *candidate, k keyspace.Key) int {
		return keyspace.CompareDistance(w.key, o.key, k)
	})
	w.near = slices.Insert(w.near, i, &candidate{AddrInfo: p, key: key})
}

// next returns those of the nearest width peers that are to be asked now.
func (w *walk) next(width int) (ask []*candidate) {
	for _, p := range w.near[:min(len(w.near), width)] {
		if p.step == stepNamed && w.requests < walkRequestsMax {
			p.step = stepAsked
			w.requests++
			ask = append(ask, p)
		}
	}
	return ask
}

func (w *walk) take(r reply) {
	if r.err != nil {
		w.near = slices.DeleteFunc(w.near, func(p *candidate) bool { return p == r.from })
		return
	}
	r.from.step = stepAnswered
	for _, p := range r.named {
		w.add(p)
	}
}

// done reports whether the nearest peers have answered.
func (w *walk) done() bool {
	return !slices.ContainsFunc(w.near[:min(len(w.near), walkWidth)], func(p *candidate) bool { return p.step != stepAnswered })
}

func (w *walk) nearest() []peer.AddrInfo {
	near := make([]peer.AddrInfo, min(len(w.near), replicas))
	for i := range near {
		near[i] = w.near[i].AddrInfo
	}
	return near
}

// askNearest asks a peer for those nearest to key. One that answers enters the table if there is
// room, and one that does not leaves it.
func (d *DHT) askNearest(ctx context.Context, c *core, p peer.AddrInfo, key peer.ID) ([]peer.AddrInfo, error) {
	if !connected(c, p.ID) {
		d.host.Peerstore().AddAddrs(p.ID, p.Addrs, peerstore.TempAddrTTL)
	}
	table := c.RoutingTable()
	answer, err := c.MessageSender().SendRequest(ctx, p.ID, pb.NewMessage(pb.Message_FIND_NODE, []byte(key), 0))
	if err != nil {
		if ctx.Err() == nil {
			table.RemovePeer(p.ID)
		}
		return nil, err
	}
	if !table.UpdateLastSuccessfulOutboundQueryAt(p.ID, time.Now()) && len(answer.CloserPeers) > 0 && d.mayEnter(c, p.ID) {
		const asked, replaceable = true, false
		_, _ = table.TryAddPeer(p.ID, asked, replaceable) // its bucket may be full
	}
	var named []peer.AddrInfo
	for _, o := range pb.PBPeersToPeerInfos(answer.CloserPeers) {
		if d.network.public() {
			o.Addrs = ma.FilterAddrs(o.Addrs, manet.IsPublicAddr)
		}
		if o.ID.Validate() == nil && d.mayAsk(c, *o) {
			named = append(named, *o)
		}
	}
	return named, nil
}

// fill brings peers into a bucket until it is full, and dials no more than that takes.
func (d *DHT) fill(ctx context.Context, c *core, bucket uint, peers []peer.AddrInfo) {
	peers = slices.DeleteFunc(slices.Clone(peers), func(p peer.AddrInfo) bool {
		return d.bucketOf(p.ID) != int(bucket) || c.RoutingTable().Find(p.ID) != ""
	})
	for room := d.room(c, bucket); room > 0 && len(peers) > 0 && ctx.Err() == nil; {
		some := peers[:min(len(peers), room)]
		peers = peers[len(some):]
		room -= d.meet(ctx, c, some)
	}
}

// meet connects to peers, so that each side can take the other into its table, and returns how many
// are there. kad-dht asks a peer that was just identified by itself, and admits it if it answers.
func (d *DHT) meet(ctx context.Context, c *core, peers []peer.AddrInfo) (met int) {
	ctx, cancel := context.WithTimeout(ctx, d.lookupTime(ctx))
	defer cancel()
	table, results := c.RoutingTable(), make(chan error)
	for _, p := range peers {
		go func() {
			var err error
			switch {
			case !connected(c, p.ID):
				if err = d.pacer.Connect(ctx, p); err != nil && ctx.Err() == nil {
					table.RemovePeer(p.ID)
				}
			case table.UsefulNewPeer(p.ID): // there was no room when it connected
				_, err = d.askNearest(ctx, c, p, p.ID)
			}
			results <- err
		}()
	}
	for range peers {
		if <-results == nil {
			met++
		}
	}
	return met
}
