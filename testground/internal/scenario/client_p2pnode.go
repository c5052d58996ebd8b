package scenario

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"strconv"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	nodegossip "github.com/p2pnode/p2pnode/gossip"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// ours adapts a node to the interfaces that other software implements too. It uses only the node's public API.
type ours struct{ node *node.Node }

func (o ours) Add(ctx context.Context, r io.Reader, chunk int) (cid.Cid, error) {
	profile := build.V1_2025
	if chunk > 0 {
		profile.ChunkSize = chunk
	}
	root, err := o.node.Add(ctx, r, node.AddOptions{Profile: profile})
	return root.Cid, err
}

func (o ours) Open(ctx context.Context, root cid.Cid) (io.ReadCloser, error) {
	return o.node.OpenFile(ctx, unixfs.Path{Root: root})
}

// Keep takes the blocks as a CAR, as any program would.
func (o ours) Keep(ctx context.Context, root cid.Cid, blocks []block.Block) error {
	var archive bytes.Buffer
	if err := car.WriteHeader(&archive, root); err != nil {
		return err
	}
	for _, b := range blocks {
		if err := car.WriteBlock(&archive, b); err != nil {
			return err
		}
	}
	_, err := o.node.ImportCAR(ctx, &archive)
	return err
}

func (o ours) Pin(ctx context.Context, root cid.Cid) error {
	_, err := o.node.Pin(ctx, unixfs.Path{Root: root}, "", nil)
	return err
}

func (o ours) Received() (all, again int64) {
	s := o.node.Stats().Exchange
	again = s.DupBytes + s.JunkBytes + s.Swarm.DupBytes
	return s.BytesIn + s.Swarm.BytesIn + again, again
}

func (o ours) Provide(ctx context.Context, data []byte) (cid.Cid, error) {
	c, err := o.Add(ctx, bytes.NewReader(data), 0)
	if err != nil {
		return cid.Undef, err
	}
	tick := time.NewTicker(pollTime)
	defer tick.Stop()
	for o.node.Stats().DHT.Pending > 0 {
		if !notify.Wait(ctx, tick.C) {
			return c, fmt.Errorf("provide %s: %w", c, ctx.Err())
		}
	}
	return c, nil
}

func (o ours) FindProviders(ctx context.Context, c cid.Cid) iter.Seq2[peer.AddrInfo, error] {
	return o.node.FindProviders(ctx, c)
}

func (o ours) Table() int { return o.node.Stats().DHT.TableSize }

func (o ours) Listen(topic string, hear func(data []byte, via peer.ID)) (publish func(context.Context, []byte) error, err error) {
	return o.subscribe(topic, nil, hear)
}

// subscribe is Listen with a validator, which may be nil.
func (o ours) subscribe(topic string, validate nodegossip.Validator, hear func([]byte, peer.ID)) (publishing, error) {
	t, err := o.join(topic, validate)
	if err != nil {
		return nil, err
	}
	s, err := t.Subscribe()
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			// It ends when the node does.
			m, err := s.Next(context.Background())
			if err != nil {
				return
			}
			hear(m.Data, m.Via)
		}
	}()
	return t.Publish, nil
}

func (o ours) join(topic string, validate nodegossip.Validator) (*nodegossip.Topic, error) {
	if topic == plainName {
		return o.node.Gossip().JoinPlain(topic)
	}
	return o.node.Gossip().Join(topic, validate)
}

func (o ours) Repeated() uint64 { return o.node.Stats().Gossip.Duplicate }

func (o ours) WriteDoc(ctx context.Context, name string, values []string) (ticket string, err error) {
	docs, err := o.node.Docs()
	if err != nil {
		return "", err
	}
	d, err := docs.CreatePublic(ctx, name)
	if err != nil {
		return "", err
	}
	for i, v := range values {
		if _, err := d.Update(ctx, func(tx *crdt.Tx) error { tx.Set(strconv.Itoa(i), v); return nil }); err != nil {
			return "", err
		}
	}
	t, err := d.Share(ctx, commit.Read)
	if err != nil {
		return "", err
	}
	return t.String(), nil
}

func (o ours) JoinDoc(ctx context.Context, name, ticket string) error {
	t, err := replica.ParseTicket(ticket)
	if err != nil {
		return err
	}
	_, err = o.node.JoinDoc(ctx, t, name)
	return err
}

func (o ours) ViewDoc(ctx context.Context, name string) (map[string]any, error) {
	docs, err := o.node.Docs()
	if err != nil {
		return nil, err
	}
	d, err := docs.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	return d.View(ctx)
}
