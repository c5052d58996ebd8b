package nat

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
)

// reservationTag protects the connection to a relay from being trimmed.
const reservationTag = "relay reservation"

// Host is a libp2p host that identifies its peers.
type Host interface {
	host.Host
	IDService() identify.IDService
}

// Watch judges the host's reachability, keeps its relay reservations and punches holes until ctx ends. It returns at once
// without Attach. The flag announced says that the operator has named addresses at which others can dial the host.
//
// The host has to listen by then: a relay that is dialled from another port observes a useless address.
func (r *Relays) Watch(ctx context.Context, h host.Host, announced bool) error {
	if r.host == nil {
		return nil
	}
	if err := r.punch.open(); err != nil {
		return fmt.Errorf("start hole punching: %w", err)
	}
	defer r.punch.close()
	tasks, ctx := errgroup.WithContext(ctx)
	tasks.Go(func() error { return r.watchRelays(ctx) })
	tasks.Go(func() error {
		k := reserver{Relays: r, judge: Judge{Announced: announced, Stated: r.stated}, emittedVerdict: network.ReachabilityPublic}
		return k.run(ctx, h.EventBus())
	})
	if err := tasks.Wait(); err != nil {
		return fmt.Errorf("watch reachability: %w", err)
	}
	return nil
}

// reserver carries out the roster's plans, and reports the results to libp2p. libp2p's AutoRelay is not used: it
// never redials a lost relay, and has no order of preference.
type reserver struct {
	*Relays
	judge Judge
	tasks sync.WaitGroup

	verdicts, addresses event.Emitter
	emittedVerdict      network.Reachability // a host assumes at first that it is public
	emittedAddrs        []ma.Multiaddr
	protected           []peer.ID
}

// run calls step until ctx ends: when the next request or search is due, when the host's addresses or their
// reachability change, and when it is woken.
func (k *reserver) run(ctx context.Context, bus event.Bus) (err error) {
	events, err := bus.Subscribe([]any{new(event.EvtHostReachableAddrsChanged), new(event.EvtLocalAddressesUpdated)}, eventbus.Name("reach"))
	if err != nil {
		return err
	}
	defer events.Close()
	if k.verdicts, err = bus.Emitter(new(event.EvtLocalReachabilityChanged), eventbus.Stateful); err != nil {
		return err
	}
	defer k.verdicts.Close()
	if k.addresses, err = bus.Emitter(new(event.EvtAutoRelayAddrsUpdated), eventbus.Stateful); err != nil {
		return err
	}
	defer k.addresses.Close()

	// The loss of a relay's connection may end a reservation, so it wakes the loop.
	closed := &network.NotifyBundle{DisconnectedF: func(_ network.Network, c network.Conn) {
		if k.host.ConnManager().IsProtected(c.RemotePeer(), reservationTag) {
			notify.Send(k.wake)
		}
	}}
	k.host.Network().Notify(closed)
	defer k.host.Network().StopNotify(closed)

	ctx, stop := context.WithCancel(ctx)
	defer k.protect(nil)
	defer k.tasks.Wait()
	defer stop()

	for {
		next, err := k.step(ctx)
		if err != nil {
			return err
		}

		var due <-chan time.Time
		if !next.IsZero() {
			due = time.After(time.Until(next))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-due:
		case <-k.wake:
		case e := <-events.Out():
			if e, ok := e.(event.EvtHostReachableAddrsChanged); ok {
				k.judge.Confirmed, k.judge.Refuted = e.Reachable, e.Unreachable
			}
		}
	}
}

// step starts the requests and searches that are due, and returns the time of the next ones (zero for none).
func (k *reserver) step(ctx context.Context) (time.Time, error) {
	own, _ := k.host.Network().InterfaceListenAddresses() // Android refuses to list them; the host then takes relays

	// Plan under mu. A reservation is lost once none of its connections is open.
	now := time.Now()
	k.mu.Lock()
	dialable := k.judge.OpenToIPv4(own)
	for _, e := range k.roster {
		if !slices.ContainsFunc(e.conns, isOpen) {
			e.lose(now)
		}
	}
	ask, next := k.roster.plan(now, dialable)

	var reserved []peer.ID
	for _, e := range k.roster {
		if e.phase == held {
			reserved = append(reserved, e.ID)
		}
	}

	// The verdict on reachability depends on the relays that are advertised.
	k.judge.Relays = nil
	for _, e := range k.roster.advertised() {
		k.judge.Relays = append(k.judge.Relays, e.ID)
	}
	k.circuits, k.verdict = k.roster.circuits(), k.judge.Verdict(own)
	circuits, verdict := k.circuits, k.verdict
	k.refuted = k.judge.Refuted

	if !dialable && !k.roster.covered(rankOrdinary) {
		next = earliest(next, k.startSearches(ctx, now))
	}
	k.mu.Unlock()

	// The requests and events follow without mu.
	for _, e := range ask {
		k.tasks.Go(func() { k.ask(ctx, e) })
	}
	k.protect(reserved)
	return next, k.emitChanges(circuits, verdict)
}

func (k *reserver) ask(ctx context.Context, asked relay) {
	k.resetBlackHoles()
	g, err := reserve(ctx, k.host, asked)
	connected := k.host.Network().Connectedness(asked.ID) == network.Connected
	k.update(func(list roster) {
		e := list[asked.ID]
		if e == nil { // its source was removed meanwhile
			return
		}
		e.asking = false
		if err != nil {
			list.failed(e, err, connected, time.Now())
		} else if e.named == asked.named { // otherwise Via has reserved meanwhile
			list.granted(e, g, time.Now())
		}
	})
}

// protect keeps the connections to these relays, and no others. It has them probed, since one can die without being closed.
func (k *reserver) protect(reserved []peer.ID) {
	for _, p := range k.protected {
		if !slices.Contains(reserved, p) {
			k.host.ConnManager().Unprotect(p, reservationTag)
			liveness.Release(k.host, p)
		}
	}
	for _, p := range reserved {
		k.host.ConnManager().Protect(p, reservationTag)
		liveness.Hold(k.host, p)
	}
	k.protected = reserved
}

// emitChanges makes libp2p push new addresses to its peers, and switches the DHT between server and client.
func (k *reserver) emitChanges(circuits []ma.Multiaddr, verdict network.Reachability) (err error) {
	// This event makes libp2p recompute all addresses, so it serves for mapped ones too.
	if extra := k.Complete(nil); !slices.EqualFunc(extra, k.emittedAddrs, ma.Multiaddr.Equal) {
		k.emittedAddrs = extra
		err = k.addresses.Emit(event.EvtAutoRelayAddrsUpdated{RelayAddrs: circuits})
	}
	if verdict != k.emittedVerdict {
		k.emittedVerdict = verdict
		err = errors.Join(err, k.verdicts.Emit(event.EvtLocalReachabilityChanged{Reachability: verdict}))
	}
	return err
}

func isOpen(c network.Conn) bool { return !c.IsClosed() }

// earliest returns the earlier of two times, where zero means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() {
		return b
	}
	if !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
