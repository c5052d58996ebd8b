package dht

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/ipfs/go-libdht/kad/key/bitstr"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	kbucket "github.com/libp2p/go-libp2p-kbucket"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/dht/keyspace"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// sweepLookups runs the reprovider's lookups. The reprovider sends a record only to the nearest peers of its key,
// so in a crowded region the honest peers' copies would expire. When a lookup meets a crowd, the node's keys in
// that region are provided again, as they were the first time.
type sweepLookups struct {
	d *DHT
	c *core
}

func (s sweepLookups) GetClosestPeers(ctx context.Context, id string) ([]peer.ID, error) {
	near, err := s.c.GetClosestPeers(ctx, id)
	if err != nil {
		return near, err
	}
	if s.d.pacer.paces(ctx) {
		s.d.pacer.rememberAddrs(near)
	}
	crowd := near
	r, crowded := s.d.crowdedRegion(ctx, s.c, keyspace.Of([]byte(id)), near)
	if !crowded && endsInCluster(near, r.size) {
		// The reprovider looks up prefixes, and may stop before any lookup has come near the crowd.
		last := near[len(near)-1]
		crowd, _ = s.c.GetClosestPeers(ctx, string(last)) // a failed lookup shows no crowd
		r, crowded = s.d.crowdedRegion(ctx, s.c, keyspace.Of([]byte(last)), crowd)
	}
	if crowded {
		s.d.provideAround(ctx, s.c, r, crowd)
	}
	return near, nil
}

// endsInCluster reports whether the last three peers of a lookup lie within half the usual gap
// between two peers. A crowd looks so from afar; by chance, about one lookup in ten does.
func endsInCluster(near []peer.ID, size int) bool {
	if len(near) < replicas {
		return false
	}
	tail := near[len(near)-3:]
	return farthest(keyspace.Of([]byte(tail[0])), tail)*float64(size) < crowdedShare
}

// provideAround provides the CIDs of a region again, except those sent recently.
func (d *DHT) provideAround(ctx context.Context, c *core, r region, crowd []peer.ID) {
	path := fmt.Sprintf("%032b", binary.BigEndian.Uint32(r.key[:]))
	var around []multihash.Multihash
	err := journalKeys{d.journal}.below(ctx, bitstr.Key(path[:r.bits()]), func(e entry) bool {
		if time.Since(e.at) > d.o.ReprovideInterval/2 {
			around = append(around, e.hash)
		}
		return len(around) < backlogPageMax
	})
	if err == nil {
		if len(around) == 0 {
			return
		}
		if d.pacer.paces(ctx) && d.providePaced(ctx, c, r, crowd, around) {
			return
		}
		err = d.journal.add(ctx, around)
	}
	if err != nil && ctx.Err() == nil {
		d.log.Warn("reprovide to the whole region of a possible Sybil cluster", "error", err)
	}
	notify.Send(d.fresh.backlog)
}

// providePaced surveys the subtree that holds a crowded region with paced dials, and sends its peers
// the records. It reports whether they got past the crowd within pacedTimeMax: a crowd that stalls the
// survey must not make records expire.
func (d *DHT) providePaced(ctx context.Context, c *core, r region, crowd []peer.ID, hashes []multihash.Multihash) bool {
	m, err := pb.NewProtocolMessenger(c.MessageSender())
	if err != nil {
		return false // cannot happen without options
	}
	ctx, cancel := context.WithTimeout(ctx, pacedTimeMax)
	defer cancel()
	self := peer.AddrInfo{ID: d.host.ID(), Addrs: c.FilteredAddrs()}
	var mu sync.Mutex  // guards took
	var took []peer.ID // the crowd itself gets the records from the reprovider
	d.survey(ctx, c, region{r.key, replicas << r.bits()}, crowd, func(p peer.ID) {
		for _, h := range hashes {
			if m.PutProviderAddrs(ctx, p, h, self) != nil {
				return
			}
		}
		mu.Lock()
		defer mu.Unlock()
		took = append(took, p)
	})
	if ctx.Err() != nil || len(took) == 0 {
		return false
	}
	for _, h := range hashes {
		key := keyspace.Of(h)
		nearest := kbucket.SortClosestPeers(slices.Concat(crowd, took), key[:])[:replicas]
		d.crowded.note(h, region{key, r.size}.crowdedBy(nearest))
	}
	if err := d.journal.renew(ctx, hashes, time.Now()); err != nil {
		d.log.Warn("journal published provider records", "count", len(hashes), "error", err)
	}
	return true
}
