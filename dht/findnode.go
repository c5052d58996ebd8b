package dht

import (
	"context"
	"errors"
	"slices"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// serverHostsMax is how many hosts of a public server a home dials. Some servers list dozens of former addresses. Each
// dial takes an entry in the router's table, and the public network has enough other servers.
const serverHostsMax = 3

// findNode returns a request for the peers nearest to a key.
func findNode[K ~string | ~[]byte](key K) *pb.Message {
	return pb.NewMessage(pb.Message_FIND_NODE, []byte(key), 0)
}

// askNearest sends FIND_NODE to a peer, and returns the peers that it names.
func (d *DHT) askNearest(ctx context.Context, c *core, p peer.AddrInfo, key peer.ID) ([]peer.AddrInfo, error) {
	answer, err := d.ask(ctx, c, p, findNode(key))
	return d.namedIn(c, answer), err
}

// ask sends a peer a request, after any provider records. A peer that answers enters the routing table if its bucket
// has a free slot, and one that fails is removed, unless it may only have refused a record.
func (d *DHT) ask(ctx context.Context, c *core, p peer.AddrInfo, request *pb.Message, records ...*pb.Message) (answer *pb.Message, err error) {
	if !connected(c, p.ID) {
		err = d.pacer.Connect(ctx, p)
	}
	if err == nil {
		answer, err = c.MessageSender().(*messageSender).send(ctx, p.ID, request, records)
	}
	table := c.RoutingTable()
	if err != nil {
		isExcused := len(records) > 0 && mayHaveRefused(c, p.ID, err)
		if ctx.Err() == nil && !isExcused {
			table.RemovePeer(p.ID)
		}
		return nil, err
	}
	if !table.UpdateLastSuccessfulOutboundQueryAt(p.ID, time.Now()) && len(answer.CloserPeers) > 0 && d.mayEnter(c, p.ID) {
		const asked, replaceable = true, false
		_, _ = table.TryAddPeer(p.ID, asked, replaceable) // its bucket may be full
	}
	return answer, nil
}

// mayHaveRefused reports whether a failed request may mean that a live server has refused the record before it.
func mayHaveRefused(c *core, p peer.ID, err error) bool {
	return connected(c, p) && !errors.Is(err, context.DeadlineExceeded)
}

// namedIn returns the closer peers of an answer that a lookup may ask.
func (d *DHT) namedIn(c *core, answer *pb.Message) (named []peer.AddrInfo) {
	sparesRouter := d.network.public() && d.o.BehindRouter()
	for _, o := range pb.PBPeersToPeerInfos(answer.GetCloserPeers()) {
		o.Addrs = d.usable(o.Addrs)
		if sparesRouter {
			o.Addrs = atFewHosts(o.Addrs)
		}
		if o.ID.Validate() == nil && d.mayAsk(c, *o) {
			named = append(named, *o)
		}
	}
	return named
}

// usable returns those of a peer's addresses in an answer that the node takes.
func (d *DHT) usable(addrs []ma.Multiaddr) []ma.Multiaddr {
	if d.network.public() {
		addrs = ma.FilterAddrs(addrs, manet.IsPublicAddr)
	}
	if len(addrs) <= candidateAddrsMax {
		return addrs
	}
	return maddr.BrowsersLast(addrs)[:candidateAddrsMax]
}

// atFewHosts keeps the addresses at a server's first serverHostsMax hosts of each kind, such as IPv4. They are sorted,
// so that further answers add no others.
func atFewHosts(addrs []ma.Multiaddr) (kept []ma.Multiaddr) {
	slices.SortFunc(addrs, ma.Multiaddr.Compare)
	hosts := make(map[int]int) // by kind
	for i, a := range addrs {
		kind := a[0].Code()
		if i == 0 || !a[0].Equal(&addrs[i-1][0]) {
			hosts[kind]++
		}
		if hosts[kind] <= serverHostsMax {
			kept = append(kept, a)
		}
	}
	return kept
}

// fill adds peers to a bucket until it is full, and dials no more of them than necessary.
func (d *DHT) fill(ctx context.Context, c *core, bucket uint, peers []peer.AddrInfo) {
	peers = slices.DeleteFunc(slices.Clone(peers), func(p peer.AddrInfo) bool {
		return d.bucketOf(p.ID) != int(bucket) || c.RoutingTable().Find(p.ID) != ""
	})
	for free := freeSlots(c, bucket); free > 0 && len(peers) > 0 && ctx.Err() == nil; {
		some := peers[:min(len(peers), free)]
		peers = peers[len(some):]
		free -= d.meet(ctx, c, some)
	}
}

// meet connects to peers, so that each side can add the other to its routing table, and returns how many it
// reached. kad-dht itself queries a newly identified peer, and admits it if it answers.
func (d *DHT) meet(ctx context.Context, c *core, peers []peer.AddrInfo) (met int) {
	ctx, cancel := d.pacer.within(ctx, searchTime)
	defer cancel()

	table, results := c.RoutingTable(), make(chan error)
	for _, p := range peers {
		go func() {
			var err error
			switch _, known := d.book.Get(p.ID); {
			case !known && !d.network.ipfs(): // a message puts each into the other's address book
				_, err = d.ask(ctx, c, p, findNode(p.ID))
			case !connected(c, p.ID):
				err = d.pacer.Connect(ctx, p)
				if err != nil && ctx.Err() == nil {
					table.RemovePeer(p.ID)
				}
			case table.UsefulNewPeer(p.ID): // its bucket was full when it connected
				_, err = d.ask(ctx, c, p, findNode(p.ID))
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
