package control

import (
	"context"
	"iter"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
)

// Progress is the state of a running call. A zero field means unknown or none yet.
type Progress struct {
	Bytes  int64  `json:"bytes"`
	Total  int64  `json:"total,omitempty"` // bytes
	Blocks int64  `json:"blocks,omitempty"`
	Peers  int    `json:"peers"`
	Phase  string `json:"phase,omitempty"` // the current step, such as "searching" or "waiting"
	// Received counts the bytes that have come from the network. Arriving is the part of them in unfinished blocks.
	Received int64 `json:"received,omitempty"`
	Arriving int64 `json:"arriving,omitempty"`
	// Pieces and PiecesHere count all leaf blocks of the DAG and the stored ones, once known.
	Pieces     int `json:"pieces,omitempty"`
	PiecesHere int `json:"pieces_here,omitempty"`
	// PiecesAsked counts the pieces requested from peers and not yet received.
	PiecesAsked int      `json:"pieces_asked,omitempty"`
	Sources     []Source `json:"sources,omitempty"` // most bytes first
}

// Source is a peer that a download receives or requests blocks from.
type Source struct {
	Peer        string  `json:"peer"`
	Bytes       int64   `json:"bytes"` // received from it
	PiecesAsked int     `json:"pieces_asked,omitempty"`
	Rate        float64 `json:"rate,omitempty"` // bytes/s at which it sends
}

// Transfer is a running download.
type Transfer struct {
	Cid string `json:"cid"`
	Progress
}

// Transfers lists the running downloads.
type Transfers struct {
	Transfers []Transfer `json:"transfers"`
}

// Download is an unfinished get or pin. Its blocks are kept until it expires.
type Download struct {
	Cid     string    `json:"cid"`
	Ref     string    `json:"ref,omitempty"` // as requested
	Bytes   int64     `json:"bytes"`         // stored so far
	Expires time.Time `json:"expires,omitzero"`
}

const (
	// progressInterval is the time between progress events.
	progressInterval = 200 * time.Millisecond
	// sourcesMax bounds the peers that a progress event lists.
	sourcesMax = 32
)

// Transfers returns the running downloads.
func (c *Client) Transfers(ctx context.Context) (Transfers, error) {
	return get[Transfers](ctx, c, "transfers", nil)
}

// Watch calls progress for the fetch with the given id, until the fetch or ctx ends.
func (c *Client) Watch(ctx context.Context, id string, progress func(Progress)) error {
	return c.call(ctx, http.MethodGet, "progress", url.Values{"id": {id}}, on(kindProgress, progress), nil)
}

// Downloads yields the unfinished downloads, the oldest first.
func (c *Client) Downloads(ctx context.Context) iter.Seq2[Download, error] {
	return items[Download](ctx, c, "downloads/ls", nil)
}

// RemoveDownload abandons an unfinished download.
func (c *Client) RemoveDownload(ctx context.Context, ref string) (Pin, error) {
	return post[Pin](ctx, c, "downloads/rm", url.Values{"ref": {ref}})
}

func (s *server) downloads(ctx context.Context, r *request) (any, error) {
	return nil, sendEach(r.out, s.node.Downloads(ctx), func(d node.Download) Download {
		return Download{Cid: d.Cid.String(), Ref: d.Ref, Bytes: d.Bytes, Expires: d.Expires}
	})
}

func (s *server) removeDownload(ctx context.Context, _ *request, root cid.Cid) (any, error) {
	return Pin{Cid: root.String()}, s.node.RemoveDownload(ctx, root)
}

// fetches holds the running fetches that a client may watch. The client chooses the id, so that it can watch from the
// start. An entry lives as long as its fetch or one of its watchers.
type fetches struct {
	mu   sync.Mutex // guards the following field, and all of every fetch
	byID map[string]*fetch
}

type fetch struct {
	users int
	read  func() exchange.Progress // nil before the fetch has begun
	done  chan struct{}            // closed when it is over
}

// use returns the fetch with that id, and a function that releases it.
func (f *fetches) use(id string) (*fetch, func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	x, ok := f.byID[id]
	if !ok {
		if f.byID == nil {
			f.byID = make(map[string]*fetch)
		}
		x = &fetch{done: make(chan struct{})}
		f.byID[id] = x
	}
	x.users++
	return x, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		x.users--
		if x.users == 0 {
			delete(f.byID, id)
		}
	}
}

// begin lets the fetch of that id be watched until end is called. An id that is
// empty or in use is not watched.
func (f *fetches) begin(id string, read func() exchange.Progress) (end func()) {
	if id == "" {
		return func() {}
	}
	x, give := f.use(id)
	f.mu.Lock()
	defer f.mu.Unlock()
	if x.read != nil {
		return give
	}
	x.read = read
	return func() {
		close(x.done)
		give()
	}
}

// watched returns the node for the one fetch of a request, which can be watched by the request's id until end is called.
func (s *server) watched(r *request) (_ *node.Node, end func()) {
	stop := func() {}
	view := adapter.Of(s.node).Watched(func(read func() exchange.Progress) { stop = s.fetches.begin(r.text("id"), read) })
	return view, func() { stop() }
}

func (f *fetches) progress(x *fetch) Progress {
	f.mu.Lock()
	read := x.read
	f.mu.Unlock()
	if read == nil {
		return Progress{Phase: "resolving"}
	}
	return progressOf(read())
}

// progress streams the progress of the fetch with that id until it ends.
func (s *server) progress(ctx context.Context, r *request) (any, error) {
	x, give := s.fetches.use(r.text("id"))
	defer give()
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	for {
		if err := r.out.progress(s.fetches.progress(x)); err != nil {
			return nil, err
		}
		select {
		case <-tick.C:
		case <-x.done:
			return nil, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func progressOf(p exchange.Progress) Progress {
	told := Progress{Bytes: p.Bytes, Blocks: p.Blocks, Peers: p.Peers, Phase: p.Phase, Received: p.Bytes + p.Arriving, Arriving: p.Arriving,
		Pieces: p.Leaves, PiecesHere: p.LeavesHere, PiecesAsked: p.Asked}
	for _, f := range p.Sources[:min(len(p.Sources), sourcesMax)] {
		told.Sources = append(told.Sources, Source{Peer: f.Peer.String(), Bytes: f.Bytes, PiecesAsked: f.Asked, Rate: f.Rate})
	}
	return told
}

// transfers lists the running downloads of all clients.
func (s *server) transfers(context.Context, *request) (any, error) {
	list := Transfers{Transfers: []Transfer{}}
	for _, t := range s.node.Transfers() {
		list.Transfers = append(list.Transfers, Transfer{t.Root.String(), progressOf(t.Progress)})
	}
	return list, nil
}
