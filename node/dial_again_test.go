package node_test

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// flakyWay forwards TCP to an address, but resets the first connection, as a collision of two dials does.
func flakyWay(t *testing.T, to ma.Multiaddr) ma.Multiaddr {
	l := must.Get(net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}))
	t.Cleanup(func() { l.Close() })
	go func() {
		if first, err := l.AcceptTCP(); err == nil {
			_ = first.SetLinger(0)
			first.Close()
		}
		in, err := l.Accept()
		if err != nil {
			return
		}
		defer in.Close()
		if out, err := manet.Dial(to); err == nil {
			defer out.Close()
			go io.Copy(out, in)
			io.Copy(in, out)
		}
	}()
	return must.Get(manet.FromNetAddr(l.Addr()))
}

// A dialRequest is a call that connects a guest to an owner, at the addresses that obstruct returns.
type dialRequest func(t *testing.T, owner, guest *node.Node, obstruct func(peer.AddrInfo) peer.AddrInfo) error

func dialRequests() map[string]dialRequest {
	createPrivate := func(t *testing.T, owner *node.Node, recovery commit.Card) *replica.Doc {
		return must.Get(docs(t, owner).CreatePrivate(t.Context(), "notes", replica.PrivateOptions{Recovery: recovery}))
	}
	infoOf := func(n *node.Node) peer.AddrInfo { return *must.Get(peer.AddrInfoFromString(n.Addrs()[0])) }
	return map[string]dialRequest{
		"get a file": func(t *testing.T, owner, guest *node.Node, obstruct func(peer.AddrInfo) peer.AddrInfo) error {
			given := parsed(t, shared(t, owner, randomBytes(1, 1000), node.ShareOptions{}))
			given.Peer = obstruct(given.Peer)
			return second(receive(t, guest, given.String()))
		},
		"open a reinstated ticket": func(t *testing.T, _, guest *node.Node, obstruct func(peer.AddrInfo) peer.AddrInfo) error {
			original, saved := node.Options{Repo: t.TempDir()}, node.Options{Repo: t.TempDir()}
			issuer := online(t, original)
			given := parsed(t, shared(t, issuer, randomBytes(1, 1000), node.ShareOptions{}))
			must.Succeed(t, issuer.Close())
			must.Succeed(t, os.CopyFS(saved.Repo, os.DirFS(original.Repo)))
			must.Succeed(t, os.Chmod(filepath.Join(saved.Repo, "key"), 0o600))

			issuer = online(t, original)
			given.Peer = infoOf(issuer)
			must.Get(issuer.Withdraw(t.Context(), given.String()))
			if _, err := receive(t, guest, given.String()); !errors.Is(err, node.ErrWithdrawn) {
				t.Fatalf("withdrawn: %v", err)
			}
			must.Succeed(t, errors.Join(guest.Disconnect(issuer.ID()), issuer.Close()))

			given.Peer = obstruct(infoOf(online(t, saved)))
			return second(receive(t, guest, given.String()))
		},
		"join a document": func(t *testing.T, owner, guest *node.Node, obstruct func(peer.AddrInfo) peer.AddrInfo) error {
			must.Get(docs(t, owner).CreatePublic(t.Context(), "notes"))
			given := must.Get(owner.ShareDoc(t.Context(), "notes", node.DocShareOptions{Role: commit.Write}))
			given.Peer = obstruct(given.Peer)
			return second(guest.JoinDoc(t.Context(), given, ""))
		},
		"join a private document": func(t *testing.T, owner, guest *node.Node, obstruct func(peer.AddrInfo) peer.AddrInfo) error {
			createPrivate(t, owner, newCard())
			given := must.Get(owner.ShareDoc(t.Context(), "notes", node.DocShareOptions{Role: commit.Write}))
			given.Peer = obstruct(given.Peer)
			return second(guest.JoinDoc(t.Context(), given, ""))
		},
		"join through a member": func(t *testing.T, owner, guest *node.Node, obstruct func(peer.AddrInfo) peer.AddrInfo) error {
			createPrivate(t, owner, newCard())
			given := must.Get(owner.ShareDoc(t.Context(), "notes", node.DocShareOptions{Card: new(docs(t, guest).Card())}))
			given.Others = []peer.AddrInfo{obstruct(given.Peer)}
			given.Peer = peer.AddrInfo{ID: online(t, node.Options{}).ID()} // without an address
			return second(guest.JoinDoc(t.Context(), given, ""))
		},
		"link a device": func(t *testing.T, owner, guest *node.Node, obstruct func(peer.AddrInfo) peer.AddrInfo) error {
			given := must.Get(owner.Link(t.Context(), node.LinkOptions{}))
			given.Peer = obstruct(given.Peer)
			return guest.JoinLink(t.Context(), given, "")
		},
		"recover a document": func(t *testing.T, owner, guest *node.Node, obstruct func(peer.AddrInfo) peer.AddrInfo) error {
			key := replica.NewRecoveryKey()
			d := createPrivate(t, owner, key.Card())
			from := []peer.AddrInfo{obstruct(infoOf(owner))}
			_, _, err := guest.RecoverDoc(t.Context(), key, replica.RecoverOptions{Doc: d.ID(), From: from})
			return err
		},
		"greet a neighbour": func(t *testing.T, owner, guest *node.Node, obstruct func(peer.AddrInfo) peer.AddrInfo) error {
			guest.Greet(t.Context(), obstruct(infoOf(owner)))
			if !seesPeer(guest, owner.ID()) {
				return errors.New("not connected")
			}
			return nil
		},
	}
}

// Neighbours find each other by mDNS at the same moment, and two TCP dials that cross both fail. Neither that nor the
// dial backoff that it leaves may fail a request.
func TestRequestsOutlastAFailedDial(t *testing.T) {
	t.Parallel()
	for name, request := range dialRequests() {
		t.Run(name+"/after it", func(t *testing.T) {
			t.Parallel()
			owner, guest := online(t, node.Options{}), online(t, node.Options{})
			must.Succeed(t, request(t, owner, guest, func(p peer.AddrInfo) peer.AddrInfo {
				guest.BackOff(p)
				return p
			}))
		})
		t.Run(name+"/its own", func(t *testing.T) {
			t.Parallel()
			owner, guest := online(t, node.Options{}), online(t, node.Options{})
			must.Succeed(t, request(t, owner, guest, func(p peer.AddrInfo) peer.AddrInfo {
				return peer.AddrInfo{ID: p.ID, Addrs: []ma.Multiaddr{flakyWay(t, p.Addrs[0])}}
			}))
		})
	}
}
