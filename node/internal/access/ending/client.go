package ending

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/unixfs"
)

// peersMax is how many peers are asked about a block, and how many may fail before a client gives up.
const peersMax = 3

// Sources says whom one fetch may ask.
type Sources interface {
	// Find returns connected peers that probably have a block and its siblings, the best first.
	Find(ctx context.Context, c cid.Cid) []peer.ID
	// MayLearn reports whether a peer may be told a CID.
	MayLearn(ctx context.Context, p peer.ID, c cid.Cid) bool
}

// Client asks for the endings of one fetch. It is safe for concurrent use.
type Client struct {
	host    host.Host
	sources Sources
	log     *slog.Logger

	turn   chan struct{} // holds a token during the requests of a batch; guards the following field
	failed []peer.ID

	mu   sync.Mutex // guards the following field
	next *batch
}

// A batch joins the calls that wait for their turn. A sharded folder has thousands of small nodes, which would otherwise
// take a round trip each.
type batch struct {
	cids  []cid.Cid
	found map[cid.Cid]unixfs.Link // nil before its turn
}

// NewClient returns a client that calls its sources from one goroutine at a time.
func NewClient(h host.Host, sources Sources, log *slog.Logger) *Client {
	return &Client{host: h, sources: sources, log: log, turn: make(chan struct{}, 1), next: new(batch)}
}

// Describe returns the files of one block among cids, as far as peers prove them. The caller fetches the other blocks,
// which also reports any trouble with their sources. The result is shared, and must not be changed.
func (c *Client) Describe(ctx context.Context, cids []cid.Cid) map[cid.Cid]unixfs.Link {
	if len(cids) == 0 {
		return nil
	}
	c.mu.Lock()
	b := c.next
	b.cids = append(b.cids, cids...)
	c.mu.Unlock()

	c.turn <- struct{}{}
	defer func() { <-c.turn }()
	if b.found == nil {
		c.mu.Lock()
		c.next = new(batch)
		c.mu.Unlock()
		b.found = c.ask(ctx, b.cids)
	}
	return b.found
}

// ask asks one source after the other about the blocks that are left.
func (c *Client) ask(ctx context.Context, cids []cid.Cid) map[cid.Cid]unixfs.Link {
	found := make(map[cid.Cid]unixfs.Link)
	peers := c.sources.Find(ctx, cids[0])
	for _, p := range peers[:min(len(peers), peersMax)] {
		if len(c.failed) == peersMax || slices.Contains(c.failed, p) {
			continue
		}
		left := slices.DeleteFunc(slices.Clone(cids), func(id cid.Cid) bool {
			return found[id].Cid.Defined() || !c.sources.MayLearn(ctx, p, id)
		})
		for some := range slices.Chunk(left, cidsMax) {
			if err := request(ctx, c.host, p, some, found); err != nil {
				c.log.Debug("a peer does not describe its files, so their blocks are fetched", "peer", p, "err", err)
				c.failed = append(c.failed, p)
				break
			}
		}
	}
	return found
}
