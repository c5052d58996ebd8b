package dht

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/ipfs/go-libdht/kad/key/bitstr"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// subtreeBitsMax bounds the cross-checks of one round of reproviding, whatever size the network seems to have.
const subtreeBitsMax = 12

// crossCheckProviders streams the providers that a cross-check finds. The cross-check begins when the ordinary
// lookup has ended, or after slowLookupTime.
func (d *DHT) crossCheckProviders(ctx context.Context, c *core, hash multihash.Multihash, ended <-chan struct{}) <-chan peer.AddrInfo {
	providers := make(chan peer.AddrInfo)
	onAnswer := func(answer *pb.Message) {
		for _, p := range pb.PBPeersToPeerInfos(answer.ProviderPeers) {
			select {
			case providers <- *p:
			case <-ctx.Done():
			}
		}
	}
	go func() {
		defer close(providers)
		slow, cancel := d.pacer.within(ctx, slowLookupTime)
		defer cancel()
		notify.Wait(slow, ended)
		d.crossCheck(ctx, c, pb.NewMessage(pb.Message_GET_PROVIDERS, hash, 0), onAnswer)
	}()
	return providers
}

// reprovideCrossChecked renews the records on the peers that cross-checks find, once per reprovide interval while
// an attack lasts. The reprovider reaches only the nearest peers.
func (d *DHT) reprovideCrossChecked(ctx context.Context, c *core) {
	var last time.Time
	for failures := 0; ctx.Err() == nil; {
		backoff.Sleep(ctx, retryDelay(failures+1, sweepDelay, retryMax))
		now := time.Now().Round(0) // the wall clock goes on while the machine sleeps
		if !d.attacked() || now.Sub(last).Abs() < d.o.ReprovideInterval {
			continue
		}
		due := func(e entry) bool { // old, or published in this run before the attack was noticed
			beforeAttack := last.IsZero() && e.at.Unix() >= d.created.Unix()
			return beforeAttack || now.Sub(e.at) > d.o.ReprovideInterval/2
		}
		if err := d.sendAllCrossChecked(d.newPacedSweep(c, true).pace(ctx), c, due); err != nil {
			d.log.Debug("reprovide past possible Sybils", "error", err)
			failures++
			continue
		}
		last, failures = now, 0
	}
}

// sendAllCrossChecked sends the records that are due, with one cross-check for each subtree of about ten peers. A
// subtree that fails does not hold up the others.
func (d *DHT) sendAllCrossChecked(ctx context.Context, c *core, due func(entry) bool) (failed error) {
	bits := min(region{size: d.networkSize(c)}.bits()+1, subtreeBitsMax)
	for subtree := 0; subtree < 1<<bits && ctx.Err() == nil; subtree++ {
		var hashes []multihash.Multihash
		err := journalKeys{d.journal}.below(ctx, bitstr.Key(fmt.Sprintf("%0*b", bits, subtree)), func(e entry) bool {
			if due(e) {
				hashes = append(hashes, e.hash)
			}
			return true
		})
		if err == nil && len(hashes) > 0 {
			err = d.sendCrossChecked(ctx, c, hashes)
		}
		if err != nil {
			failed = err
		}
	}
	return failed
}

// sendCrossChecked sends the records of neighbouring keys to the peers that a cross-check finds for the first.
func (d *DHT) sendCrossChecked(ctx context.Context, c *core, hashes []multihash.Multihash) error {
	m, err := pb.NewProtocolMessenger(c.MessageSender())
	if err != nil {
		return err
	}
	peers := d.crossCheck(ctx, c, findNode(hashes[0]), nil)
	if len(peers) == 0 {
		return ErrNoPeers
	}
	if d.pacer.paces(ctx) {
		d.pacer.rememberAddrs(peers)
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
