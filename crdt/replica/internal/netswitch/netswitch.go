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

// Switch stands between the replica and the network. Its zero value is online.
type Switch struct {
	mu      sync.Mutex // guards the following; no other lock is taken under it
	offline bool
	flipped chan struct{} // closed when offline changes; nil until it is needed
	streams map[*switchedStream]bool
}

// State reports whether the switch is online, and returns a channel that is closed when that changes.
func (sw *Switch) State() (online bool, flipped <-chan struct{}) {
	sw.mu.Lock()
	defer sw.mu.Unlock()
	if sw.flipped == nil {
		sw.flipped = make(chan struct{})
	}
	return !sw.offline, sw.flipped
}

// Set switches the network on or off, and reports whether that is a change.
func (sw *Switch) Set(online bool) bool {
	sw.mu.Lock()
	if sw.offline != online {
		sw.mu.Unlock()
		return false
	}
	if sw.flipped != nil {
		close(sw.flipped)
	}
	streams := slices.Collect(maps.Keys(sw.streams))
	sw.offline, sw.flipped, sw.streams = !online, nil, nil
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
	offline := sw.offline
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
// registered: a peer would take a missing protocol for an older build, or for a node that is no keeper.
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
