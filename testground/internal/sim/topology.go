package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// Pair is two peers that connect.
type Pair struct{ A, B *Peer }

// Regular returns a connected graph in which each peer has about degree neighbours. It consists of degree/2 rings,
// rounded up, each through all peers in random order.
func (n *Network) Regular(peers []*Peer, degree int) []Pair {
	var pairs []Pair
	seen := make(map[[2]int]bool)
	if len(peers) < 2 {
		return nil
	}
	for range (degree + 1) / 2 {
		order := n.rng.Perm(len(peers))
		for i := range order {
			a, b := order[i], order[(i+1)%len(order)]
			if k := [2]int{min(a, b), max(a, b)}; a != b && !seen[k] {
				seen[k] = true
				pairs = append(pairs, Pair{peers[a], peers[b]})
			}
		}
	}
	return pairs
}

// Dialable is Regular for peers of which some may be behind NAT. Each of those dials degree of the others.
func (n *Network) Dialable(peers []*Peer, degree int) ([]Pair, error) {
	public := slices.DeleteFunc(slices.Clone(peers), (*Peer).behindNAT)
	if len(public) == 0 && len(peers) > 1 {
		return nil, errors.New("connect peers: all are behind NAT, so none accepts a connection")
	}

	pairs := n.Regular(public, degree)
	for _, p := range peers {
		if !p.behindNAT() {
			continue
		}
		for _, i := range n.rng.Perm(len(public))[:min(degree, len(public))] {
			pairs = append(pairs, Pair{p, public[i]})
		}
	}
	return pairs, nil
}

func (p *Peer) behindNAT() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.o.Line.NoInbound || p.home
}

const (
	// connectTries is how often a pair tries to connect. On a slow or lossy line, a QUIC handshake times out when it
	// competes with others.
	connectTries = 4
	connectPause = 10 * time.Second // longer than libp2p's dial backoff
)

// Connect connects pairs of running peers.
func (n *Network) Connect(ctx context.Context, pairs []Pair) error {
	var tasks errgroup.Group
	for _, p := range pairs {
		tasks.Go(func() error {
			if err := p.connect(ctx); err != nil {
				return fmt.Errorf("connect %s to %s: %w", p.A, p.B, err)
			}
			return nil
		})
	}
	return tasks.Wait()
}

func (p Pair) connect(ctx context.Context) error {
	for try := 1; ; try++ {
		err := p.A.Connect(ctx, p.B)
		if err == nil || try == connectTries || ctx.Err() != nil {
			return err
		}
		time.Sleep(connectPause)
	}
}
