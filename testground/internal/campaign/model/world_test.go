//go:build campaign

package model

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"

	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/node"
)

// Durations are virtual, so load cannot use them up.
const (
	latency    = 5 * time.Millisecond
	settleTime = 200 * time.Millisecond // many round trips
	// patience bounds what must succeed. It spans several of the periodic pulls of documents.
	patience = 3 * time.Minute
	// denialTime is how long an attempt that must fail goes on.
	denialTime = 5 * time.Second
)

const networkName = "model"

// world is one run: the nodes, their network and the model.
type world struct {
	*runner
	t      *testing.T
	dir    string
	fabric *fabric.Fabric

	owner, holder *member
	stranger      *outsider
	devices       []*device // all that were ever started
	keeper        *device   // nil until a step needs it

	tickets   []*ticket         // all that were ever issued
	unissued  pieces            // blocks of shares that were killed before they had a ticket
	known     pieces            // blocks whose CIDs the stranger may have heard
	secrets   []secret          // what the stranger must never receive, besides blocks
	sequences map[string]uint64 // the last of each IPNS name
	serial    int               // numbers folders and edits
}

func newWorld(t *testing.T, r *runner) *world {
	f := fabric.New(fabric.Options{Seed: 1, Latency: func(_, _ netip.Addr) time.Duration { return latency }})
	w := &world{runner: r, t: t, dir: t.TempDir(), fabric: f, unissued: make(pieces), known: make(pieces), sequences: make(map[string]uint64)}
	w.owner, w.holder = newMember(w, owner, "20.1.0.1"), newMember(w, holder, "20.2.0.1")
	w.stranger = &outsider{world: w}
	return w
}

func (w *world) start() {
	w.stranger.start()
	w.owner.start()
	w.holder.start()
	w.createDocument()
}

func (w *world) close() {
	nodes := []*node.Node{w.owner.node, w.holder.node, w.stranger.asker, w.stranger.listener}
	for _, d := range w.devices {
		nodes = append(nodes, d.Node)
	}
	for _, n := range nodes {
		if n == nil {
			continue
		}
		if err := n.Close(); err != nil {
			w.t.Error(err)
		}
	}
	w.fabric.Close()
}

func (w *world) members() []*member { return []*member{w.owner, w.holder} }

func (w *world) member(actor string) *member {
	if actor == holder {
		return w.holder
	}
	return w.owner
}

// choose returns the step's file, or the next one to which its operation applies.
func (w *world) choose(m *member, s step) (*file, bool) {
	for i := range w.files {
		if f := w.files[(s.file+i)%len(w.files)]; s.op.applies == nil || s.op.applies(m, f) {
			return f, true
		}
	}
	return nil, false
}

// networked returns the options of a node at addr.
func (w *world) networked(addr netip.Addr, transport libp2p.Option) node.Options {
	return node.Options{
		Network: networkName, NoMDNS: true, Listen: []string{w.fabric.Listen(netip.AddrPortFrom(addr, 4101))},
		Libp2p: []libp2p.Option{transport, libp2p.DisableIdentifyAddressDiscovery(), libp2p.ForceReachabilityPublic()},
	}
}

func (w *world) ctx() context.Context { return w.t.Context() }

func (w *world) within(d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(w.ctx(), d)
}

// settle lets messages arrive, and returns when every goroutine is idle.
func (w *world) settle() {
	time.Sleep(settleTime)
	synctest.Wait()
}

func (w *world) next() int {
	w.serial++
	return w.serial
}

// newPath returns an unused name in the run's folder.
func (w *world) newPath(kind string) string {
	return fmt.Sprintf("%s%c%s-%d", w.dir, os.PathSeparator, kind, w.next())
}
