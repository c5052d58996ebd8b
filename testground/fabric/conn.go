package fabric

import (
	"cmp"
	"context"
	"errors"
	"io"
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
	unsent      int     // stream bytes in queue
	writers     []*half // streams that wait for room in queue, first come first served
	waiting     bool    // whether the connection is in its NIC's queue for the uplink
	flight      int     // stream bytes that are sent and not delivered
	lastArrival time.Time
	seq         uint64
	held        []frame // stopped by a cut
	unacked     int     // bytes that have arrived, whose acknowledgement a cut has stopped
	silentSince time.Time

	// The receiving side.
	expected uint64  // sequence number of the next frame
	early    []frame // frames that arrived ahead of it, sorted
	accepted []*stream
	ready    *sync.Cond // signals a stream to accept, or the connection's end

	streams map[uint64]*stream
	next    uint64 // ID of the next stream; odd ones are the dialer's
	ended   error
	closed  atomic.Bool // whether ended is set; lock-free, as a DHT server checks it twenty times per answer
}

// frame is the unit of transmission on a connection.
type frame struct {
	seq    uint64
	kind   frameKind
	stream uint64
	data   []byte
	code   uint32
	from   *half // the writer that waits for it to leave
	try    attempt
}

type frameKind uint8

const (
	frameOpen frameKind = iota
	frameData
	frameFin   // no more data
	frameStop  // no more data is wanted
	frameReset // of the stream
	frameBye   // of the connection
)

// push queues a frame for the uplink.
func (c *conn) push(fr frame) {
	if c.ended != nil || c.nic.dead {
		return
	}
	c.queue = append(c.queue, fr)
	c.nic.offer(c, time.Now())
}

// deliver passes a frame to the other end. A frame that arrives early waits for its predecessors.
func (c *conn) deliver(fr frame, now time.Time) {
	r := c.remote
	if fr.seq != r.expected {
		i, _ := slices.BinarySearchFunc(r.early, fr.seq, func(e frame, seq uint64) int { return int(int64(e.seq) - int64(seq)) })
		r.early = slices.Insert(r.early, i, fr)
		return
	}
	r.handle(fr)
	c.flight -= len(fr.data)
	for r.expected = fr.seq + 1; len(r.early) > 0 && r.early[0].seq == r.expected; r.expected++ {
		fr = r.early[0]
		r.early = r.early[1:]
		r.handle(fr)
		c.flight -= len(fr.data)
	}
	c.nic.offer(c, now)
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
}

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
	// Queued frames are still sent, as from a closed socket.
	for _, s := range c.streams {
		s.drop(errClosed)
	}
	c.push(frame{kind: frameBye, code: uint32(code)})
	queue := c.queue
	c.end(&network.ConnError{ErrorCode: code, TransportError: errClosed})
	c.queue = queue
	return nil
}

func (c *conn) IsClosed() bool { return c.closed.Load() }

func (c *conn) OpenStream(ctx context.Context) (network.MuxedStream, error) {
	defer c.lock().Unlock()
	if c.ended != nil {
		return nil, c.ended
	}
	s := c.newStream(c.next)
	if tap := c.remote.nic.tap; tap != nil {
		s.tap = io.MultiWriter(cmp.Or(s.tap, io.Discard), tap())
	}
	c.next += 2
	c.push(frame{kind: frameOpen, stream: s.id})
	return s, nil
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
	return s, nil
}

func (c *conn) As(any) bool                        { return false }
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
