package gossip

import (
	"bufio"
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// Two peers have one stream in each direction, and name their topics once, at its start. But pubsub forgets a peer's
// topics when either stream ends. So whenever a stream opens, the opposite one repeats its subscriptions: an inbound
// one to our pubsub, an outbound one to the peer's. That needs no help from the peer.

const (
	// repeatDelay limits how often a peer can make this one send its subscriptions.
	repeatDelay = 500 * time.Millisecond
	// writeTime is pubsub's deadline for a write.
	writeTime = 30 * time.Second
	// readAhead is the buffer of an inbound stream in bytes. Large frames bypass it.
	readAhead = 512
)

// streams is the host given to pubsub. It wraps pubsub's streams.
type streams struct {
	host.Host
	tracer *tracer
	large  atomic.Bool // a plain topic was joined: see frames.go

	mu           sync.Mutex // guards the following
	in           map[peer.ID]*inbound
	out          map[peer.ID]*outbound
	overflowSize int // of all inbound streams, in bytes
}

func newStreams(h host.Host, y *tracer) *streams {
	return &streams{Host: h, tracer: y, in: make(map[peer.ID]*inbound), out: make(map[peer.ID]*outbound)}
}

// open reports which streams with a peer exist.
func (h *streams) open(p peer.ID) (in, out bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.in[p] != nil, h.out[p] != nil
}

func (h *streams) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) {
		p, done := s.Conn().RemotePeer(), make(chan struct{})
		in := &inbound{Stream: s, host: h, frames: make(chan []byte), repeat: make(chan struct{}, 1), overflowed: make(chan struct{}, 1), topics: announced{}}
		in.begin = sync.OnceFunc(func() { h.adopt(p, in); go in.pump(&h.large, done) })
		handle(in)
		close(done)
		defer h.takeOverflow(in, math.MaxInt) // once it can get no more
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.in[p] == in {
			delete(h.in, p)
		}
	})
}

func (h *streams) adopt(p peer.ID, in *inbound) {
	h.tracer.beginStream(p)
	h.repeatSoon(p)
	h.mu.Lock()
	defer h.mu.Unlock()
	h.in[p] = in
}

// repeatSoon schedules a repetition of the state that a peer may have forgotten: our subscriptions, and its backoffs.
func (h *streams) repeatSoon(p peer.ID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if out := h.out[p]; out != nil && !out.due.Swap(true) {
		time.AfterFunc(repeatDelay, out.repeat)
	}
}

// NewStream never dials: while a dial to a stopped peer lasts, pubsub would ignore that peer's return.
func (h *streams) NewStream(ctx context.Context, p peer.ID, ids ...protocol.ID) (network.Stream, error) {
	s, err := h.Host.NewStream(network.WithNoDial(ctx, "gossip"), p, ids...)
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.out[p] = &outbound{Stream: s, host: h, turn: make(chan struct{}, 1), topics: announced{}}
	if in := h.in[p]; in != nil {
		notify.Send(in.repeat)
	}
	return h.out[p], nil
}

// inbound passes whole frames to pubsub, and repeated subscriptions between them.
type inbound struct {
	network.Stream
	host   *streams
	begin  func() // at the first Read, when pubsub has chosen this among the peer's streams
	frames chan []byte
	err    error         // why frames was closed
	repeat chan struct{} // holds a token when pubsub may have forgotten topics
	topics announced
	unread []byte

	overflow   [][]byte      // see overflow.go; guarded by host.mu
	overflowed chan struct{} // holds a token while there is some
}

// pump reads in place of pubsub, whose Read must be able to return while the peer is silent.
func (s *inbound) pump(large *atomic.Bool, done <-chan struct{}) {
	defer close(s.frames)
	for r := bufio.NewReaderSize(s.Stream, readAhead); ; {
		var frame []byte
		if frame, s.err = readFrame(r, large); s.err != nil {
			return
		}
		select {
		case s.frames <- frame:
		case <-done:
			return
		}
	}
}

func (s *inbound) Read(b []byte) (int, error) {
	s.begin()
	for len(s.unread) == 0 {
		s.unread = nil // frees the last frame
		frames := s.frames
		if len(s.overflowed) > 0 {
			frames = nil
		}
		select {
		case <-s.repeat:
			s.unread = s.topics.frames()
		case <-s.overflowed:
			time.Sleep(overflowPause)
			s.unread = s.host.takeOverflow(s, overflowBatch)
		case frame, ok := <-frames:
			if !ok {
				return 0, s.err
			}
			s.topics.note(frame)
			s.unread = frame
		}
	}
	n := copy(b, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

// outbound writes the frames of pubsub, and repeated subscriptions between them.
type outbound struct {
	network.Stream
	host *streams
	due  atomic.Bool // a repetition is scheduled

	turn   chan struct{} // holds a token during a write, and guards topics
	topics announced
}

// Write takes one whole frame, as pubsub writes them.
func (s *outbound) Write(frame []byte) (int, error) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	s.topics.note(frame)
	return writeFrame(s.Stream, frame)
}

func (s *outbound) repeat() {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()
	s.due.Store(false)
	_ = s.SetWriteDeadline(time.Now().Add(writeTime)) // it fails only if the write does
	frames := append(s.topics.frames(), s.host.tracer.pruneFrames(s.Conn().RemotePeer())...)
	if _, err := s.Stream.Write(frames); err != nil {
		_ = s.Reset() // pubsub notices, and opens another
	}
}

// Reset is how pubsub ends every outbound stream.
func (s *outbound) Reset() error {
	h, p := s.host, s.Conn().RemotePeer()
	h.mu.Lock()
	if h.out[p] == s {
		delete(h.out, p)
	}
	h.mu.Unlock()
	return s.Stream.Reset()
}
