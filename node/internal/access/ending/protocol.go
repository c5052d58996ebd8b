package ending

import (
	"bufio"
	"context"
	"errors"
	"io"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/node/internal/access/internal/perpeer"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Protocol has one request on each stream: binary CIDs up to the stream's end. The answer is their endings, in order.
const Protocol = "/p2pnode/ending/1"

const (
	// cidsMax bounds a request, so that a line of 32 kbit/s carries it and its answer in a minute.
	cidsMax = 1024
	// cidSizeMax is the bytes of a CIDv1 with SHA-256.
	cidSizeMax = 36
	// answerTime is how long a peer may be silent, besides the delays of the path.
	answerTime = 10 * time.Second
	// streamsPerPeerMax is how many requests of one peer are answered at a time. Others wait unread.
	streamsPerPeerMax = 4

	// A few bytes of a request cost the reading and hashing of a whole block. hashRateMax bounds that work for all peers
	// together, in bytes/s, to a small part of a core. A lookup counts as lookupSize bytes, whether it finds a block or not.
	hashRateMax = 64 << 20
	lookupSize  = 4 << 10
)

// Server answers requests. All exported fields are required.
type Server struct {
	Life     *lifetime.Lifetime
	Host     host.Host
	Store    block.Getter
	MayServe func(peer.ID, cid.Cid) bool

	// reading admits one block at a time, so the streams alternate.
	reading *semaphore.Weighted
	work    *rate.Limiter
	streams perpeer.Slots
}

// Attach answers requests until detach is called.
func (s *Server) Attach() (detach func()) {
	s.reading = semaphore.NewWeighted(1)
	s.work = rate.NewLimiter(hashRateMax, hashRateMax)
	s.Host.SetStreamHandler(Protocol, func(stream network.Stream) {
		if s.answer(stream) != nil {
			_ = stream.Reset()
			return
		}
		_ = stream.Close() // without the answer, the peer fetches the blocks
	})
	return func() { s.Host.RemoveStreamHandler(Protocol) }
}

func (s *Server) answer(stream network.Stream) error {
	ctx, call, err := s.Life.Admit(context.Background())
	if err != nil {
		return err
	}
	defer call.End(nil)
	from := stream.Conn().RemotePeer()
	ctx, cancel := netpath.WithTimeout(ctx, s.Host, from, answerTime)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = stream.Reset() })()
	release, err := s.streams.Acquire(ctx, from, streamsPerPeerMax)
	if err != nil {
		return err
	}
	defer release()

	request, err := io.ReadAll(io.LimitReader(stream, cidsMax*cidSizeMax))
	if err != nil {
		return err
	}

	w := bufio.NewWriter(stream)
	for len(request) > 0 {
		size, c, err := cid.CidFromBytes(request)
		if err != nil {
			return err
		}
		request = request[size:]
		if _, err := w.Write(s.endingFor(ctx, from, c)); err != nil {
			return err
		}
	}
	return w.Flush()
}

// endingFor answers for a withheld block as for a missing one.
func (s *Server) endingFor(ctx context.Context, to peer.ID, c cid.Cid) []byte {
	if !MaySpare(unixfs.Link{Cid: c}) || s.reading.Acquire(ctx, 1) != nil {
		return encode(nil)
	}
	defer s.reading.Release(1)
	if s.work.WaitN(ctx, lookupSize) != nil || !s.MayServe(to, c) {
		return encode(nil)
	}

	// A private block gets its label before it is stored, which may have happened since the first check.
	b, err := s.Store.Get(ctx, c)
	if err != nil || !s.MayServe(to, c) {
		return encode(nil)
	}
	s.work.ReserveN(time.Now(), b.Size()) // the next lookup waits for it
	return encode(b.RawData())
}

// request asks a connected peer about at most cidsMax blocks, and adds the files among them to found.
func request(ctx context.Context, h host.Host, to peer.ID, cids []cid.Cid, found map[cid.Cid]unixfs.Link) error {
	ctx, cancel := netpath.WithTimeout(ctx, h, to, answerTime)
	defer cancel()
	stream, err := h.NewStream(network.WithAllowLimitedConn(network.WithNoDial(ctx, Protocol), Protocol), to, Protocol)
	if err != nil {
		return err
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { _ = stream.Reset() })()

	var message []byte
	for _, c := range cids {
		message = append(message, c.KeyString()...)
	}
	_, err = stream.Write(message)
	if err = errors.Join(err, stream.CloseWrite()); err != nil {
		return err
	}

	r := bufio.NewReader(netpath.Reader(h, stream))
	for _, c := range cids {
		file, ok, err := decode(r, c)
		if err != nil {
			return err
		}
		if ok {
			found[c] = file
		}
	}
	return nil
}
