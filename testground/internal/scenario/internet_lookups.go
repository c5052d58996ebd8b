package scenario

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/testground/internal/publicnet"
	"github.com/p2pnode/p2pnode/testground/internal/rival"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// A record counts as published when half of its 20 servers have it.
const (
	publishedCopies  = 10
	publishedTimeMax = 2 // seconds, the median
)

// router looks up names and peers.
type router interface {
	// PublishName points the IPNS name of a new key at a CID, and returns the name's key in the DHT.
	PublishName(ctx context.Context, c cid.Cid) (key string, err error)
	GetValue(ctx context.Context, key string) ([]byte, error)
	// FindPeer returns nil once it has connected to a peer by its ID.
	FindPeer(ctx context.Context, p peer.ID) error
}

// tryLookups times the DHT's operations. The owners have public addresses, since stock kad-dht has no relays.
func (s *internetRun) tryLookups(ctx context.Context) error {
	owners, err := s.startOwners(ctx, publicnet.Place{})
	if err != nil {
		return err
	}
	time.Sleep(s.age)
	for trial := range s.Peers {
		owner, reader := owners[trial%len(owners)], owners[(trial+1)%len(owners)]
		data := fmt.Append(nil, "page ", trial)
		c, _ := cid.V1Builder{Codec: cid.Raw, MhType: multihash.SHA2_256}.Sum(data) // SHA-256 is always there
		var provide sync.WaitGroup
		provide.Go(func() {
			s.timed(ctx, "provide", func(ctx context.Context) error { _, err := running[finder](owner).Provide(ctx, data); return err })
		})
		s.timed(ctx, "ten_copies", func(ctx context.Context) error { return s.awaitCopies(ctx, c, owner) })
		provide.Wait()
		if err := s.find(ctx, reader, c, owner); err != nil {
			s.fail("find", err)
		}
		var key string
		s.timed(ctx, "publish_name", func(ctx context.Context) (err error) {
			key, err = running[router](owner).PublishName(ctx, c)
			return err
		})
		s.timed(ctx, "resolve_name", func(ctx context.Context) error { _, err := running[router](reader).GetValue(ctx, key); return err })
		s.timed(ctx, "find_peer", func(ctx context.Context) error { return running[router](reader).FindPeer(ctx, s.public.AnyServer()) })
		time.Sleep(time.Minute) // until the servers have closed these connections
	}
	s.atMost("median_ten_copies_s", s.Measure.Summarize("ten_copies_s").P50, publishedTimeMax)
	return ctx.Err()
}

func (s *internetRun) awaitCopies(ctx context.Context, c cid.Cid, owner *sim.Peer) error {
	for s.public.Copies(c.Hash(), owner.ID()) < publishedCopies {
		if !pauseFor(ctx, pollTime) {
			return ctx.Err()
		}
	}
	return nil
}

// timed measures an operation, whether or not it succeeds.
func (s *internetRun) timed(ctx context.Context, name string, operation func(context.Context) error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	began := time.Now()
	if err := operation(ctx); err != nil {
		s.fail(name, err)
	}
	s.Measure.Add(name+"_s", s.Net.Age(), -1, time.Since(began).Seconds())
}

func (s *internetRun) fail(operation string, err error) {
	s.Logf("%s fails: %v", operation, err)
	s.Measure.Add("failed_lookups", s.Net.Age(), -1, 1)
}

var (
	_ router = ours{}
	_ router = (*rival.Kad)(nil)
)

func (o ours) PublishName(ctx context.Context, c cid.Cid) (string, error) {
	key, err := o.node.GenerateKey(ctx, c.String(), node.KeyOptions{})
	if err != nil {
		return "", err
	}
	_, err = o.node.PublishName(ctx, c.String(), node.PublishOptions{Key: key.Label})
	return "/ipns/" + string(key.ID), err
}

func (o ours) GetValue(ctx context.Context, key string) ([]byte, error) {
	return o.node.GetValue(ctx, key)
}

func (o ours) FindPeer(ctx context.Context, p peer.ID) error {
	_, err := o.node.Identify(ctx, p)
	return err
}
