package replica

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// SetOnline stops or resumes the sync of all documents. A replica begins online, and the setting is not stored.
//
// While it is offline no commit, attachment, presence or request is sent or accepted, and transfers are aborted. Edits
// work locally. Calls that need the network, such as Join and Sync, fail at once with [ErrOffline]; [Doc.Delivered] waits.
// The host keeps its connections and other protocols, so the documents sync within about a second of going online.
func (r *Replica) SetOnline(online bool) {
	if r.alive() != nil || !r.line.set(online) {
		return
	}
	r.partners.restart()
	r.rooms.refresh()
	if f := r.line.observer.Load(); f != nil && *f != nil {
		(*f)()
	}
	if online {
		signal(r.links.wake)
		r.keeping.hurry()
	}
}

// OnOnline has f called after SetOnline has changed the state. It replaces an earlier function; nil removes that. A node
// uses it to stop and resume attachments.
func (r *Replica) OnOnline(f func()) { r.line.observer.Store(&f) }

// hurry ends the pauses of all couriers, which have grown while the replica was offline.
func (k *keeping) hurry() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, c := range k.couriers {
		signal(c.again)
	}
}

// Online reports whether the replica has a host, and SetOnline has not stopped its sync.
func (r *Replica) Online() bool {
	online, _ := r.line.state()
	return online && r.o.Host != nil
}

// line is the switch between the replica and the network. Its zero value is online.
type line struct {
	observer atomic.Pointer[func()]

	mu      sync.Mutex // guards the following; no other lock is taken under it
	offline bool
	flipped chan struct{} // closed when offline changes; nil until it is needed
	streams map[*lineStream]bool
}

// state reports whether the line is online, and returns a channel that is closed when that changes.
func (l *line) state() (online bool, flipped <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.flipped == nil {
		l.flipped = make(chan struct{})
	}
	return !l.offline, l.flipped
}

// set reports whether it has changed the state.
func (l *line) set(online bool) bool {
	l.mu.Lock()
	if l.offline != online {
		l.mu.Unlock()
		return false
	}
	if l.flipped != nil {
		close(l.flipped)
	}
	streams := slices.Collect(maps.Keys(l.streams))
	l.offline, l.flipped, l.streams = !online, nil, nil
	l.mu.Unlock()
	for _, s := range streams {
		_ = s.Reset() // it fails only on a stream that has ended
	}
	return true
}

// whileOnline calls f for each period online, with a context that ends with it, until ctx ends.
func (l *line) whileOnline(ctx context.Context, f func(context.Context)) {
	for ctx.Err() == nil {
		online, flipped := l.state()
		period, end := context.WithCancel(ctx)
		var running sync.WaitGroup
		if online {
			running.Go(func() { f(period) })
		}
		select {
		case <-flipped:
		case <-ctx.Done():
		}
		end()
		running.Wait()
	}
}

// admit returns a stream that is reset when the line goes offline, which it may be already.
func (l *line) admit(s network.Stream) (network.Stream, error) {
	admitted := &lineStream{s, l}
	l.mu.Lock()
	offline := l.offline
	if !offline {
		if l.streams == nil {
			l.streams = make(map[*lineStream]bool)
		}
		l.streams[admitted] = true
	}
	l.mu.Unlock()
	if offline {
		_ = s.Reset() // the peer may have before
		return nil, ErrOffline
	}
	return admitted, nil
}

// lineStream is a stream that the line knows until it is closed or reset.
type lineStream struct {
	network.Stream
	line *line
}

func (s *lineStream) forget() {
	s.line.mu.Lock()
	defer s.line.mu.Unlock()
	delete(s.line.streams, s)
}

func (s *lineStream) Close() error {
	defer s.forget()
	return s.Stream.Close()
}

func (s *lineStream) Reset() error {
	defer s.forget()
	return s.Stream.Reset()
}

// lineHost is the host as the replica uses it, so that no protocol can miss the switch. Offline, its handlers stay
// registered: a peer would take a missing protocol for an older build, or for a node that is no keeper.
type lineHost struct {
	host.Host
	line *line
}

func (h lineHost) Connect(ctx context.Context, who peer.AddrInfo) error {
	if online, _ := h.line.state(); !online {
		return ErrOffline
	}
	return h.Host.Connect(ctx, who)
}

func (h lineHost) NewStream(ctx context.Context, to peer.ID, ids ...protocol.ID) (network.Stream, error) {
	if online, _ := h.line.state(); !online {
		return nil, ErrOffline
	}
	s, err := h.Host.NewStream(ctx, to, ids...)
	if err != nil {
		return nil, err
	}
	return h.line.admit(s)
}

func (h lineHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) {
		if s, err := h.line.admit(s); err == nil {
			handle(s)
		}
	})
}
