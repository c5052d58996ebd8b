package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/dht"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// cafeRoundTrip is long enough that timers and bandwidth are small beside it.
const cafeRoundTrip = 100 * time.Millisecond

// A cafe is a simulated local network. Each node meets the earlier ones without naming them, as by mDNS.
type cafe struct {
	t      *testing.T
	fabric *fabric.Fabric
	hosts  int
	addrs  []string
}

func inCafe(t *testing.T, test func(*testing.T, *cafe)) {
	synctest.Test(t, func(t *testing.T) {
		f := fabric.New(fabric.Options{Latency: func(_, _ netip.Addr) time.Duration { return cafeRoundTrip / 2 }, Seed: 1})
		t.Cleanup(f.Close)
		test(t, &cafe{t: t, fabric: f})
	})
}

// spy returns a new host.
func (c *cafe) spy() spy {
	c.hosts++
	addr := fmt.Sprintf("192.168.7.%d", c.hosts)
	h := must.Get(libp2p.New(c.fabric.NIC(netip.MustParseAddr(addr), fabric.Line{}).Transport(), libp2p.DisableMetrics(),
		libp2p.ListenAddrStrings("/ip4/"+addr+"/tcp/4101"), libp2p.DisableIdentifyAddressDiscovery()))
	c.t.Cleanup(func() { h.Close() })
	return spy{h, new(sync.Mutex), new(bytes.Buffer)}
}

// enter starts a node, by default in the default network, and returns all that it will hear.
func (c *cafe) enter(o node.Options) (*node.Node, spy) {
	s := c.spy()
	o.Host, o.NoMDNS, o.Contacts = s, true, c.addrs
	n := must.Get(node.Open(c.t.Context(), o))
	c.t.Cleanup(func() { must.Succeed(c.t, n.Close()) })
	c.addrs = append(c.addrs, n.Addrs()[0])
	c.pass(10 * time.Second)
	return n, s
}

// enterPlain starts a peer that names CIDs to everyone and lacks the challenge, as release 0.6.0 does.
func (c *cafe) enterPlain(store blockstore.Store) (*exchange.Exchange, *dht.DHT, host.Host) {
	h := c.spy()
	var o dht.Options
	for _, addr := range c.addrs {
		o.Bootstrap = append(o.Bootstrap, addrInfo(c.t, addr))
	}
	d := must.Get(dht.New(h, o))
	x := exchange.New(h, exchange.Options{Store: store, Finder: d})

	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() { must.Do(d.Run(ctx)) })
	running.Go(func() { must.Do(x.Run(ctx)) })
	c.t.Cleanup(func() { cancel(); running.Wait() })
	c.pass(10 * time.Second)
	return x, d, h
}

// pass lets simulated time pass.
func (c *cafe) pass(d time.Duration) { synctest.Sleep(d) }

// album is a folder with a file of several blocks two levels down, and a small one.
type album struct {
	root, film, note cid.Cid
	content          []byte // of the film
}

func addAlbum(t *testing.T, n *node.Node, seed byte, o node.AddOptions) album {
	a, adder := album{content: randomBytes(seed, 3<<20)}, n.NewAdd(o)
	a.film = must.Get(adder.File(t.Context(), "2026/may/film", bytes.NewReader(a.content), 0, time.Time{})).Cid
	a.note = must.Get(adder.File(t.Context(), "note", bytes.NewReader(randomBytes(seed+100, 500)), 0, time.Time{})).Cid
	a.root = must.Get(adder.Commit(t.Context(), nil)).Cid
	return a
}

func blocksOf(t *testing.T, n *node.Node) (cids []cid.Cid) {
	for c, err := range n.Blocks(t.Context()) {
		must.Succeed(t, err)
		cids = append(cids, c)
	}
	return cids
}

func wantUnheard(t *testing.T, s spy, cids ...cid.Cid) {
	t.Helper()
	for _, c := range cids {
		if s.of(c) {
			t.Errorf("the neighbour has heard of %s", c)
		}
	}
}

func nowhere(text string) cid.Cid {
	return must.Get(block.New([]byte(text), block.Prefix{Codec: cid.Raw})).Cid()
}

// Eve serves the DHT, has dialled in, follows a live share of Ann's, and has issued a ticket that Ann holds.
func TestNeighbourHearsNoCID(t *testing.T) {
	inCafe(t, func(t *testing.T, c *cafe) {
		ctx := t.Context()
		ann, _ := c.enter(node.Options{})
		bob, _ := c.enter(node.Options{})
		eve, overheard := c.enter(node.Options{})
		must.Succeed(t, eve.Connect(ctx, ann.Addrs()[0]), adapter.Of(ann).Visit(ctx, eve.Addrs()[0]))
		startFollowing(t, eve, publishText(t, ann, "for Eve", node.ShareOptions{})).await("for Eve")
		startFollowing(t, ann, publishText(t, eve, "for Ann", node.ShareOptions{})).await("for Ann")
		tickets := blocksOf(t, eve)

		own := addAlbum(t, ann, 1, node.AddOptions{})
		must.Succeed(t, ann.Provide(ctx, own.note))
		pinned, cached, forStranger := addAlbum(t, bob, 2, node.AddOptions{}), addAlbum(t, bob, 3, node.AddOptions{}), addAlbum(t, bob, 4, node.AddOptions{})
		must.Succeed(t, pinAll(t, ann, pinned.root))
		must.Get(ann.UpdatePin(ctx, pinned.root, unixfs.Path{Root: addAlbum(t, bob, 5, node.AddOptions{}).root}, nil))
		about(t, ann, cached.root.String())
		for _, err := range ann.List(ctx, unixfs.Path{Root: cached.root}) {
			must.Succeed(t, err)
		}
		read(t, ctx, ann, cached.film)
		read(t, ctx, ann.Public(), forStranger.film)

		missing := nowhere("nobody has this")
		for _, view := range []*node.Node{ann, ann.Public()} {
			if _, err := view.Session(ctx).Get(ctx, missing); !errors.Is(err, block.ErrNotFound) {
				t.Errorf("a block that is nowhere: %v", err)
			}
			providers(t, view, missing)
		}
		about(t, ann, missing.String())
		if err := ann.Offer(ctx, eve.ID(), own.root); !errors.Is(err, node.ErrUnnamed) {
			t.Errorf("an offer to a neighbour: %v", err)
		}
		c.pass(23 * time.Hour) // the records are renewed

		secret := slices.DeleteFunc(slices.Concat(blocksOf(t, ann), blocksOf(t, bob)), func(c cid.Cid) bool { return slices.Contains(tickets, c) })
		wantUnheard(t, overheard, append(secret, missing)...)
		if !overheard.of(cidOfText(t, ann, "for Ann")) || providers(t, eve, own.root) != 1 {
			t.Error("the neighbour hears nothing at all, or cannot find what she names")
		}
	})
}

// Each fetch takes one round trip more than in a named network, where it needs no proof.
func TestNeighboursFetchByCID(t *testing.T) {
	readPath := func(t *testing.T, n *node.Node, root cid.Cid, segments ...string) {
		f := must.Get(n.OpenFile(t.Context(), unixfs.Path{Root: root, Segments: segments}))
		defer f.Close()
		must.Get(io.Copy(io.Discard, f))
	}
	fetches := map[string]func(*testing.T, *node.Node, album){
		"folder":       func(t *testing.T, n *node.Node, a album) { must.Succeed(t, pinAll(t, n, a.root)) },
		"path":         func(t *testing.T, n *node.Node, a album) { readPath(t, n, a.root, "2026", "may", "film") },
		"file inside":  func(t *testing.T, n *node.Node, a album) { readPath(t, n, a.film) },
		"small inside": func(t *testing.T, n *node.Node, a album) { readPath(t, n, a.note) },
		"for stranger": func(t *testing.T, n *node.Node, a album) { readPath(t, n.Public(), a.root, "2026", "may", "film") },
		"block":        func(t *testing.T, n *node.Node, a album) { must.Get(n.Session(t.Context()).Get(t.Context(), a.film)) },
	}
	for name, fetch := range fetches {
		for _, noSwarm := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s,bitswap=%t", name, noSwarm), func(t *testing.T) {
				var took [2]time.Duration
				for i, name := range []string{"named", node.DefaultNetwork} {
					inCafe(t, func(t *testing.T, c *cafe) {
						ann, _ := c.enter(node.Options{Network: name, NoSwarm: noSwarm})
						bob, _ := c.enter(node.Options{Network: name, NoSwarm: noSwarm})
						a := addAlbum(t, ann, 1, node.AddOptions{NoPin: true}) // so it has no provider record
						began := time.Now()
						fetch(t, bob, a)
						took[i] = time.Since(began)
						if s := bob.Stats().Exchange; s.DupBytes+s.Swarm.DupBytes > 1000 {
							t.Errorf("network %s: %d bytes came twice", name, s.DupBytes+s.Swarm.DupBytes)
						}
					})
				}
				more := float64(took[1]-took[0]) / float64(cafeRoundTrip)
				t.Logf("%v in a named network, %v in the default one: %.1f round trips more", took[0], took[1], more)
				if more > 2 {
					t.Error("want at most two")
				}
			})
		}
	}
}

// The nodes of the old version are left out of the fetch, and so are named to the provider.
func TestNeighboursUpdatePin(t *testing.T) {
	for _, keepsOld := range []bool{true, false} {
		inCafe(t, func(t *testing.T, c *cafe) {
			ann, overheard := c.enter(node.Options{})
			bob, _ := c.enter(node.Options{})
			old := addAlbum(t, bob, 1, node.AddOptions{})
			if keepsOld {
				addAlbum(t, ann, 1, node.AddOptions{})
			}
			next := addAlbum(t, ann, 2, node.AddOptions{})

			began := time.Now()
			must.Get(bob.UpdatePin(t.Context(), old.root, unixfs.Path{Root: next.root}, nil))
			if !keepsOld {
				wantUnheard(t, overheard, old.root, old.film)
			} else if took := time.Since(began); took > (3+2)*cafeRoundTrip { // two descriptions show that the films share nothing
				t.Errorf("the update has taken %v", took)
			}
		})
	}
}

// A neighbour that never answers delays no fetch from another, and the failure of one only for a while.
func TestSilentNeighbour(t *testing.T) {
	inCafe(t, func(t *testing.T, c *cafe) {
		ann, _ := c.enter(node.Options{})
		bob, _ := c.enter(node.Options{})
		_, eve := c.enter(node.Options{})
		eve.SetStreamHandler("/p2pnode/neighbour/1", func(network.Stream) {})

		began := time.Now()
		must.Succeed(t, pinAll(t, bob, addAlbum(t, ann, 1, node.AddOptions{}).root))
		if took := time.Since(began); took > 3*cafeRoundTrip {
			t.Errorf("the fetch has taken %v", took)
		}
		if err := pinAll(t, bob, nowhere("nobody has this")); !errors.Is(err, block.ErrNotFound) || time.Since(began) > 15*time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

// The blocks are listed at the first challenge. Later ones are found at once, and removed ones no more.
func TestNeighboursFetchLaterContent(t *testing.T) {
	inCafe(t, func(t *testing.T, c *cafe) {
		ann, _ := c.enter(node.Options{})
		bob, _ := c.enter(node.Options{})
		cem, _ := c.enter(node.Options{})
		read(t, t.Context(), ann, addText(t, bob, "first", node.AddOptions{}))
		read(t, t.Context(), bob, addText(t, ann, "second", node.AddOptions{}))

		a := addAlbum(t, ann, 1, node.AddOptions{})
		read(t, t.Context(), bob, a.film)
		must.Succeed(t, ann.Unpin(t.Context(), a.root))
		must.Get(ann.GC(t.Context(), node.GCOptions{}))
		if !bytes.Equal(read(t, t.Context(), cem, a.film), a.content) {
			t.Error("another file has come from the cache")
		}
		if err := pinAll(t, cem, a.root); !errors.Is(err, block.ErrNotFound) {
			t.Errorf("a collected folder: %v", err)
		}
	})
}

// A neighbour that has one file of a folder serves it, and learns of nothing beside or above it.
func TestProofCoversOnlyBlocksBelow(t *testing.T) {
	for _, noSwarm := range []bool{false, true} {
		inCafe(t, func(t *testing.T, c *cafe) {
			store := blockstore.NewMem()
			ann, _ := c.enter(node.Options{Store: store})
			bob, _ := c.enter(node.Options{NoSwarm: noSwarm})
			eve, overheard := c.enter(node.Options{})
			a := addAlbum(t, ann, 1, node.AddOptions{})
			must.Get(eve.Add(t.Context(), bytes.NewReader(a.content), node.AddOptions{NoPin: true}))
			must.Succeed(t, store.Delete(t.Context(), family(t, ann, a.film)...))

			must.Succeed(t, pinAll(t, bob, a.root))
			wantUnheard(t, overheard, blocksOf(t, ann)...)
		})
	}
}

// A peer that knows the CID of a private block cannot tell that it is here.
func TestChallengeConfirmsNoPrivateBlock(t *testing.T) {
	inCafe(t, func(t *testing.T, c *cafe) {
		ann, overheard := c.enter(node.Options{})
		eve, _ := c.enter(node.Options{})
		a := addAlbum(t, ann, 1, sharedAs("album"))
		if _, err := eve.Session(t.Context()).Get(t.Context(), a.note); !errors.Is(err, block.ErrNotFound) {
			t.Errorf("a private block: %v", err)
		}
		wantUnheard(t, overheard, a.note) // Eve's node sends its want after a proof
	})
}

// Neighbours that fetch the same file exchange its leaves, although neither had a block when they began.
func TestNeighboursFormSwarm(t *testing.T) {
	inCafe(t, func(t *testing.T, c *cafe) {
		ann, _ := c.enter(node.Options{Limits: node.Limits{UpBytesPerSec: 2 << 20}, LimitLAN: true})
		bob, _ := c.enter(node.Options{})
		cem, _ := c.enter(node.Options{})
		const size = 16 << 20
		root := must.Get(ann.Add(t.Context(), bytes.NewReader(randomBytes(1, size)), node.AddOptions{})).Cid
		var pins sync.WaitGroup
		for _, n := range []*node.Node{bob, cem} {
			pins.Go(func() { must.Do(pinAll(t, n, root)) })
		}
		pins.Wait()
		if s := ann.Stats().Exchange; s.BytesOut+s.Swarm.BytesOut > size*3/2 {
			t.Errorf("the seed has sent %d bytes of a file of %d", s.BytesOut+s.Swarm.BytesOut, size)
		}
	})
}

func TestNamedPeerLearnsCIDs(t *testing.T) {
	ways := map[string]func(*cafe, *node.Node) *node.Node{
		"bootstrap": func(c *cafe, friend *node.Node) *node.Node {
			n, _ := c.enter(node.Options{Bootstrap: friend.Addrs()})
			return n
		},
		"peering": func(c *cafe, friend *node.Node) *node.Node {
			n, _ := c.enter(node.Options{Peering: friend.Addrs()})
			return n
		},
		"connect": func(c *cafe, friend *node.Node) *node.Node {
			n, _ := c.enter(node.Options{})
			must.Succeed(c.t, n.Connect(c.t.Context(), friend.Addrs()[0]))
			return n
		},
	}
	for name, way := range ways {
		t.Run(name, func(t *testing.T) {
			inCafe(t, func(t *testing.T, c *cafe) {
				friend, heard := c.enter(node.Options{})
				ann := way(c, friend)
				root := addText(t, ann, "for friends", node.AddOptions{})
				c.pass(10 * time.Second)
				if !heard.of(root) {
					t.Error("the named peer has got no provider record")
				}
				must.Succeed(t, ann.Offer(t.Context(), friend.ID(), root))

				must.Succeed(t, ann.RemovePeering(friend.ID()))
				later := addText(t, ann, "later", node.AddOptions{})
				c.pass(10 * time.Second)
				if got, want := heard.of(later), name != "peering"; got != want {
					t.Errorf("it has heard of a later pin: %t, want %t", got, want)
				}
			})
		})
	}
}

// A peer without the challenge is served what it names, and asked for what its own provider records name.
func TestPlainNeighbour(t *testing.T) {
	inCafe(t, func(t *testing.T, c *cafe) {
		ctx, store := t.Context(), blockstore.NewMem()
		maker := must.Get(node.Open(ctx, node.Options{Offline: true, Store: store}))
		theirs := addAlbum(t, maker, 1, node.AddOptions{})
		must.Succeed(t, maker.Close())
		ann, _ := c.enter(node.Options{})
		own := addAlbum(t, ann, 2, node.AddOptions{})
		x, d, _ := c.enterPlain(store)

		must.Get(x.Session(ctx).Get(ctx, own.note))
		found := false
		for p := range d.FindProviders(ctx, own.root) {
			found = found || p.ID == ann.ID()
		}
		if !found {
			t.Error("a search by the multihash does not find the node")
		}

		must.Succeed(t, d.Provide(ctx, theirs.root))
		c.pass(10 * time.Second)
		must.Succeed(t, pinAll(t, ann, theirs.root))
	})
}

// The records that a repo has published under their multihashes are due at once.
func TestUpgradeRenewsRecordsBlinded(t *testing.T) {
	inCafe(t, func(t *testing.T, c *cafe) {
		hub, _ := c.enter(node.Options{})
		o := node.Options{Store: blockstore.NewMem(), State: dssync.MutexWrap(ds.NewMapDatastore()), Offline: true}
		maker := must.Get(node.Open(t.Context(), o))
		root := addText(t, maker, "from before", node.AddOptions{})
		must.Succeed(t, maker.Close())
		for range 3 { // so that the record is not repeated for want of servers
			c.enter(node.Options{})
		}
		earlier := must.Get(dht.New(c.spy(), dht.Options{Store: o.State, Bootstrap: []peer.AddrInfo{addrInfo(t, hub.Addrs()[0])}}))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		must.Succeed(t, earlier.Run(ctx))

		eve, overheard := c.enter(node.Options{})
		o.Offline = false
		ann, _ := c.enter(o)
		c.pass(2 * time.Minute)
		if done := ann.Stats().DHT.ProvidesDone; done != 1 || providers(t, eve, root) != 1 {
			t.Errorf("%d records were renewed, or a new neighbour finds none", done)
		}
		wantUnheard(t, overheard, root)
	})
}

// Topics and tickets keep their keys, under which earlier releases look.
func TestMeetingKeysAreNotBlinded(t *testing.T) {
	inCafe(t, func(t *testing.T, c *cafe) {
		_, overheard := c.enter(node.Options{})
		ann, _ := c.enter(node.Options{})
		given := parsed(t, shared(t, ann, []byte("by ticket"), node.ShareOptions{}))
		must.Get(must.Get(ann.Gossip().JoinPlain("news")).Subscribe())
		c.pass(time.Minute)
		for name, key := range map[string]cid.Cid{"ticket": given.Secret.Key(), "topic": nowhere("floodsub:news")} {
			if !overheard.of(key) {
				t.Errorf("the key of the %s is not published as it is", name)
			}
		}
	})
}
