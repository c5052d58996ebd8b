package scenario

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ipfs/go-cid"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	gpb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	mh "github.com/multiformats/go-multihash"
	"google.golang.org/protobuf/proto"

	"github.com/p2pnode/p2pnode/crdt/commit"
	nodegossip "github.com/p2pnode/p2pnode/gossip"
	docwire "github.com/p2pnode/p2pnode/internal/crdt/wire"
	"github.com/p2pnode/p2pnode/internal/exchange/frame"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
	"github.com/p2pnode/p2pnode/testground/internal/sim"
)

// polluter sends garbage of one kind.
type polluter struct {
	kind   string
	topic  string        // for the kinds that are gossiped
	author commit.Author // under whose name commits are forged
	doc    commit.ID
	root   cid.Cid // of the file whose leaves are pulled
	host   *attacker
	joined *nodegossip.Topic
}

// newPolluter prepares the honest peers to receive the garbage: they join its topic, or the first creates its
// document or adds its file.
func newPolluter(ctx context.Context, r *Run, kind string, honest []*sim.Peer) (*polluter, error) {
	p := &polluter{kind: kind}
	switch kind {
	case garbagePull:
		file, err := r.add(ctx, honest[0], junkSize)
		if err != nil {
			return nil, err
		}
		p.root = file.root
	case garbageGossip:
		p.topic = newsName
		for _, o := range honest {
			if _, err := (ours{o.Node()}).subscribe(newsName, judgeNews, func([]byte, peer.ID) {}); err != nil {
				return nil, err
			}
		}
	case garbageCommit:
		docs, err := honest[0].Node().Docs()
		if err != nil {
			return nil, err
		}
		doc, err := docs.CreatePublic(ctx, "what others forge")
		if err != nil {
			return nil, err
		}
		tag := docwire.Topic(doc.ID())
		p.topic = "crdt/" + hex.EncodeToString(tag[:])
		p.doc, p.author = doc.ID(), docs.Author()
	}
	return p, nil
}

// prepare sets up the protocols that the attacker needs.
func (p *polluter) prepare(ctx context.Context, a *attacker) error {
	p.host = a
	for _, id := range []protocol.ID{wire.Protocol120, frame.Protocol} {
		a.serve(ctx, id, discard)
	}
	if p.topic == "" {
		return nil
	}
	g, err := nodegossip.New(a.host, nodegossip.Options{Network: "sim"})
	if err != nil {
		return err
	}
	if p.joined, err = g.Join(p.topic, nil); err != nil {
		return err
	}
	if _, err := p.joined.Subscribe(); err != nil {
		return err
	}
	a.tasks.Go(func() { _ = g.Run(ctx) }) // the attacker's errors do not matter
	return nil
}

// pollute periodically sends garbage, and redials when it is disconnected. It returns the number of items until the
// first disconnect, the number of later tries after which it was connected again, and the number of all tries.
func (p *polluter) pollute(ctx context.Context, from, to *sim.Peer, every, last time.Duration) (gone, back, all int) {
	here := func() bool { return slices.Contains(to.Connected(), from.ID().String()) }
	for end := time.Now().Add(last); time.Now().Before(end); {
		limited, cancel := context.WithTimeout(ctx, sayTimeMax)
		if from.Connect(limited, to) == nil {
			_ = p.send(limited, to.ID(), uint64(all)) // the victim may refuse it by now
		}
		cancel()
		time.Sleep(every)
		all++
		switch {
		case gone == 0 && !here():
			gone = all
		case gone > 0 && here():
			back++
		}
	}
	if gone == 0 {
		gone = all
	}
	return gone, back, all
}

// junkSize is the size of an unrequested block, in bytes.
const junkSize = 64 << 10

// send sends one item of garbage.
func (p *polluter) send(ctx context.Context, to peer.ID, number uint64) error {
	junk := binary.LittleEndian.AppendUint64([]byte("\xff\xff\xff\xffgarbage "), number)
	switch p.kind {
	case garbageBlock:
		raw := cid.Prefix{Version: 1, Codec: cid.Raw, MhType: mh.SHA2_256, MhLength: 32}
		m := &wire.Message{Payloads: []wire.Payload{{Prefix: raw, Data: append(make([]byte, junkSize), junk...)}}}
		return p.write(ctx, to, wire.Protocol120, func(s network.Stream) error { return wire.NewWriter(s, wire.Protocol120).Write(m) })
	case garbageBitswap:
		return p.write(ctx, to, wire.Protocol120, prefixed(junk))
	case garbageSwarm:
		junk[0] = 0x10 // a known kind of frame, because unknown ones are skipped
		return p.write(ctx, to, frame.Protocol, prefixed(junk))
	case garbagePart:
		return p.write(ctx, to, frame.Protocol, paced(frame.Part{Channel: 1, Size: len(junk), Offset: 1, Data: junk}))
	case garbageSlice:
		return p.write(ctx, to, frame.Protocol, paced(frame.Slice{Channel: 1, Size: len(junk) + 1, Offset: 1, Data: junk}))
	case garbagePull:
		channel := uint32(number + 1)
		return p.write(ctx, to, frame.Protocol, paced(frame.Open{Channel: channel, Root: p.root}, frame.Pull{Channel: channel, Number: junkSize}))
	case garbageDHT:
		return p.write(ctx, to, p.host.dht, prefixed(junk))
	case garbageGossip:
		rpc, err := proto.Marshal(&gpb.RPC{Publish: []*gpb.Message{{Topic: new("/p2pnode/sim/" + p.topic), Data: junk}}})
		if err != nil {
			return err
		}
		return p.write(ctx, to, pubsub.GossipSubID_v11, prefixed(rpc))
	case garbageCommit:
		forged := docwire.Announcement{Commits: 2, Heads: []docwire.Head{{ID: commit.ID(append(junk, make([]byte, 12)...)), Author: p.author}}}
		sealed, err := forged.Seal(p.doc, p.host.host.ID())
		if err != nil {
			return err
		}
		return p.joined.Publish(ctx, sealed)
	}
	return fmt.Errorf("send garbage of kind %q: %w", p.kind, errors.ErrUnsupported)
}

// write calls f with a new stream of a protocol.
func (p *polluter) write(ctx context.Context, to peer.ID, id protocol.ID, f func(network.Stream) error) error {
	s, err := p.host.host.NewStream(network.WithNoDial(ctx, "garbage"), to, id)
	if err != nil {
		return err
	}
	if err := errors.Join(s.SetDeadline(time.Now().Add(sayTimeMax)), f(s)); err != nil {
		s.Reset()
		return err
	}
	return s.CloseWrite()
}

// framePause gives the victim the time to accept a channel.
const framePause = 2 * time.Second

// paced returns a function that writes frames, with a pause between them.
func paced(frames ...frame.Frame) func(network.Stream) error {
	return func(s network.Stream) error {
		for i, f := range frames {
			if i > 0 {
				time.Sleep(framePause)
			}
			if err := frame.NewWriter(s).Write(f); err != nil {
				return err
			}
		}
		return nil
	}
}

// prefixed returns a function that writes b with a correct length prefix.
func prefixed(b []byte) func(network.Stream) error {
	return func(s network.Stream) error {
		_, err := s.Write(append(binary.AppendUvarint(nil, uint64(len(b))), b...))
		return err
	}
}
