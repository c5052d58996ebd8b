package ending

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// peersMax is how many peers are asked about a block, and how many may fail before a client gives up.
	peersMax = 3
	// silencesMax is how many requests in a row a peer may leave unfinished, without a new ending, before it has failed.
	silencesMax = 3
)

var errUnproven = errors.New("it has not proven the ticket on this connection")

// Sources says whom one fetch may ask.
type Sources interface {
	// Find returns connected peers that probably have a block and its siblings, the best first.
	Find(ctx context.Context, c cid.Cid) []peer.ID
	// MayLearn reports whether a peer may be told a CID.
	MayLearn(ctx context.Context, p peer.ID, c cid.Cid) bool
	// Regain waits until a source of a block answers again. It returns false if the fetch does not wait that long.
	Regain(ctx context.Context, c cid.Cid) bool
}

// Client asks for the endings of one fetch. It is safe for concurrent use.
type Client struct {
	host    host.Host
	sources Sources
	log     *slog.Logger

	asking   chan struct{} // holds a token during the requests of a batch; guards the following fields
	failed   []peer.ID
	silences map[peer.ID]int // see silencesMax

	mu   sync.Mutex // guards the following field
	next *batch
}

// A batch joins the calls that wait for an earlier batch. A sharded folder has thousands of small nodes, which would otherwise
// take a round trip each.
type batch struct {
	cids  []cid.Cid
	found map[cid.Cid]unixfs.Link // nil before it is asked
}

// NewClient returns a client that calls its sources from one goroutine at a time.
func NewClient(h host.Host, sources Sources, log *slog.Logger) *Client {
	return &Client{host: h, sources: sources, log: log, asking: make(chan struct{}, 1), silences: make(map[peer.ID]int), next: new(batch)}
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

	c.asking <- struct{}{}
	defer func() { <-c.asking }()
	if b.found == nil {
		c.mu.Lock()
		c.next = new(batch)
		c.mu.Unlock()
		b.found = c.ask(ctx, b.cids)
	}
	return b.found
}

// ask asks the sources until one has answered. It waits through outages, since the caller would fetch all the files.
func (c *Client) ask(ctx context.Context, cids []cid.Cid) map[cid.Cid]unixfs.Link {
	found := make(map[cid.Cid]unixfs.Link)
	for c.askEach(ctx, cids, found) == interrupted && c.sources.Regain(ctx, cids[0]) {
	}
	return found
}

// outcome is the result of asking each source once.
type outcome int

const (
	settled     outcome = iota // a peer has answered, or none is left to ask
	interrupted                // some peer may answer the next time
)

// askEach asks one source after the other about the blocks that are left, and adds their files to found.
func (c *Client) askEach(ctx context.Context, cids []cid.Cid, found map[cid.Cid]unixfs.Link) outcome {
	peers := c.sources.Find(ctx, cids[0])
	answered, mayRepeat := false, false
	for _, p := range peers[:min(len(peers), peersMax)] {
		if len(c.failed) == peersMax || slices.Contains(c.failed, p) {
			continue
		}
		before := len(found)
		err := c.askPeer(ctx, p, cids, found)
		if err == nil || len(found) > before {
			delete(c.silences, p)
		}
		if err == nil {
			answered = true
			continue
		}

		c.log.Debug("a peer does not describe its files", "peer", p, "err", err)
		c.silences[p]++
		if redial.Unsupported(err) || errors.Is(err, errForged) || c.silences[p] == silencesMax {
			c.failed = append(c.failed, p)
		} else {
			mayRepeat = true
		}
	}

	if mayRepeat && !answered {
		return interrupted
	}
	return settled
}

// askPeer asks a peer about the blocks that are not in found yet, as far as it may learn of them.
func (c *Client) askPeer(ctx context.Context, p peer.ID, cids []cid.Cid, found map[cid.Cid]unixfs.Link) error {
	left := slices.DeleteFunc(slices.Clone(cids), func(id cid.Cid) bool { return found[id].Cid.Defined() })
	if len(left) == 0 {
		return nil
	}
	left = slices.DeleteFunc(left, func(id cid.Cid) bool { return !c.sources.MayLearn(ctx, p, id) })
	if len(left) == 0 {
		return errUnproven
	}

	for some := range slices.Chunk(left, cidsMax) {
		if err := request(ctx, c.host, p, some, found); err != nil {
			return err
		}
	}
	return nil
}
