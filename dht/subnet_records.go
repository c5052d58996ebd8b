package dht

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-libdht/kad/key/bitstr"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"
)

// While servers are concentrated in few subnets, records also go to the peers that a subnet lookup finds, and
// searches ask them after the ordinary lookup.

// spreadBitsMax bounds the subnet lookups of one round of reproviding, whatever size the network seems to have.
const spreadBitsMax = 12

// acrossSubnets returns the peers that should have the records of a key besides the nearest.
func (d *DHT) acrossSubnets(ctx context.Context, c *core, key []byte, nearest []peer.ID) []peer.ID {
	if !d.subnets.concentrated() {
		return nil
	}
	return slices.DeleteFunc(d.lookupBySubnet(ctx, c, key, findNode(key)), func(p peer.ID) bool { return slices.Contains(nearest, p) })
}

// subnetProviders are those that a subnet lookup finds. It begins when the ordinary lookup has ended, or has
// gone on for long.
func (d *DHT) subnetProviders(ctx context.Context, c *core, hash multihash.Multihash, ended <-chan struct{}) <-chan peer.AddrInfo {
	providers := make(chan peer.AddrInfo)
	ask := func(step context.Context, m *pb.ProtocolMessenger, p peer.ID) ([]*peer.AddrInfo, error) {
		found, closer, err := m.GetProviders(step, p, hash)
		for _, o := range found {
			select {
			case providers <- *o:
			case <-ctx.Done():
			}
		}
		return closer, err
	}
	go func() {
		defer close(providers)
		slow := time.NewTimer(patience)
		defer slow.Stop()
		select {
		case <-ended:
		case <-slow.C:
		case <-ctx.Done():
			return
		}
		if d.subnets.concentrated() {
			d.lookupBySubnet(ctx, c, hash, ask)
		}
	}()
	return providers
}

// reprovideAcrossSubnets renews, once in each interval, the records on the peers that subnet lookups find.
// The reprovider knows only the nearest.
func (d *DHT) reprovideAcrossSubnets(ctx context.Context, c *core, started time.Time) {
	var last time.Time
	for failures := 0; ctx.Err() == nil; {
		await(ctx, backoff(failures+1, sweepDelay, retryMax), nil)
		now := time.Now().Round(0) // the wall clock goes on while the machine sleeps
		if !d.subnets.concentrated() || now.Sub(last).Abs() < d.o.ReprovideInterval {
			continue
		}
		since := d.subnets.concentratedSince()
		due := func(e entry) bool { // old, or published before the concentration was noticed
			return now.Sub(e.at) > d.o.ReprovideInterval/2 || e.at.Before(since) && e.at.Unix() >= started.Unix()
		}
		if err := d.spreadAll(d.newPacedSweep(c, true).pace(ctx), c, due); err != nil {
			d.log.Debug("reprovide across subnets", "error", err)
			failures++
			continue
		}
		last, failures = now, 0
	}
}

// spreadAll sends the records that are due, with one subnet lookup for each subtree of about ten peers. A
// subtree that fails does not hold up the others.
func (d *DHT) spreadAll(ctx context.Context, c *core, due func(entry) bool) (failed error) {
	bits := min(region{size: d.networkSize(c)}.bits()+1, spreadBitsMax)
	for subtree := 0; subtree < 1<<bits && ctx.Err() == nil; subtree++ {
		var hashes []multihash.Multihash
		err := journalKeys{d.journal}.below(ctx, bitstr.Key(fmt.Sprintf("%0*b", bits, subtree)), func(e entry) bool {
			if due(e) {
				hashes = append(hashes, e.hash)
			}
			return true
		})
		if err == nil && len(hashes) > 0 {
			err = d.spread(ctx, c, hashes)
		}
		if err != nil {
			failed = err
		}
	}
	return failed
}

// spread sends the records of neighbouring keys to the peers that a subnet lookup finds for the first.
func (d *DHT) spread(ctx context.Context, c *core, hashes []multihash.Multihash) error {
	m, err := pb.NewProtocolMessenger(c.MessageSender())
	if err != nil {
		return err
	}
	peers := d.lookupBySubnet(ctx, c, hashes[0], findNode(hashes[0]))
	if len(peers) == 0 {
		return ErrNoPeers
	}
	if d.pacer.paces(ctx) {
		d.pacer.keep(peers)
	}
	ctx, cancel := context.WithTimeout(ctx, pacedTimeMax) // a slow reader must not make other records expire
	defer cancel()
	self := peer.AddrInfo{ID: d.host.ID(), Addrs: c.FilteredAddrs()}
	var tasks sync.WaitGroup
	for _, p := range peers {
		tasks.Go(func() {
			for _, h := range hashes {
				if m.PutProviderAddrs(ctx, p, h, self) != nil {
					return // the others have them
				}
			}
		})
	}
	tasks.Wait()
	return nil
}
