package fabric

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	ma "github.com/multiformats/go-multiaddr"
)

// Errors with which a connection ends.
var (
	errClosed      = errors.New("connection closed")
	errRemote      = errors.New("connection closed by the other end")
	errRemoteReset = errors.New("connection reset by the other end")
	errTimeout     = errors.New("connection timed out")
	errCrashed     = errors.New("host crashed")
)

// acceptMax is how many streams of a connection may wait to be accepted.
const acceptMax = 256

// conn is one end of a connection. Its fields are guarded by the fabric's mutex.
type conn struct {
	number    uint64 // the same at both ends
	nic       *NIC
	remote    *conn
	transport *Transport
	key       crypto.PubKey // of the other end
	peer      peer.ID       // the other end
	addr      ma.Multiaddr
	farAddr   ma.Multiaddr
	scope     network.ConnManagementScope // the connection's account in the host's resource manager

	// The sending side.
	sender      sender
	queue       []frame // frames that wait for the uplink
	begun       int     // bytes of the first that have left
	unsent      int     // stream bytes in queue
	writers     []*half // streams that wait for room in queue, first come first served
	waiting     bool    // whether the connection is in its NIC's queue for the uplink
	turn        int64   // its place in that queue: the bytes that count as sent
	flight      int     // stream bytes that are sent and not delivered
	lastArrival time.Time
	seq         uint64
	held        []segment // stopped by a cut
	unacked     int       // bytes that have arrived, whose acknowledgement a cut has stopped
	silentSince time.Time

	// The receiving side.
	expected uint64    // sequence number of the next segment
	early    []segment // those that arrived ahead of it, sorted
	received int64     // bytes of streams
	accepted []*stream
	ready    *sync.Cond // signals a stream to accept, or the connection's end

	streams map[uint64]*stream
	next    uint64    // ID of the next stream; odd ones are the dialer's
	opening int       // streams that the other end has yet to accept
	vacancy sync.Cond // signals that opening has fallen
	ended   error
	closed  atomic.Bool // whether ended is set; lock-free, as a DHT server checks it twenty times per answer
}

// frame is a message between the two ends of a stream. As in yamux, the reader gets it only once it is whole.
type frame struct {
	kind   frameKind
	stream uint64
	data   []byte
	code   uint32 // of an error, or the bytes of a credit
	from   *half  // the writer that waits for it to leave
}

type frameKind uint8

const (
	frameOpen frameKind = iota
	frameData
	frameFin    // no more data
	frameStop   // no more data is wanted
	frameReset  // of the stream
	frameBye    // of the connection
	frameCredit // room for more data
)

// push queues a frame for the uplink.
func (c *conn) push(fr frame) {
	if c.ended != nil || c.nic.dead {
		return
	}
	c.queue = append(c.queue, fr)
	c.nic.offer(c, time.Now())
}

// deliver passes a segment to the other end. One that arrives early waits for its predecessors.
func (c *conn) deliver(seg segment, now time.Time) {
	r := c.remote
	if seg.seq != r.expected {
		i, _ := slices.BinarySearchFunc(r.early, seg.seq, func(e segment, seq uint64) int { return cmp.Compare(e.seq, seq) })
		r.early = slices.Insert(r.early, i, seg)
		return
	}

	c.unpack(seg)
	for len(r.early) > 0 && r.early[0].seq == r.expected {
		seg = r.early[0]
		r.early[0] = segment{}
		r.early = r.early[1:]
		c.unpack(seg)
	}
	c.nic.offer(c, now)
}

// unpack has the other end handle the segment that it expects.
func (c *conn) unpack(seg segment) {
	r := c.remote
	for _, fr := range seg.frames {
		r.handle(fr)
	}
	r.expected++
	r.received += int64(seg.size)
	c.flight -= seg.size
}

// handle applies a received frame to the connection or to one of its streams.
func (c *conn) handle(fr frame) {
	if c.ended != nil {
		return
	}

	// These two kinds do not refer to an existing stream.
	switch fr.kind {
	case frameBye:
		c.end(&network.ConnError{Remote: true, ErrorCode: network.ConnErrorCode(fr.code), TransportError: errRemote})
		return
	case frameOpen:
		s := c.newStream(fr.stream)
		if len(c.accepted) >= acceptMax {
			s.abort(network.StreamResourceLimitExceeded)
			return
		}
		c.accepted = append(c.accepted, s)
		c.ready.Signal()
		return
	}

	s := c.streams[fr.stream]
	if s == nil {
		return // closed on this side
	}
	switch fr.kind {
	case frameData:
		s.in.arrived(fr.data)
	case frameFin:
		s.in.finish()
	case frameCredit:
		s.out.grant(int(fr.code))
	case frameStop:
		s.out.stop(network.ErrReset)
	case frameReset:
		s.drop(&network.StreamError{Remote: true, ErrorCode: network.StreamErrorCode(fr.code)})
	}
}

// end closes this end without notifying the other.
func (c *conn) end(cause error) {
	if c.ended != nil {
		return
	}
	if c.strict() && !errors.Is(cause, network.ErrReset) {
		cause = fmt.Errorf("%w: %w", network.ErrReset, cause)
	}
	c.ended = cause
	c.closed.Store(true)
	c.scope.Done()
	c.queue, c.held, c.early = nil, nil, nil
	delete(c.nic.conns, c)
	for _, s := range c.streams {
		s.drop(cause)
	}
	c.accepted = nil
	c.ready.Broadcast()
	c.vacancy.Broadcast()
}

func (c *conn) strict() bool { return c.nic.f.o.Strict }

// lock locks the fabric and returns its mutex, for a deferred Unlock.
func (c *conn) lock() *sync.Mutex {
	c.nic.f.mu.Lock()
	return &c.nic.f.mu
}

func (c *conn) Close() error { return c.CloseWithError(network.ConnNoError) }

func (c *conn) CloseWithError(code network.ConnErrorCode) error {
	defer c.lock().Unlock()
	if c.ended != nil {
		return nil
	}

	if c.strict() {
		c.dropBacklog()
	} else {
		for _, s := range c.streams {
			s.drop(errClosed)
		}
	}

	// The frames that remain in the queue are still sent.
	c.push(frame{kind: frameBye, code: uint32(code)})
	queue := c.queue
	c.end(&network.ConnError{ErrorCode: code, TransportError: errClosed})
	c.queue = queue
	return nil
}

// dropBacklog discards what waits for the uplink, because libp2p closes a socket without lingering. A first window's
// worth stays, which a kernel would have handed to the line already.
func (c *conn) dropBacklog() {
	kept := -c.begun
	for i, fr := range c.queue {
		if kept+len(fr.data) <= windowStart*packetSize {
			kept += len(fr.data)
			continue
		}
		c.queue, c.unsent = c.queue[:i], max(kept, 0)
		if i == 0 {
			c.begun = 0
		}
		return
	}
}

func (c *conn) IsClosed() bool { return c.closed.Load() }

func (c *conn) OpenStream(ctx context.Context) (network.MuxedStream, error) {
	defer c.lock().Unlock()
	if err := c.awaitVacancy(ctx); err != nil {
		return nil, err
	}

	s := c.newStream(c.next)
	s.opening = true
	c.opening++
	if tap := c.remote.nic.tap; tap != nil {
		s.copy = tap()
	}
	c.next += 2
	c.push(frame{kind: frameOpen, stream: s.id})
	return s, nil
}

// awaitVacancy waits until another stream may be opened. yamux holds back those that the other end would have to refuse.
func (c *conn) awaitVacancy(ctx context.Context) error {
	if !c.strict() {
		return c.ended
	}
	for c.opening >= acceptMax && c.ended == nil && ctx.Err() == nil {
		stop := context.AfterFunc(ctx, func() {
			defer c.lock().Unlock()
			c.vacancy.Broadcast()
		})
		c.vacancy.Wait()
		stop()
	}
	return cmp.Or(c.ended, ctx.Err())
}

func (c *conn) AcceptStream() (network.MuxedStream, error) {
	defer c.lock().Unlock()
	for len(c.accepted) == 0 {
		if c.ended != nil {
			return nil, c.ended
		}
		c.ready.Wait()
	}
	s := c.accepted[0]
	c.accepted = slices.Delete(c.accepted, 0, 1)
	if far := c.remote.streams[s.id]; far != nil {
		far.settle()
	}
	return s, nil
}

func (c *conn) LocalPeer() peer.ID                 { return c.transport.id }
func (c *conn) RemotePeer() peer.ID                { return c.peer }
func (c *conn) RemotePublicKey() crypto.PubKey     { return c.key }
func (c *conn) ConnState() network.ConnectionState { return network.ConnectionState{Transport: "tcp"} }
func (c *conn) LocalMultiaddr() ma.Multiaddr       { return c.addr }
func (c *conn) RemoteMultiaddr() ma.Multiaddr      { return c.farAddr }
func (c *conn) Scope() network.ConnScope           { return c.scope }
func (c *conn) Transport() transport.Transport     { return c.transport }

// inOrder lists a peer's connections, oldest first.
func (n *NIC) inOrder() []*conn {
	list := make([]*conn, 0, len(n.conns))
	for c := range n.conns {
		list = append(list, c)
	}
	slices.SortFunc(list, func(a, b *conn) int { return int(int64(n.conns[a]) - int64(n.conns[b])) })
	return list
}

// inOrder lists the peers by their address.
func (f *Fabric) inOrder() []*NIC {
	list := make([]*NIC, 0, len(f.nics))
	for _, n := range f.nics {
		list = append(list, n)
	}
	slices.SortFunc(list, func(a, b *NIC) int { return a.addr.Compare(b.addr) })
	return list
}
