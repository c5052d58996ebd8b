package node_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/ipfs/go-cid"
	kad "github.com/libp2p/go-libp2p-kad-dht"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// standIn returns a node that stands for the public network, and makes it the built-in bootstrapper. The test must
// not be parallel.
func standIn(t *testing.T) *node.Node {
	t.Helper()
	public := unrelayed(t, node.Options{Network: "ipfs"})
	unrelayed(t, node.Options{Network: "ipfs", Bootstrap: public.Addrs()})
	testbed.Await(t, time.Minute, "DHT of the stand-in", func() bool { return public.Stats().DHT.TableSize > 0 })
	kad.DefaultBootstrapPeers = []ma.Multiaddr{ma.StringCast(public.Addrs()[0])}
	t.Cleanup(func() { kad.DefaultBootstrapPeers = nil })
	return public
}

// unrelayed returns a node whose tickets wait for no relay.
func unrelayed(t *testing.T, o node.Options) *node.Node {
	t.Helper()
	o.NoNATTraversal = true
	return online(t, o)
}

func seesPeer(n *node.Node, p peer.ID) bool {
	return slices.ContainsFunc(n.Peers(), func(info node.PeerInfo) bool { return info.ID == p.String() })
}

// fetchesSoon reports whether a node gets a block from its connected peers. A slow machine can only make it false.
func fetchesSoon(t *testing.T, n *node.Node, c cid.Cid) bool {
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	f, err := n.OpenFile(ctx, unixfs.Path{Root: c})
	if err == nil {
		must.Succeed(t, f.Close())
	}
	return err == nil
}

func TestInternetTicketOpensNothingElse(t *testing.T) {
	public := standIn(t)
	sharer, member, receiver := unrelayed(t, node.Options{}), unrelayed(t, node.Options{}), unrelayed(t, node.Options{Network: "other"})
	pin, publicPin := addText(t, sharer, "pinned", node.AddOptions{}), addText(t, public, "public", node.AddOptions{})
	receiverPin := addText(t, receiver, "the receiver's", node.AddOptions{})
	ownTopic, err := sharer.Gossip().Join("news", nil)
	must.Succeed(t, err)
	_, err = ownTopic.Subscribe()
	must.Succeed(t, err)
	shared(t, sharer, []byte("by an ordinary ticket"), node.ShareOptions{})
	if seesPeer(public, sharer.ID()) {
		t.Fatal("the public network was contacted without an internet ticket")
	}

	data := randomBytes(1, 1<<20)
	given := parsed(t, shared(t, sharer, data, node.ShareOptions{Internet: true}))
	testbed.Await(t, time.Minute, "provider record of the ticket's key", func() bool { return hasProvider(t, public, given.Secret.Key()) })
	given.Peer.Addrs = nil // as if its relays had gone
	s, err := receiver.OpenTicket(t.Context(), given.String())
	must.Succeed(t, err)
	if !bytes.Equal(read(t, t.Context(), receiver, s.Cid), data) {
		t.Error("the receiver got another file")
	}

	for name, c := range map[string]cid.Cid{"the pin": pin, "the share": s.Cid, "the receiver's pin": receiverPin} {
		if hasProvider(t, public, c) || fetchesSoon(t, public, c) {
			t.Errorf("the public network has found %s", name)
		}
	}
	if fetchesSoon(t, receiver, pin) || fetchesSoon(t, sharer, receiverPin) || fetchesSoon(t, sharer, publicPin) {
		t.Error("a pin has crossed the border")
	}
	if st := sharer.Stats(); st.DHT.TableSize > 0 || st.Gossip.Peers > 0 {
		t.Errorf("outsiders are in the sharer's network: %+v, %+v", st.DHT, st.Gossip)
	}
	must.Succeed(t, member.Connect(t.Context(), sharer.Addrs()[0]))
	if got := read(t, t.Context(), member, pin); string(got) != "pinned" {
		t.Errorf("a member got %q", got)
	}

	must.Succeed(t, sharer.Unshare(t.Context(), s.Cid))
	testbed.Await(t, time.Minute, "end of the visit", func() bool { return !seesPeer(sharer, public.ID()) })
	if !seesPeer(sharer, member.ID()) {
		t.Error("the member was disconnected too")
	}
}

// hasProvider is false too while the node has no peer to ask.
func hasProvider(t *testing.T, n *node.Node, c cid.Cid) bool {
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	for _, err := range n.FindProviders(ctx, c) {
		return err == nil
	}
	return false
}

func TestInternetTicketOutlivesRestartUntilItExpires(t *testing.T) {
	public, o := standIn(t), node.Options{Repo: t.TempDir()}
	sharer := unrelayed(t, o)
	root := parsed(t, shared(t, sharer, []byte("hello"), node.ShareOptions{Internet: true})).Root
	must.Succeed(t, sharer.Close())
	sharer = unrelayed(t, o)
	testbed.Await(t, time.Minute, "visit after the restart", func() bool { return seesPeer(sharer, public.ID()) })
	addText(t, sharer, "brief", node.AddOptions{Share: &node.ShareOptions{Internet: true, Expires: time.Now().Add(2 * time.Second)}})
	must.Succeed(t, sharer.Unshare(t.Context(), root))
	testbed.Await(t, time.Minute, "end of the visit", func() bool { return !seesPeer(sharer, public.ID()) })
	shared(t, sharer, []byte("again"), node.ShareOptions{Internet: true})
	testbed.Await(t, time.Minute, "second visit", func() bool { return seesPeer(sharer, public.ID()) })
}

func TestInternetDocumentSyncsAfterRestarts(t *testing.T) {
	testbed.Long(t)
	public := standIn(t)
	ownerOptions, guestOptions := node.Options{Repo: t.TempDir()}, node.Options{Repo: t.TempDir(), Network: "other"}
	owner, guest := unrelayed(t, ownerOptions), unrelayed(t, guestOptions)
	open := func(n *node.Node) *replica.Doc {
		d, err := docs(t, n).Open(t.Context(), "notes")
		must.Succeed(t, err)
		return d
	}
	set := func(n *node.Node, key string) {
		_, err := open(n).Update(t.Context(), func(tx *crdt.Tx) error { tx.Set(key, 1); return nil })
		must.Succeed(t, err)
	}
	_, err := docs(t, owner).CreatePublic(t.Context(), "notes")
	must.Succeed(t, err)
	given, err := owner.ShareDoc(t.Context(), "notes", node.DocShareOptions{Role: commit.Write, Internet: true})
	must.Succeed(t, err)
	_, err = guest.JoinDoc(t.Context(), given, "notes")
	must.Succeed(t, err)
	set(guest, "a")
	eventually(t, open(owner), `{"a":1}`)

	must.Succeed(t, errors.Join(owner.Close(), guest.Close()))
	owner = unrelayed(t, ownerOptions) // at another port
	set(owner, "b")
	testbed.Await(t, time.Minute, "visit after the restart", func() bool { return seesPeer(owner, public.ID()) })
	guest = unrelayed(t, guestOptions)
	eventually(t, open(guest), `{"a":1,"b":1}`)
	if st := owner.Stats(); st.DHT.TableSize > 0 || st.Gossip.Peers > 0 {
		t.Errorf("outsiders are in the owner's network: %+v, %+v", st.DHT, st.Gossip)
	}

	must.Succeed(t, docs(t, owner).Forget(t.Context(), "notes"))
	testbed.Await(t, time.Minute, "end of the visit", func() bool { return !seesPeer(owner, public.ID()) })
}

func TestInternetNeverWithKey(t *testing.T) {
	key := make([]byte, 32)
	if _, err := node.Open(t.Context(), node.Options{PSK: key, Internet: true}); !errors.Is(err, node.ErrNetwork) {
		t.Errorf("open with a key and Internet: got %v", err)
	}
	standIn(t)
	text := shared(t, unrelayed(t, node.Options{}), []byte("hello"), node.ShareOptions{Internet: true})
	if _, err := unrelayed(t, node.Options{PSK: key}).OpenTicket(t.Context(), text); !errors.Is(err, node.ErrNetwork) {
		t.Errorf("open an internet ticket with a key: got %v", err)
	}
}

func TestInternetBootstrapIsNeededOnlyOnce(t *testing.T) {
	t.Parallel()
	entrance := unrelayed(t, node.Options{Network: "ipfs"})
	other := unrelayed(t, node.Options{Network: "ipfs", Bootstrap: entrance.Addrs()})
	testbed.Await(t, time.Minute, "DHT of the stand-in", func() bool { return entrance.Stats().DHT.TableSize > 0 })
	o := node.Options{Repo: t.TempDir(), InternetBootstrap: entrance.Addrs()}
	sharer := unrelayed(t, o)
	share := func(text string) {
		key := parsed(t, shared(t, sharer, []byte(text), node.ShareOptions{Internet: true})).Secret.Key()
		testbed.Await(t, time.Minute, text+" provider record", func() bool { return seesPeer(sharer, other.ID()) && hasProvider(t, other, key) })
	}
	share("first")
	pin := addText(t, sharer, "pinned", node.AddOptions{})
	must.Succeed(t, entrance.Close())
	unrelayed(t, node.Options{Network: "ipfs", Bootstrap: other.Addrs()}) // a lookup needs a peer
	// The entrance had the first record before the other peer was in the routing table. This one proves that it is.
	share("second")
	must.Succeed(t, sharer.Close())
	sharer = unrelayed(t, o)
	share("third")
	if sharer.Stats().DHT.TableSize > 0 || fetchesSoon(t, other, pin) {
		t.Error("a remembered peer is no outsider")
	}
}
