package outage

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/netpath"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

const (
	// watchInterval is how often a fetch that may wait is checked for progress.
	watchInterval = 500 * time.Millisecond
	// addrTime is how long the addresses of a lost source are kept after each dial.
	addrTime = 10 * time.Minute
	// peersMax is how many providers one search dials.
	peersMax = 16
	// dialsMax is how many of a fetch's sources, the largest first, are redialled at a time. All others share as many
	// dials, so that the smallest is tried too, and delays none of those.
	dialsMax = 8
	// SearchTime is how long one search for a lost source may take.
	SearchTime = 10 * time.Second
)

// watch reconnects to the session's sources whenever blocks are wanted and none arrives, until the session ends.
func (w *Wait) watch(ctx context.Context) {
	var last exchange.Progress
	moved := time.Now()
	for w.sleep(ctx) {
		p := w.Session.Progress()
		sources := w.sources(p)
		if w.progressing(p, last) {
			last, moved = p, time.Now()
			w.noteMoving()
		} else if time.Since(moved) >= silence.QuietTime && (w.begun.Load() || w.parked.Load() > 0) {
			w.reconnect(ctx, sources, last)
		}
	}
}

// sleep waits for watchInterval, and returns false if ctx or the session ends first.
func (w *Wait) sleep(ctx context.Context) bool {
	select {
	case <-time.After(watchInterval):
		return true
	case <-w.Done:
	case <-ctx.Done():
	}
	return false
}

// progressing reports whether a block or more of one has arrived, or the reader wants none. Bytes that were dropped and
// come again do not count.
func (w *Wait) progressing(now, last exchange.Progress) bool {
	return now.Blocks != last.Blocks || now.Arriving > last.Arriving || w.gets.Load() == 0
}

// reconnect keeps the sources connected and searches for others, until the fetch moves again or ends.
func (w *Wait) reconnect(ctx context.Context, sources []peer.AddrInfo, last exchange.Progress) {
	defer w.waits.listStalled(w)()
	ctx, cancel := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer cancel()
	largest, others := semaphore.NewWeighted(dialsMax), semaphore.NewWeighted(dialsMax)
	for i, p := range sources {
		dials := largest
		if i >= dialsMax {
			dials = others
		}
		tasks.Go(func() { w.keepConnected(ctx, p, dials) })
	}
	tasks.Go(func() {
		for pause := watchInterval; backoff.Sleep(ctx, pause); pause = w.searchPause() {
			if w.waiting.Load() {
				w.search(ctx)
			}
		}
	})
	for p := w.Session.Progress(); !w.progressing(p, last); p = w.Session.Progress() {
		away := w.lacksSource(sources, p)
		w.waiting.Store(away)
		if away {
			w.startClock()
		}
		if w.waited() >= w.Patience.Limit {
			w.wake()
		}
		if !w.sleep(ctx) {
			return
		}
	}
}

// lacksSource reports whether the fetch lacks a source, as opposed to a block being slow.
func (w *Wait) lacksSource(sources []peer.AddrInfo, progress exchange.Progress) bool {
	lost := func(p peer.AddrInfo) bool { return !redial.Connected(w.o.Host, p.ID) }
	switch issuer := w.issuer(); {
	case issuer.ID != "" && !lost(issuer), len(sources) > 0 && !slices.ContainsFunc(sources, lost):
		return false
	case w.parked.Load() > 0:
		return true
	}
	return progress.Peers == 0
}

// keepConnected probes a source, redials it and proves the session's ticket again, until ctx ends.
func (w *Wait) keepConnected(ctx context.Context, p peer.AddrInfo, dials *semaphore.Weighted) {
	host := w.o.Host
	var path netpath.Estimate // when it was last connected
	for ready := true; ctx.Err() == nil; backoff.Sleep(ctx, redial.Pause) {
		if redial.Connected(host, p.ID) {
			path = netpath.Of(host, p.ID)
		}
		liveness.Check(ctx, host, p.ID)
		if !redial.Connected(host, p.ID) {
			ready = false
			host.Peerstore().AddAddrs(p.ID, host.Peerstore().Addrs(p.ID), addrTime)
			if w.paused() {
				continue
			}
			if err := w.dial(ctx, p, path, dials); dialerr.Of(err) == dialerr.Banned && !w.paused() {
				w.ban(p.ID)
				return
			} else if err != nil {
				w.o.Logger.Debug("cannot redial a source", "peer", p.ID, "err", err)
				continue
			}
		}
		if t := w.Ticket; t != nil && (!ready || !w.proven(p.ID)) && t.Prove(ctx, p.ID) != nil {
			continue
		}
		if !ready {
			ready = true
			w.wake()
		}
	}
}

// dial makes one attempt to connect to a source. A first contact that has been answered and has failed shows a congested
// line, on which a new handshake is no faster than an old one.
func (w *Wait) dial(ctx context.Context, p peer.AddrInfo, path netpath.Estimate, dials *semaphore.Weighted) error {
	if err := dials.Acquire(ctx, 1); err != nil {
		return err
	}
	defer dials.Release(1)

	if w.answered.Load() && !w.begun.Load() {
		defer redial.Await(w.o.Host, p)()
	}
	return redial.DialOver(ctx, w.o.Host, p, path)
}

func (w *Wait) paused() bool { return w.o.Paused != nil && w.o.Paused() }

func (w *Wait) ban(p peer.ID) {
	w.mu.Lock()
	if !slices.Contains(w.banned, p) {
		w.banned = append(w.banned, p)
	}
	w.mu.Unlock()
	w.wake()
}

// search dials the providers of the session's content: a source may be back at another address, or a new one have come.
func (w *Wait) search(ctx context.Context) {
	key := w.Root()
	if t := w.Ticket; t != nil {
		key = t.Key
	}
	if !key.Defined() {
		return
	}
	var dials sync.WaitGroup
	defer dials.Wait()
	search, cancel := context.WithTimeout(ctx, netpath.Stretch(w.o.Host, SearchTime))
	defer cancel()
	if w.issuer().ID != "" {
		dials.Go(func() { w.Ticket.FindIssuer(ctx) })
	}
	host, found := w.o.Host, 0
	for p, err := range w.o.Providers(search, key) {
		found++
		if err != nil || found > peersMax {
			return
		}
		if p.ID != host.ID() && !redial.Connected(host, p.ID) {
			dials.Go(func() {
				if redial.Dial(ctx, host, p) == nil {
					w.wake()
				}
			})
		}
	}
}
