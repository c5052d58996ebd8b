package service

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multistream"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/internal/net/redial"
)

const (
	// dialTimeMax bounds a Dial whose context has no deadline: a lookup, and a dial on the slowest line.
	dialTimeMax = 2 * redial.DialTimeMax
	// attemptsMax is how often a request is sent. It gets no answer on a connection that has died unnoticed.
	attemptsMax = 3
	retryPause  = 200 * time.Millisecond
	// expectEvery is how often a dialler that waits for an answer has the peer's liveness checked.
	expectEvery = time.Second

	// punchTime is how long after a relayed connection has opened a Dial waits for a direct one. A connection cannot
	// move, so it would load the relay for as long as it lasts.
	punchTime = 3 * time.Second
	punchPoll = 20 * time.Millisecond
)

// ErrNotFound means that no address of a peer is known, and that a lookup has found none.
var ErrNotFound = errors.New("the peer was not found; it may be offline, or in another network")

// Dial connects to the peer's listener of a name: in a group, or with nil outside of all. ctx bounds only the dial.
func (m *Mux) Dial(ctx context.Context, g Group, to peer.AddrInfo, name string) (net.Conn, error) {
	if name == "" {
		return nil, errNoName
	}
	if to.ID == m.o.Host.ID() {
		return nil, errSelf
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeMax)
	defer cancel()
	p, err := m.newPermit(ctx, g, to.ID)
	if err != nil {
		return nil, err
	}

	s, err := m.ask(ctx, g, to, kindConnect, keyOf(g, name))
	if err != nil {
		return nil, err
	}
	c := m.newConn(s, p, nil)
	if err := m.add(c); err != nil {
		_ = s.Reset()
		return nil, err
	}
	return c, nil
}

// ask connects to a peer and sends it a request. It returns the stream if the peer accepts.
func (m *Mux) ask(ctx context.Context, g Group, to peer.AddrInfo, kind byte, k key) (network.Stream, error) {
	for attempt := 1; ; attempt++ {
		if err := m.connect(ctx, g, to); err != nil {
			return nil, err
		}
		if kind == kindConnect {
			m.awaitPunch(ctx, to.ID)
		}

		s, err := m.request(ctx, to.ID, append([]byte{kind}, k[:]...))
		if !errors.Is(err, ErrReset) || attempt == attemptsMax {
			return s, err
		}
		if !backoff.Sleep(ctx, retryPause) {
			return nil, ctx.Err()
		}
	}
}

// connect makes sure that the host has a connection to a peer that can carry data.
func (m *Mux) connect(ctx context.Context, g Group, to peer.AddrInfo) error {
	if err := m.o.Check(to.ID); err != nil || redial.Connected(m.o.Host, to.ID) {
		return err
	}

	var err error
	if g != nil {
		err = g.Connect(ctx, to.ID)
	} else {
		err = m.search(ctx, to)
	}
	switch {
	case redial.Connected(m.o.Host, to.ID): // perhaps by the peer's own dial
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	default:
		return dialerr.Explain("the peer", err, m.o.Host.Addrs())
	}
}

// search dials the known addresses of a peer, and then those that a lookup finds.
func (m *Mux) search(ctx context.Context, to peer.AddrInfo) error {
	hasAddrs := len(to.Addrs) > 0 || len(m.o.Host.Peerstore().Addrs(to.ID)) > 0
	err := m.dialHost(ctx, to)
	if err == nil || errors.Is(err, dialerr.ErrNoHole) {
		return err
	}

	found, lookupErr := m.o.Locate(ctx, to.ID)
	switch {
	case lookupErr == nil:
		return m.dialHost(ctx, found)
	case hasAddrs:
		return err
	default:
		return fmt.Errorf("%w (%w)", ErrNotFound, lookupErr)
	}
}

// dialHost dials a peer, and awaits the hole punch if the relay forwards no more than that.
func (m *Mux) dialHost(ctx context.Context, to peer.AddrInfo) error {
	h := m.o.Host
	return redial.Twice(ctx, h, to.ID, func(ctx context.Context) error {
		err := redial.Dial(ctx, h, to)
		if errors.Is(err, dialerr.ErrNoHole) {
			if err := redial.Direct(ctx, h, to.ID); err != nil || redial.Connected(h, to.ID) {
				return err
			}
		}
		return err
	})
}

// awaitPunch waits while a hole punch may still replace the relayed connections to a peer.
func (m *Mux) awaitPunch(ctx context.Context, p peer.ID) {
	isSettled := func(c network.Conn) bool {
		return !maddr.IsRelayed(c.RemoteMultiaddr()) || time.Since(c.Stat().Opened) > punchTime
	}
	for {
		conns := m.o.Host.Network().ConnsToPeer(p)
		if len(conns) == 0 || slices.ContainsFunc(conns, isSettled) || m.o.PunchFailed(p) || !backoff.Sleep(ctx, punchPoll) {
			return
		}
	}
}

// request sends a request to a connected peer, in one round trip. The error is ErrReset if no answer has come.
func (m *Mux) request(ctx context.Context, p peer.ID, request []byte) (network.Stream, error) {
	s, err := m.o.Host.Network().NewStream(network.WithNoDial(ctx, "connected"), p)
	if err != nil {
		return nil, unanswered(ctx, err)
	}

	answered := make(chan error, 1)
	go func() { answered <- exchange(ctx, s, request) }()
	for tick := time.Tick(expectEvery); ; {
		select {
		case err := <-answered:
			if err != nil {
				_ = s.Reset()
				return nil, err
			}
			return s, nil
		case <-tick:
			liveness.Expect(m.o.Host, p)
		case <-ctx.Done():
			_ = s.Reset()
			<-answered
			return nil, ctx.Err()
		}
	}
}

// exchange names the protocol, sends a request, and returns the answer as an error. It does not use connstream, whose
// wrapper would stay on the stream and swallow the empty reads of yamuxStream.
func exchange(ctx context.Context, s network.Stream, request []byte) error {
	if err := s.SetProtocol(Protocol); err != nil {
		return fmt.Errorf("too many connections are open: %w", err)
	}
	selected := multistream.NewMSSelect(s, Protocol)
	_, _ = selected.Write(request) // the read fails too, and says why

	var a [1]byte
	_, err := io.ReadFull(selected, a[:])
	unknown := &network.StreamError{ErrorCode: network.StreamProtocolNegotiationFailed, Remote: true} // it can overtake the refusal
	switch {
	case redial.Unsupported(err), errors.Is(err, unknown):
		return ErrRefused
	case err != nil:
		return unanswered(ctx, err)
	default:
		return answer(a[0]).err()
	}
}

func unanswered(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("%w: %v", ErrReset, err)
}
