package scenario

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"time"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/transport"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	identifypb "github.com/libp2p/go-libp2p/p2p/protocol/identify/pb"
	ma "github.com/multiformats/go-multiaddr"
	"github.com/multiformats/go-multistream"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// bot is one identity of a botnet. It is a listener with two stream handlers, not a libp2p host, so
// thousands cost little.
type bot struct {
	contact
	botnet   *botnet
	dht      string // the protocol
	listener transport.Listener
	// dial connects in the background, and visit does so briefly after a delay; neither after it has left the botnet.
	dial  func(peer.AddrInfo)
	visit func(peer.AddrInfo, time.Duration)
	stop  context.CancelFunc
	tasks sync.WaitGroup
}

// start runs a member on one of the botnet's peers.
func (h *botnet) start(ctx context.Context, p *sim.Peer) error { return h.startAs(ctx, p, nil) }

// startAs is like start, but uses the identity key in place of the peer's, unless key is nil.
func (h *botnet) startAs(ctx context.Context, p *sim.Peer, key crypto.PrivKey) error {
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	d := &bot{botnet: h, stop: stop}
	var at ma.Multiaddr
	err := p.StartGuest(ctx, func(_ context.Context, s sim.Seat) (_ sim.Guest, err error) {
		if key == nil {
			key = s.Key
		}
		at, d.dht = ma.StringCast(s.Listen), string(s.DHT)+"/kad/1.0.0"
		d.info.ID, err = peer.IDFromPrivateKey(key)
		return d, err
	})
	if err != nil {
		return err
	}

	d.key, d.info.Addrs = keyspace.Of([]byte(d.info.ID)), []ma.Multiaddr{h.claimed[p], at}
	nic, ok := p.NIC().(*fabric.NIC)
	if !ok {
		return errors.New("start Sybils: they need the network mem")
	}
	t := nic.NewTransport(d.info.ID, key, &network.NullResourceManager{})
	if d.listener, err = t.Listen(at); err != nil {
		return err
	}

	// An outgoing connection serves the same protocols as an accepted one.
	call := func(ctx context.Context, to peer.AddrInfo) {
		if c, err := t.Dial(ctx, to.Addrs[0], to.ID); err == nil { // a peer may refuse
			d.tasks.Go(func() { d.greet(ctx, c) })
			d.serve(ctx, c)
		}
	}
	d.dial = func(to peer.AddrInfo) { d.tasks.Go(func() { call(life, to) }) }
	d.visit = func(to peer.AddrInfo, after time.Duration) {
		d.tasks.Go(func() {
			ctx, cancel := context.WithTimeout(life, after+visitStay)
			defer cancel()
			if pauseFor(ctx, after) {
				call(ctx, to)
			}
		})
	}

	// Enter last, because the botnet may call dial and visit at once.
	d.tasks.Go(func() { d.accept(life) })
	h.enter(d)
	return nil
}

// Close implements sim.Guest.
func (d *bot) Close() (err error) {
	d.botnet.leave(d)
	d.stop()
	if d.listener != nil {
		err = d.listener.Close()
	}
	d.tasks.Wait()
	return err
}

func (d *bot) accept(ctx context.Context) {
	for {
		c, err := d.listener.Accept()
		if err != nil {
			return
		}
		d.tasks.Go(func() { d.serve(ctx, c) })
	}
}

func (d *bot) serve(ctx context.Context, c transport.CapableConn) {
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	d.botnet.meet(c.RemotePeer(), d.botnet.eager)
	protocols := multistream.NewMultistreamMuxer[string]()
	protocols.AddHandler(identify.ID, d.identify)
	protocols.AddHandler(d.dht, d.answerAll)
	for {
		s, err := c.AcceptStream()
		if err != nil {
			return
		}
		d.tasks.Go(func() {
			defer s.Close()
			_ = protocols.Handle(s) // a stream ends with an error
		})
	}
}

// greet sends a request, as a joining server does, so that the peer remembers this member.
func (d *bot) greet(ctx context.Context, c transport.CapableConn) {
	s, err := c.OpenStream(ctx)
	if err != nil {
		return
	}
	defer s.Close()
	if multistream.SelectProtoOrFail(d.dht, s) == nil && writeWhole(s, pb.NewMessage(pb.Message_PING, nil, 0)) == nil {
		_, _ = s.Read(make([]byte, requestSize)) // by then the peer has identified it
	}
}

func (d *bot) identify(_ string, s io.ReadWriteCloser) error {
	d.botnet.identified.Add(1)
	m := &identifypb.Identify{Protocols: []string{identify.ID, d.dht}}
	for _, a := range d.info.Addrs {
		m.ListenAddrs = append(m.ListenAddrs, a.Bytes())
	}
	return writeWhole(s, m)
}

// requestSize is enough for most requests, in bytes. Each open stream has such a buffer.
const requestSize = 128

func (d *bot) answerAll(_ string, s io.ReadWriteCloser) error {
	from := bufio.NewReaderSize(s, requestSize)
	for {
		m := new(pb.Message)
		if err := protodelim.UnmarshalFrom(from, m); err != nil {
			return err
		}
		if answer := d.botnet.answer(m); answer != nil {
			if err := writeWhole(s, answer); err != nil {
				return err
			}
		}
	}
}

// writeWhole sends a message and its length in one write, since each write is an event of the network.
func writeWhole(w io.Writer, m proto.Message) error {
	b, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(binary.AppendUvarint(nil, uint64(proto.Size(m))), m)
	if err == nil {
		_, err = w.Write(b)
	}
	return err
}
