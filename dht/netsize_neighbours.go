package dht

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

const (
	// witnessCount is how many peers are asked for their neighbours. One honest answer is enough.
	witnessCount = 3
	// witnessDistance is how far from a key they must be, as a share of the key space, so that a
	// crowd at the key is not what they report.
	witnessDistance = 1.0 / 8
	// witnessTime is for their answers, a round trip on an open connection.
	witnessTime = time.Second
)

// sizeByNeighbours estimates the size of the network without a dial, by how near some connected peers
// say their neighbours are. A census would cost a new node some sixty connections. Only too high an
// estimate hides a crowd, so the lowest counts. It returns 0 unless all witnesses answer.
func (d *DHT) sizeByNeighbours(ctx context.Context, c *core, awayFrom keyspace.Key) int {
	witnesses := d.witnesses(c, awayFrom)
	if len(witnesses) < witnessCount {
		return 0
	}
	ctx, cancel := context.WithTimeout(ctx, witnessTime)
	defer cancel()
	sizes := make([]int, witnessCount)
	var tasks sync.WaitGroup
	for i := range sizes {
		tasks.Go(func() { sizes[i] = sizeAround(ctx, c, witnesses[i]) })
	}
	tasks.Wait()
	return slices.Min(sizes)
}

// witnesses lists the connected peers far from a key: bootstrap peers first, then those longest in
// the table. An attacker can choose its place in the key space, but not in this order.
func (d *DHT) witnesses(c *core, key keyspace.Key) (far []peer.ID) {
	for _, p := range slices.Concat(peer.AddrInfosToIDs(d.bootstrap), byAge(c)) {
		if connected(c, p) && keyspace.Distance(key, keyspace.Of([]byte(p))) >= witnessDistance && !slices.Contains(far, p) {
			far = append(far, p)
		}
	}
	return far
}

// sizeAround is the size of the network by the neighbours that p names, or 0 if it does not answer.
func sizeAround(ctx context.Context, c *core, p peer.ID) int {
	answer, err := c.MessageSender().SendRequest(ctx, p, findNode(p))
	if err != nil {
		return 0
	}
	near := make([]peer.ID, len(answer.CloserPeers))
	for i, o := range answer.CloserPeers {
		near[i] = peer.ID(o.Id)
	}
	return sizeBy(keyspace.Of([]byte(p)), near)
}
