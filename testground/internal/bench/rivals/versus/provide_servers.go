package main

import (
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p-kad-dht/amino"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	libpeer "github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-msgio/pbio"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// quorum is how many servers must have a record for it to count as provided: a majority of its replicas.
const quorum = amino.DefaultBucketSize/2 + 1

// dhtServers is a DHT on loopback that counts what it is sent. Every server knows all others and
// stores nothing, so that the program under test sets the pace.
type dhtServers struct {
	all               []dhtServer
	records, requests atomic.Int64  // ADD_PROVIDER, and all other messages
	provided          chan struct{} // closed when every expected hash has reached a quorum

	mu      sync.Mutex       // guards waiting
	waiting map[string][]int // the servers that have each hash, until they are a quorum
}

type dhtServer struct {
	host host.Host
	info libpeer.AddrInfo
	key  keyspace.Key
}

// openDHTServers starts count servers that expect records of the hashes. The seed decides their IDs, and so
// the regions that chance crowds.
func openDHTServers(count, seed int, hashes []string) (*dhtServers, error) {
	d := &dhtServers{provided: make(chan struct{}), waiting: make(map[string][]int)}
	for _, h := range hashes {
		d.waiting[h] = nil
	}
	random := rand.NewChaCha8([32]byte{byte(seed)})
	for range count {
		key, _, _ := crypto.GenerateEd25519Key(random) // which never runs dry
		h, err := libp2p.New(libp2p.Identity(key), libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableRelay(),
			libp2p.DisableMetrics(), libp2p.ResourceManager(&network.NullResourceManager{}))
		if err != nil {
			return nil, errors.Join(err, d.close())
		}
		d.all = append(d.all, dhtServer{h, *host.InfoFromHost(h), keyspace.Of([]byte(h.ID()))})
	}
	for i, s := range d.all {
		serve := func(s network.Stream) { d.serve(i, s) }
		s.host.SetStreamHandler("/p2pnode/testground/kad/1.0.0", serve)
		s.host.SetStreamHandler("/ipfs/lan/kad/1.0.0", serve) // Kubo's DHT for private addresses
	}
	return d, nil
}

func (d *dhtServers) close() (err error) {
	for _, s := range d.all {
		err = errors.Join(err, s.host.Close())
	}
	return err
}

// addr is where to join.
func (d *dhtServers) addr() string {
	first := d.all[0].info
	return first.Addrs[0].String() + "/p2p/" + first.ID.String()
}

func (d *dhtServers) serve(server int, s network.Stream) {
	defer s.Close()
	r, w := pbio.NewDelimitedReader(s, network.MessageSizeMax), pbio.NewDelimitedWriter(s)
	for {
		var m pb.Message
		if r.ReadMsg(&m) != nil {
			return
		}
		if m.Type == pb.Message_ADD_PROVIDER {
			d.note(server, string(m.Key))
			continue
		}
		d.requests.Add(1)
		m.CloserPeers = pb.RawPeerInfosToPBPeers(d.nearest(keyspace.Of(m.Key)))
		if w.WriteMsg(&m) != nil {
			return
		}
	}
}

func (d *dhtServers) nearest(key keyspace.Key) (infos []libpeer.AddrInfo) {
	order := slices.Clone(d.all)
	slices.SortFunc(order, func(a, b dhtServer) int { return keyspace.CompareDistance(key, a.key, b.key) })
	for _, s := range order[:min(len(order), amino.DefaultBucketSize)] {
		infos = append(infos, s.info)
	}
	return infos
}

func (d *dhtServers) note(server int, hash string) {
	d.records.Add(1)
	d.mu.Lock()
	defer d.mu.Unlock()
	holders, waits := d.waiting[hash]
	switch {
	case !waits || slices.Contains(holders, server):
	case len(holders)+1 < quorum:
		d.waiting[hash] = append(holders, server)
	default:
		delete(d.waiting, hash)
		if len(d.waiting) == 0 {
			close(d.provided)
		}
	}
}

// missing is how many hashes have not reached a quorum.
func (d *dhtServers) missing() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.waiting)
}
