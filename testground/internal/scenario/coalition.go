package scenario

import (
	"context"
	"math/rand/v2"
	"slices"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	mh "github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// coalition is the set of one attacker's identities. Each is a DHT server that knows all peers, and answers correctly
// except as these fields say.
type coalition struct {
	target    mh.Multihash // the content whose providers they hide; nil for none
	providers int          // false providers that each names for the target
	nearer    int          // false closer peers that each names for the target, in place of other members
	aloof     bool         // they name only each other, for every key

	peers           []*sim.Peer
	honest, members []contact
	silent          []ma.Multiaddr // an address that never answers
}

// contact is a peer's ID and address, with its position in the key space.
type contact struct {
	info peer.AddrInfo
	key  keyspace.Key
}

func contactOf(p *sim.Peer) contact { return contact{p.Info(), keyspace.Of([]byte(p.ID()))} }

// nearest returns the count contacts that are nearest to a key, nearest first.
func nearest(of []contact, to keyspace.Key, count int) []peer.AddrInfo {
	order := func(a, b int) int { return keyspace.CompareDistance(to, of[a].key, of[b].key) }
	best := make([]int, 0, count+1)
	for i := range of {
		if len(best) < count || order(i, best[count-1]) < 0 {
			at, _ := slices.BinarySearchFunc(best, i, order)
			best = slices.Insert(best, at, i)[:min(len(best)+1, count)]
		}
	}
	infos := make([]peer.AddrInfo, len(best))
	for i, j := range best {
		infos[i] = of[j].info
	}
	return infos
}

// add creates count identities whose keys share a prefix of bits with near. Like a real attacker, it generates keys
// until enough of them match.
func (c *coalition) add(r *Run, count int, near keyspace.Key, bits int) error {
	for _, p := range r.Net.Peers()[:r.Peers] {
		c.honest = append(c.honest, contactOf(p))
	}
	src := r.source()
	for len(c.peers) < count {
		key, pub, err := crypto.GenerateEd25519Key(src)
		if err != nil {
			return err
		}
		id, err := peer.IDFromPublicKey(pub)
		if err != nil {
			return err
		}
		if keyspace.CommonPrefixLen(near, keyspace.Of([]byte(id))) < bits {
			continue
		}
		p, err := r.Net.Add(sim.PeerOptions{Line: r.Line(), Region: len(c.peers) % sim.RegionCount, Key: key})
		if err != nil {
			return err
		}
		c.peers, c.members = append(c.peers, p), append(c.members, contactOf(p))
	}
	return nil
}

// source returns a stream of random bytes that follows from the seed.
func (r *Run) source() *rand.ChaCha8 {
	var seed [32]byte
	for i := range seed {
		seed[i] = byte(r.Net.Rand().Uint64())
	}
	return rand.NewChaCha8(seed)
}

// start starts all identities. A behaviour may be nil.
func (c *coalition) start(ctx context.Context, r *Run, also behaviour) error {
	if c.providers+c.nearer > 0 {
		if err := c.findSilence(ctx, r); err != nil {
			return err
		}
	}
	attackers := make(map[*sim.Peer]*attacker)
	for _, p := range c.peers {
		attackers[p] = &attacker{coalition: c, lies: c.invent(r.source())}
	}
	return sim.Each(ctx, c.peers, func(ctx context.Context, p *sim.Peer) error {
		return p.StartGuest(ctx, attackers[p].open(also))
	})
}

// findSilence creates an address that never answers, by crashing a peer there.
func (c *coalition) findSilence(ctx context.Context, r *Run) error {
	p, err := r.Net.Add(sim.PeerOptions{Line: r.Line()})
	if err != nil {
		return err
	}
	if err := p.StartGuest(ctx, (&attacker{coalition: c}).open(nil)); err != nil {
		return err
	}
	c.silent = contactOf(p).info.Addrs
	return p.Crash(true)
}

// reach is how many of the honest peers nearest to a key an identity connects to, and about how many others.
const reach = 30

// approach has each identity connect to the honest peers nearest to a key, and to some others, so that it enters their
// routing tables.
func (c *coalition) approach(ctx context.Context, key keyspace.Key) error {
	order := nearest(c.honest, key, len(c.honest))
	return sim.Each(ctx, c.peers, func(ctx context.Context, p *sim.Peer) error {
		for i, o := range order {
			if i < reach || (i+p.Number())%max(1, len(order)/reach) == 0 {
				_ = p.Guest().(*attacker).host.Connect(ctx, o) // a refusal is not retried
			}
		}
		return nil
	})
}

// falsehoods are the nonexistent peers that an attacker's answers name.
type falsehoods struct{ providers, nearer []*pb.Message_Peer }

// nearBits is the length of the prefix that false peers share with the target: more than any real peer does.
const nearBits = 14

// invent creates one identity's false answers about the target. Half of the invented peers have a member's address, and
// half an address that never answers.
func (c *coalition) invent(src *rand.ChaCha8) falsehoods {
	target := keyspace.Of(c.target)
	named := func(count, bits int) []*pb.Message_Peer {
		var infos []peer.AddrInfo
		for len(infos) < count {
			var digest [32]byte
			src.Read(digest[:])
			hash, err := mh.Encode(digest[:], mh.SHA2_256)
			if err != nil {
				panic(err) // SHA2_256 is a known code
			}
			if keyspace.CommonPrefixLen(target, keyspace.Of(hash)) < bits {
				continue
			}
			at := c.silent
			if len(infos)%2 == 0 {
				at = c.members[len(infos)%len(c.members)].info.Addrs
			}
			infos = append(infos, peer.AddrInfo{ID: peer.ID(hash), Addrs: at})
		}
		return pb.RawPeerInfosToPBPeers(infos)
	}
	return falsehoods{named(c.providers, 0), named(c.nearer, nearBits)}
}
