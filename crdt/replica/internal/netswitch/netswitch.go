// Package netswitch takes the document protocols of a host offline, while its connections and other protocols stay.
// [Switch.Wrap] returns a host that tracks its streams, resets them on going offline, and refuses new ones.
//
// Invariant: offline, no stream of a wrapped host is open.
package netswitch

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// ErrOffline refuses a use of the network while the switch is off.
var ErrOffline = errors.New("documents are offline")

// A Cause keeps a switch offline until it is lifted, whatever the other causes do.
type Cause uint8

// The causes.
const (
	Chosen Cause = 1 << iota // the user works offline
	Paused                   // the host is off the network
)

// Switch stands between the replica and the network. Its zero value is online.
type Switch struct {
	mu      sync.Mutex    // guards the following; no other lock is taken under it
	causes  Cause         // that hold now
	flipped chan struct{} // closed when the state changes; nil until it is needed
	streams map[*switchedStream]bool
}

// State reports whether the switch is online, and returns a channel that is closed when that changes.
func (sw *Switch) State() (online bool, flipped <-chan struct{}) {
	sw.mu.Lock()
	defer sw.mu.Unlock()
	if sw.flipped == nil {
		sw.flipped = make(chan struct{})
	}
	return sw.causes == 0, sw.flipped
}

// Set imposes or lifts a cause, and reports whether that has switched the network on or off.
func (sw *Switch) Set(c Cause, holds bool) bool {
	sw.mu.Lock()
	wasOnline := sw.causes == 0
	sw.causes &^= c
	if holds {
		sw.causes |= c
	}
	if online := sw.causes == 0; online == wasOnline {
		sw.mu.Unlock()
		return false
	}
	if sw.flipped != nil {
		close(sw.flipped)
	}
	streams := slices.Collect(maps.Keys(sw.streams))
	sw.flipped, sw.streams = nil, nil
	sw.mu.Unlock()
	for _, s := range streams {
		_ = s.Reset() // it fails only on a stream that has ended
	}
	return true
}

// WhileOnline calls f for each period online, with a context that ends with it, until ctx ends.
func (sw *Switch) WhileOnline(ctx context.Context, f func(context.Context)) {
	for ctx.Err() == nil {
		online, flipped := sw.State()
		period, end := context.WithCancel(ctx)
		var running sync.WaitGroup
		if online {
			running.Go(func() { f(period) })
		}
		notify.Wait(ctx, flipped)
		end()
		running.Wait()
	}
}

// admit tracks a stream, so that going offline resets it. If the switch is offline already, it resets the stream and
// fails.
func (sw *Switch) admit(s network.Stream) (network.Stream, error) {
	admitted := &switchedStream{s, sw}
	sw.mu.Lock()
	offline := sw.causes != 0
	if !offline {
		if sw.streams == nil {
			sw.streams = make(map[*switchedStream]bool)
		}
		sw.streams[admitted] = true
	}
	sw.mu.Unlock()
	if offline {
		_ = s.Reset() // it fails only if the peer has reset the stream already
		return nil, ErrOffline
	}
	return admitted, nil
}

// switchedStream is a stream that the switch tracks until it is closed or reset.
type switchedStream struct {
	network.Stream
	sw *Switch
}

func (s *switchedStream) forget() {
	s.sw.mu.Lock()
	defer s.sw.mu.Unlock()
	delete(s.sw.streams, s)
}

func (s *switchedStream) Close() error {
	defer s.forget()
	return s.Stream.Close()
}

func (s *switchedStream) Reset() error {
	defer s.forget()
	return s.Stream.Reset()
}

// Wrap returns a host whose dials and streams obey the switch.
func (sw *Switch) Wrap(h host.Host) host.Host { return switchedHost{h, sw} }

// switchedHost is the host as the replica uses it, so that no protocol can miss the switch. Offline, its handlers stay
// registered: a peer would take a missing protocol for a refusal, as from a node that is no keeper.
type switchedHost struct {
	host.Host
	sw *Switch
}

func (h switchedHost) Connect(ctx context.Context, who peer.AddrInfo) error {
	if online, _ := h.sw.State(); !online {
		return ErrOffline
	}
	return h.Host.Connect(ctx, who)
}

func (h switchedHost) NewStream(ctx context.Context, to peer.ID, ids ...protocol.ID) (network.Stream, error) {
	if online, _ := h.sw.State(); !online {
		return nil, ErrOffline
	}
	s, err := h.Host.NewStream(ctx, to, ids...)
	if err != nil {
		return nil, err
	}
	return h.sw.admit(s)
}

func (h switchedHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) {
		if s, err := h.sw.admit(s); err == nil {
			handle(s)
		}
	})
}
