package dht

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"

	"github.com/p2pnode/p2pnode/dht/keyspace"
)

const (
	// addressLookupsMax is how many providers without addresses are looked up for
	// one CID, and addressLookupsRunning how many of them at once.
	addressLookupsMax     = 16
	addressLookupsRunning = 4
	addressLookupTimeout  = 15 * time.Second
)

// ErrNotFound means that FindPeer or GetValue finished without a result.
var ErrNotFound = errors.New("not found in the DHT")

// FindProviders yields each provider of c once, as soon as it is found, and never this node.
// Breaking out of the loop cancels the lookup.
//
// Provider records outlive their addresses. Missing addresses are looked up, and a provider is
// yielded without any only if none is found. An error comes last: [ErrNoPeers] or the
// context's.
func (d *DHT) FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return func(yield func(peer.AddrInfo, error) bool) {
		lookup, cancel := context.WithCancel(ctx)
		found := make(chan peer.AddrInfo)
		var err error
		go func() {
			defer close(found)
			err = d.findProvidersInAll(lookup, c, found)
		}()
		defer func() {
			cancel()
			for range found { // until the lookup has ended
			}
		}()
		seen := make(map[peer.ID]bool) // a provider may be in both DHTs
		for p := range found {
			if !seen[p.ID] && !yield(p, nil) {
				return
			}
			seen[p.ID] = true
		}
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			yield(peer.AddrInfo{}, fmt.Errorf("find providers of %s: %w", c, err))
		}
	}
}

// findProvidersInAll searches the public and the LAN DHT at once. It fails if all searches do.
func (d *DHT) findProvidersInAll(ctx context.Context, c cid.Cid, found chan<- peer.AddrInfo) error {
	searched := d.searched(ctx)
	errs := make([]error, len(searched))
	var searches sync.WaitGroup
	for i, d := range searched {
		searches.Go(func() { errs[i] = d.findProviders(ctx, c, found) })
	}
	searches.Wait()
	if slices.Contains(errs, nil) {
		return nil
	}
	return errs[0]
}

// findProviders sends providers to found until the lookup and the lookups for
// missing addresses are over.
func (d *DHT) findProviders(ctx context.Context, c cid.Cid, found chan<- peer.AddrInfo) error {
	if !c.Defined() {
		return errors.New("undefined CID")
	}
	d.counts.lookups.Add(1)
	ctx, k, leave, err := d.gate.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	d.awaitJoin(ctx, k)
	alone := k.RoutingTable().Size() == 0
	send := func(p peer.AddrInfo) {
		select {
		case found <- p:
		case <-ctx.Done():
		}
	}
	// A provider that is named without addresses may be named again with them.
	seen := providerSet{yielded: make(map[peer.ID]bool)}
	var searches sync.WaitGroup
	slots := make(chan struct{}, addressLookupsRunning)
	for p := range d.providers(ctx, k, c) {
		if p.ID == d.host.ID() {
			continue
		}
		if len(p.Addrs) == 0 {
			p = k.Host().Peerstore().PeerInfo(p.ID)
		}
		alone = false
		switch {
		case len(p.Addrs) > 0:
			if seen.claim(p.ID) {
				send(p)
			}
		case seen.shouldSearch(p.ID):
			searches.Go(func() {
				p := d.searchAddrs(ctx, k, p, slots)
				if len(p.Addrs) > 0 && seen.claim(p.ID) {
					send(p)
				}
			})
		}
	}
	searches.Wait()
	for _, p := range seen.unclaimed() {
		send(peer.AddrInfo{ID: p})
	}
	if alone && ctx.Err() == nil {
		return d.noPeers()
	}
	return nil
}

// aloneError is ErrNoPeers together with the error of the last attempt to join, for diagnostics.
type aloneError struct{ join error }

func (e *aloneError) Error() string   { return ErrNoPeers.Error() }
func (e *aloneError) Unwrap() []error { return []error{ErrNoPeers, e.join} }

func (d *DHT) noPeers() error {
	if err := d.joinErr.Load(); err != nil && d.alone() {
		return &aloneError{*err}
	}
	return ErrNoPeers
}

// providers yields the providers known to the peers nearest to a CID. If the region is crowded or the node
// cross-checks, it also yields those known to further peers. The caller stops when it has enough.
func (d *DHT) providers(ctx context.Context, k *core, c cid.Cid) iter.Seq[peer.AddrInfo] {
	return func(yield func(peer.AddrInfo) bool) {
		ctx := askOnce(ctx)
		if !d.headStart(ctx, k, c.Hash(), yield) {
			return
		}
		lookup, heard := watchLookup(ctx, keyspace.Of(c.Hash()))
		ended := make(chan struct{})
		near, region := k.FindProvidersAsync(lookup, c, 0), d.regionProviders(ctx, k, c.Hash(), heard, ended)
		others := d.crossCheckProviders(ctx, k, c.Hash(), ended)
		for near != nil || region != nil || others != nil {
			var p peer.AddrInfo
			var more bool
			select {
			case p, more = <-near:
				if !more {
					near = nil
					close(ended)
				}
			case p, more = <-region:
				if !more {
					region = nil
				}
			case p, more = <-others:
				if !more {
					others = nil
				}
			}
			if more && !yield(p) {
				return
			}
		}
	}
}

// searchAddrs looks a provider's addresses up, when a slot is free.
func (d *DHT) searchAddrs(ctx context.Context, k *core, p peer.AddrInfo, slots chan struct{}) peer.AddrInfo {
	select {
	case slots <- struct{}{}:
	case <-ctx.Done():
		return p
	}
	defer func() { <-slots }()
	ctx, cancel := context.WithTimeout(ctx, addressLookupTimeout)
	defer cancel()
	if found, err := d.findPeer(ctx, k, p.ID); err == nil {
		return found
	}
	return p
}

// providerSet remembers which providers a search has seen, and which it has yielded.
type providerSet struct {
	mu           sync.Mutex // guards the following
	yielded      map[peer.ID]bool
	withoutAddrs int
}

// claim reports whether the caller may yield p. It returns true once for each peer.
func (s *providerSet) claim(p peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.yielded[p] {
		return false
	}
	s.yielded[p] = true
	return true
}

// shouldSearch records a provider without addresses, and reports whether to look them up: only at its first
// mention, and within addressLookupsMax.
func (s *providerSet) shouldSearch(p peer.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, known := s.yielded[p]; known {
		return false
	}
	s.yielded[p] = false
	s.withoutAddrs++
	return s.withoutAddrs <= addressLookupsMax
}

// unclaimed lists the providers for which no address was found.
func (s *providerSet) unclaimed() []peer.ID {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []peer.ID
	for p, claimed := range s.yielded {
		if !claimed {
			all = append(all, p)
		}
	}
	return all
}

// FindPeer returns a peer's addresses. For a connected peer that has not yet sent its listen
// addresses, they are its connections' remote addresses.
func (d *DHT) FindPeer(ctx context.Context, id peer.ID) (peer.AddrInfo, error) {
	var found peer.AddrInfo
	err := d.lookup(ctx, func(ctx context.Context, c *core) (err error) {
		found, err = d.findPeer(ctx, c, id)
		if err != nil || len(found.Addrs) > 0 {
			return err
		}
		for _, conn := range d.host.Network().ConnsToPeer(id) {
			found.Addrs = append(found.Addrs, conn.RemoteMultiaddr())
		}
		if len(found.Addrs) == 0 {
			return ErrNotFound
		}
		return nil
	})
	if err != nil {
		return peer.AddrInfo{}, fmt.Errorf("find peer %s: %w", id, err)
	}
	return found, nil
}

// GetValue returns the best signed record under a key such as "/ipns/NAME" or
// "/pk/ID", where NAME and ID are binary.
func (d *DHT) GetValue(ctx context.Context, key string) ([]byte, error) {
	var value []byte
	err := d.lookup(ctx, func(ctx context.Context, c *core) (err error) {
		value, err = d.getValue(ctx, c, key)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("get value %q: %w", key, err)
	}
	return value, nil
}

// PutValue stores a signed record on the peers closest to its key. It rejects a record that is
// invalid or older than the stored one.
func (d *DHT) PutValue(ctx context.Context, key string, value []byte) error {
	err := d.lookup(ctx, func(ctx context.Context, c *core) error {
		return d.putValue(ctx, c, key, value)
	})
	if err != nil {
		return fmt.Errorf("put value %q: %w", key, err)
	}
	return nil
}

// lookup runs f in the public DHT, and in the LAN DHT if the first has no peers or finds nothing.
func (d *DHT) lookup(ctx context.Context, f func(context.Context, *core) error) (err error) {
	for _, d := range d.searched(ctx) {
		err = d.lookupHere(ctx, f)
		if !errors.Is(err, ErrNoPeers) && !errors.Is(err, ErrNotFound) {
			break
		}
	}
	return err
}

// lookupHere runs f through the gate and translates its error.
func (d *DHT) lookupHere(ctx context.Context, f func(context.Context, *core) error) error {
	d.counts.lookups.Add(1)
	ctx, c, leave, err := d.gate.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	d.awaitJoin(ctx, c)
	err = f(ctx, c)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, kbucket.ErrLookupFailure):
		return ErrNoPeers
	case errors.Is(err, routing.ErrNotFound) && c.RoutingTable().Size() == 0:
		return ErrNoPeers
	case errors.Is(err, routing.ErrNotFound):
		return ErrNotFound
	default:
		return err
	}
}

// WaitPeers blocks until the routing table has a peer or ctx ends. It returns [ErrNoPeers] at
// once if the DHT is not running.
func (d *DHT) WaitPeers(ctx context.Context) error {
	ctx, _, leave, err := d.gate.enter(ctx)
	if err != nil {
		return err
	}
	defer leave()
	return poll(ctx, peersPollPeriod, func() bool { return d.primary().tableSize() > 0 })
}
