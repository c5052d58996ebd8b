package gossip

import (
	"bytes"
	"context"
	"io"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/protocol/identify"
	"github.com/multiformats/go-multistream"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// pubsub gives up on a connected peer when a stream cannot be opened, or has broken five times in ten minutes. It
// tries again only when identify reports that the peer speaks gossipsub. So that report is repeated to the side
// whose stream is missing.

const (
	// repairPause separates two checks of the streams.
	repairPause = 2 * time.Second
	// repairsMax is how many consecutive checks may try to repair a peer's streams. After that, one in repairsMax does.
	repairsMax = 30
	// pushesMax is how many identify pushes run at a time, each for pushTime at most.
	pushesMax = 16
	pushTime  = 5 * time.Second
)

// repairStreams reopens missing streams with connected peers, until ctx ends.
func (g *Gossip) repairStreams(ctx context.Context) {
	reports, err := g.host.EventBus().Emitter(new(event.EvtPeerProtocolsUpdated))
	if err != nil {
		g.o.Logger.Error("repair gossip streams", "err", err) // only after the host has closed
		return
	}
	defer reports.Close()
	var pushes errgroup.Group
	pushes.SetLimit(pushesMax)
	defer pushes.Wait()
	tick := time.NewTicker(repairPause)
	defer tick.Stop()
	for failed := map[peer.ID]int(nil); ; {
		if !notify.Wait(ctx, tick.C) {
			return
		}
		g.tracer.expireBackoffs()
		failed = g.checkStreams(failed)
		for p, n := range failed {
			switch _, out := g.streams.open(p); {
			case n == 1: // the stream may be on its way
			case n > repairsMax && n%repairsMax != 0:
			case out:
				pushes.TryGo(func() error { return pushIdentity(ctx, g.host, p) }) // a later check sees a failure
			default:
				_ = reports.Emit(event.EvtPeerProtocolsUpdated{Peer: p, Added: g.protocols()}) // it fails only when closed
			}
		}
	}
}

// checkStreams returns the connected peers that lack a stream, each with its number of consecutive failed checks.
func (g *Gossip) checkStreams(before map[peer.ID]int) map[peer.ID]int {
	failed := make(map[peer.ID]int)
	for _, p := range g.host.Network().Peers() {
		in, out := g.streams.open(p)
		if in && out {
			continue
		}
		expected := in || out || g.maySpeak(p)
		if expected && g.discoverer.connected(p) {
			failed[p] = before[p] + 1
		}
	}
	return failed
}

// pushIdentity sends an identify push to one peer; libp2p itself pushes only changes, and to all. A push is the same
// message as an answer, so the host's handler of identify writes it.
func pushIdentity(ctx context.Context, h host.Host, p peer.ID) error {
	request := slices.Concat(frameOf([]byte(multistream.ProtocolID+"\n")), frameOf([]byte(identify.ID+"\n")))
	id, answer, err := h.Mux().Negotiate(struct {
		io.ReadCloser
		io.Writer
	}{io.NopCloser(bytes.NewReader(request)), io.Discard})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "gossip"), pushTime)
	defer cancel()
	s, err := h.NewStream(ctx, p, identify.IDPush)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = s.Reset() })()
	return answer(id, s)
}
