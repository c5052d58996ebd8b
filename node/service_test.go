package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/testbed"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
)

// connected returns the two ends of a connection from a client to a server.
func connected(t testing.TB, client, server *node.Node) (dialled, accepted net.Conn) {
	l := must.Get(server.Listen("test"))
	defer l.Close()
	return must.Get(client.Dial(t.Context(), server.Addrs()[0], "test")), must.Get(l.Accept())
}

func TestHTTPReachesAPeerByItsID(t *testing.T) {
	hub := online(t, node.Options{})
	server := online(t, node.Options{Bootstrap: hub.Addrs()[:1]})
	go http.Serve(must.Get(server.Listen("web")), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, r.RemoteAddr) }))
	testbed.Await(t, time.Minute, "the server in the hub's table", func() bool { return hub.Stats().DHT.TableSize == 1 })

	client := online(t, node.Options{Bootstrap: hub.Addrs()[:1]})
	dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return client.Dial(ctx, addr, "web") }
	answer := must.Get((&http.Client{Transport: &http.Transport{DialContext: dial}}).Get("http://" + server.ID().String()))
	defer answer.Body.Close()
	if got := string(must.Get(io.ReadAll(answer.Body))); got != client.ID().String() {
		t.Errorf("the server takes the client for %q", got)
	}
}

func TestDialSaysWhyItFails(t *testing.T) {
	hub, stranger := online(t, node.Options{}), online(t, node.Options{})
	n := online(t, node.Options{Bootstrap: hub.Addrs()[:1]})
	for to, want := range map[string]error{
		hub.ID().String(): node.ErrRefused, stranger.ID().String(): node.ErrPeerNotFound, "example.org:80": node.ErrAddress, "": node.ErrAddress,
	} {
		if _, err := n.Dial(t.Context(), to, "web"); !errors.Is(err, want) {
			t.Errorf("dial %q: got %v, want %v", to, err, want)
		}
	}
}

func TestPauseAndBansEndConnections(t *testing.T) {
	for want, end := range map[error]func(n, other *node.Node) error{
		node.ErrOffline: func(n, _ *node.Node) error { return n.Pause() },
		node.ErrBanned:  func(n, other *node.Node) error { return n.BanPeer(t.Context(), other.ID()) },
		node.ErrClosed:  func(n, _ *node.Node) error { return n.Close() },
	} {
		client, server := online(t, node.Options{}), online(t, node.Options{})
		dialled, accepted := connected(t, client, server)
		must.Succeed(t, end(server, client))
		if _, err := io.ReadAll(dialled); !errors.Is(err, node.ErrReset) {
			t.Errorf("%v: the client's read has ended with %v", want, err)
		}
		if _, err := io.ReadAll(accepted); err == nil {
			t.Errorf("%v: the server has read an EOF", want)
		}

		must.Get(client.Listen("back"))
		if _, err := server.Dial(t.Context(), client.Addrs()[0], "back"); !errors.Is(err, want) {
			t.Errorf("dial: got %v, want %v", err, want)
		}
	}
}

func TestFullListenerLeavesRoomForFiles(t *testing.T) {
	server := online(t, node.Options{})
	must.Get(server.Listen("web"))
	for range 8 {
		client := online(t, node.Options{})
		for range 128 {
			must.Get(client.Dial(t.Context(), server.Addrs()[0], "web"))
		}
	}

	late := online(t, node.Options{})
	if _, err := late.Dial(t.Context(), server.Addrs()[0], "web"); !errors.Is(err, node.ErrBusy) {
		t.Errorf("connection 1,025: got %v, want ErrBusy", err)
	}
	if got := read(t, t.Context(), late, addText(t, server, "file", node.AddOptions{})); string(got) != "file" {
		t.Errorf("read %q", got)
	}
}

func TestOutsiderReachesNoService(t *testing.T) {
	public := standIn(t)
	sharer, receiver := unrelayed(t, node.Options{}), unrelayed(t, node.Options{Network: "other"})
	must.Get(sharer.Listen("web"))
	given := parsed(t, shared(t, sharer, []byte("for the receiver"), node.ShareOptions{Internet: true}))
	testbed.Await(t, time.Minute, "provider record of the ticket's key", func() bool { return hasProvider(t, public, given.Secret.Key()) })
	must.Get(receiver.OpenTicket(t.Context(), given.String()))

	for _, outsider := range []*node.Node{public, receiver} {
		if _, err := outsider.Dial(t.Context(), sharer.Addrs()[0], "web"); !errors.Is(err, node.ErrRefused) {
			t.Errorf("an outsider's dial has ended with %v", err)
		}
	}
}

func TestFindYieldsOnlyPeersThatAnswer(t *testing.T) {
	for _, name := range []string{"test", node.DefaultNetwork} { // the latter hashes the keys of content again
		hub := online(t, node.Options{Network: name})
		o := node.Options{Network: name, Bootstrap: hub.Addrs()[:1], NoDHTServer: true}
		var workers []*node.Node
		var stops []func()
		for range 4 {
			w := online(t, o)
			workers, stops = append(workers, w), append(stops, must.Get(w.Advertise("jobs")))
			testbed.Await(t, time.Minute, "the provider record", func() bool { return w.Stats().DHT.Provided == 1 })
		}
		must.Succeed(t, workers[0].Close())
		stops[1]()
		must.Get(workers[2].GC(t.Context(), node.GCOptions{}))
		if stopped, collected := workers[1].Stats().DHT.Provided, workers[2].Stats().DHT.Provided; stopped != 0 || collected != 1 {
			t.Errorf("%d records are renewed after stop, and %d after a collection", stopped, collected)
		}

		var found []peer.ID
		for p, err := range online(t, o).Find(t.Context(), "jobs") {
			found = append(found, must.Get(p, err))
		}
		if len(found) != 2 || !slices.Contains(found, workers[2].ID()) || !slices.Contains(found, workers[3].ID()) {
			t.Errorf("found %v, want %v and %v", found, workers[2].ID(), workers[3].ID())
		}
	}
}

func TestHostNeedsTheReposKey(t *testing.T) {
	dir := t.TempDir()
	key, _, err := crypto.GenerateEd25519Key(nil)
	must.Succeed(t, err)
	h := must.Get(libp2p.New(libp2p.Identity(key), libp2p.NoListenAddrs))
	defer h.Close()
	ways := []node.Options{{Repo: dir, Host: h}, {Repo: dir, Listen: []string{}, Libp2p: []libp2p.Option{libp2p.Identity(key)}}}
	for _, o := range ways {
		if _, err := node.Open(t.Context(), o); err == nil || !strings.Contains(err.Error(), filepath.Join(dir, "key")) {
			t.Fatalf("Open has ended with %v", err)
		}
	}

	must.Succeed(t, os.WriteFile(filepath.Join(dir, "key"), must.Get(crypto.MarshalPrivateKey(key)), 0o600))
	for _, o := range ways {
		n := online(t, o)
		if n.ID() != h.ID() || n.Host().ID() != h.ID() {
			t.Errorf("the node is %s, want %s", n.ID(), h.ID())
		}
		n.Close()
	}
}

// BenchmarkConn prints the rate of a connection beside that of a bare stream of the same hosts, and of a socket.
func BenchmarkConn(b *testing.B) {
	for _, listen := range []string{"/ip4/127.0.0.1/tcp/0", "/ip4/127.0.0.1/udp/0/quic-v1"} {
		o := node.Options{Listen: []string{listen}, NoBrowsers: true}
		client, server := online(b, o), online(b, o)
		dialled, accepted := connected(b, client, server)

		streams := make(chan network.Stream)
		server.Host().SetStreamHandler("/bare", func(s network.Stream) { streams <- s })
		bare := must.Get(client.Host().NewStream(b.Context(), server.ID(), "/bare"))
		must.Get(bare.Write(nil))
		bareEnd := <-streams

		l := must.Get(net.Listen("tcp", "127.0.0.1:0"))
		socket, socketEnd := must.Get(net.Dial("tcp", l.Addr().String())), must.Get(l.Accept())
		b.Cleanup(func() { l.Close(); socket.Close(); socketEnd.Close() })

		for _, size := range []int{1 << 10, 64 << 10} {
			b.Run(fmt.Sprintf("%s/%dKiB", filepath.Base(strings.TrimSuffix(listen, "/0")), size>>10), func(b *testing.B) {
				const total = 32 << 20
				var ours, stream, limit time.Duration
				for b.Loop() {
					ours += timeCopy(dialled, accepted, size, total)
					stream += timeCopy(bare, bareEnd, size, total)
					limit += timeCopy(socket, socketEnd, size, total)
				}
				for unit, took := range map[string]time.Duration{"ours-MB/s": ours, "stream-MB/s": stream, "socket-MB/s": limit} {
					b.ReportMetric(float64(b.N)*total/1e6/took.Seconds(), unit)
				}
				b.ReportMetric(stream.Seconds()/ours.Seconds(), "of-stream")
			})
		}
	}
}

// timeCopy returns how long total bytes take from w to r, in calls of the given size.
func timeCopy(w io.Writer, r io.Reader, size, total int) time.Duration {
	began := time.Now()
	go func() {
		for piece, sent := make([]byte, size), 0; sent < total; sent += size {
			must.Get(w.Write(piece))
		}
	}()
	for piece, got := make([]byte, size), 0; got < total; {
		got += must.Get(r.Read(piece))
	}
	return time.Since(began)
}
