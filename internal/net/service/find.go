package service

import (
	"bytes"
	"context"
	"iter"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

// A provider record outlives its peer by two days, so each peer that a search names is asked whether it still advertises.

const (
	// probesMax is how many peers are asked at once. It is high, so that those which have left delay no live one.
	probesMax = 32
	// probeTime bounds the lookup, dial, hole punch and answer of one peer.
	probeTime = 30 * time.Second
	// findTime is for how long a search without a result is repeated, since the network or the service may be starting.
	findTime  = 5 * time.Second
	findPause = 250 * time.Millisecond
)

// Advertise makes this node answer those who look for a name, until stop is called. The caller provides the key.
func (m *Mux) Advertise(name string) (provided cid.Cid, stop func(), _ error) {
	if name == "" {
		return cid.Undef, nil, errNoName
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.serve(); err != nil {
		return cid.Undef, nil, err
	}

	k := keyOf(nil, name)
	m.advertised[k]++
	return k.cid(), sync.OnceFunc(func() { m.withdraw(k) }), nil
}

func (m *Mux) withdraw(k key) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.advertised[k]--
	if m.advertised[k] == 0 {
		delete(m.advertised, k)
	}
}

func (m *Mux) advertises(k key) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.advertised[k] > 0
}

// Advertises reports whether c is the key of a name that is advertised. m may be nil.
func (m *Mux) Advertises(c cid.Cid) bool {
	hash := c.Hash()
	if m == nil || len(hash) < len(key{}) {
		return false
	}
	k := key(hash[len(hash)-len(key{}):])
	return m.advertises(k) && bytes.Equal(k.cid().Hash(), hash)
}

// Providers is a search for the provider records of a key.
type Providers func(context.Context, cid.Cid) iter.Seq2[peer.AddrInfo, error]

// Find yields each other peer that advertises a name once, as soon as it has confirmed that. An error comes last: that of
// ctx, or that of providers if no peer has answered.
func (m *Mux) Find(ctx context.Context, name string, providers Providers, yield func(peer.ID, error) bool) {
	if name == "" {
		yield("", errNoName)
		return
	}

	for end, pause := time.Now().Add(findTime), findPause; ; pause *= 2 {
		found, more := false, true
		err := m.findOnce(ctx, keyOf(nil, name), providers, func(p peer.ID) bool {
			found, more = true, yield(p, nil)
			return more
		})

		isLast := time.Now().After(end)
		switch {
		case !more:
			return
		case ctx.Err() != nil:
			yield("", ctx.Err())
			return
		case found, isLast && err == nil:
			return
		case isLast:
			yield("", err)
			return
		}
		backoff.Sleep(ctx, min(pause, time.Until(end)))
	}
}

// findOnce asks the candidates of one search, and passes on those that answer until found returns false. It returns the
// error of providers.
func (m *Mux) findOnce(ctx context.Context, k key, providers Providers, found func(peer.ID) bool) error {
	ctx, cancel := context.WithCancel(ctx)
	answered := make(chan peer.ID)
	defer func() {
		cancel()
		for range answered { // until the probes have ended
		}
	}()

	var err error
	go func() {
		defer close(answered)
		err = m.probeAll(ctx, k, providers, answered)
	}()
	for p := range answered {
		if !found(p) {
			return nil
		}
	}
	return err
}

// probeAll sends the peers that advertise a key to answered. Connected peers come first, and need no provider record.
func (m *Mux) probeAll(ctx context.Context, k key, providers Providers, answered chan<- peer.ID) error {
	var probes errgroup.Group
	probes.SetLimit(probesMax)
	defer probes.Wait()
	asked := map[peer.ID]bool{m.o.Host.ID(): true}
	ask := func(p peer.AddrInfo) {
		if asked[p.ID] {
			return
		}
		asked[p.ID] = true
		probes.Go(func() error {
			if m.probe(ctx, p, k) {
				answered <- p.ID
			}
			return nil
		})
	}

	for _, p := range m.neighbours() {
		ask(peer.AddrInfo{ID: p})
	}
	for p, err := range providers(ctx, k.cid()) {
		if err != nil {
			return err
		}
		ask(p)
	}
	return nil
}

// neighbours returns the connected peers that listen or advertise, in a random order, which spreads the load.
func (m *Mux) neighbours() (list []peer.ID) {
	for _, p := range m.o.Host.Network().Peers() {
		if spoken, _ := m.o.Host.Peerstore().FirstSupportedProtocol(p, Protocol); spoken != "" { // "" on an error
			list = append(list, p)
		}
	}
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

// probe reports whether a peer answers that it advertises a key.
func (m *Mux) probe(ctx context.Context, p peer.AddrInfo, k key) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	s, err := m.ask(ctx, nil, p, kindProbe, k)
	if err != nil {
		return false
	}
	_ = s.Close() // the answer is here
	return true
}
