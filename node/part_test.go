package node_test

import (
	"fmt"
	"io"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// simulated returns a function that starts nodes on one simulated network, in a synctest bubble.
func simulated(t *testing.T) func(addr string, line fabric.Line) *node.Node {
	net := fabric.New(fabric.Options{Latency: func(a, b netip.Addr) time.Duration { return 10 * time.Millisecond }, Seed: 1})
	t.Cleanup(func() { net.Close() })
	return func(addr string, line fabric.Line) *node.Node {
		return online(t, node.Options{Listen: []string{fmt.Sprintf("/ip4/%s/tcp/4101", addr)},
			Libp2p: []libp2p.Option{net.NIC(netip.MustParseAddr(addr), line).Transport(), libp2p.DisableIdentifyAddressDiscovery()}})
	}
}

// afterTheIssuer runs f when Bob has a whole film, its issuer has left, and Cy, on a line, has only the ticket.
func afterTheIssuer(t *testing.T, line fabric.Line, f func(t *testing.T, bob, cy *node.Node, film unixfs.Path)) {
	synctest.Test(t, func(t *testing.T) {
		start := simulated(t)
		ann, bob, cy := start("20.1.0.1", fabric.Line{}), start("20.2.0.1", fabric.Line{}), start("20.3.0.1", line)

		text := shared(t, ann, randomBytes(1, 4<<20), node.ShareOptions{})
		film := must.Get(bob.OpenTicket(t.Context(), text)).Cid
		must.Get(cy.OpenTicket(t.Context(), text))
		read(t, t.Context(), bob, film)
		must.Succeed(t, ann.Close())
		meet(t, cy, bob)
		f(t, bob, cy, unixfs.Path{Root: film})
	})
}

func TestPartDoesNotWaitForPausedReader(t *testing.T) {
	afterTheIssuer(t, fabric.Line{}, func(t *testing.T, bob, cy *node.Node, film unixfs.Path) {
		paused := must.Get(cy.OpenParts(t.Context(), film))
		defer paused.Close()
		must.Get(paused.ReadAt(make([]byte, 1), 0))

		began := time.Now()
		bob.Part(t.Context(), film.Root, nil)
		if took := time.Since(began); took < time.Minute || took > time.Minute+5*time.Second {
			t.Errorf("Bob has stayed for %v, want a minute", took)
		}
	})
}

// One leaf takes more than two minutes on this line.
func TestPartWaitsWhileBytesMove(t *testing.T) {
	afterTheIssuer(t, fabric.Line{Down: 64_000}, func(t *testing.T, bob, cy *node.Node, film unixfs.Path) {
		slow := must.Get(cy.OpenFile(t.Context(), film))
		defer slow.Close()
		done := make(chan error, 1)
		go func() {
			_, err := io.Copy(io.Discard, slow)
			done <- err
		}()
		synctest.Sleep(5 * time.Second)

		bob.Part(t.Context(), film.Root, nil)
		must.Succeed(t, bob.Close(), <-done)
	})
}
