package dht

import (
	"bytes"
	"context"
	"errors"
	"sync"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	record "github.com/libp2p/go-libp2p-record"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
)

// These are kad-dht's operations on peers and values, each followed by a cross-check.

// findPeer does not wait long for kad-dht, which stalls on the old address of a peer that has moved.
func (d *DHT) findPeer(ctx context.Context, c *core, id peer.ID) (peer.AddrInfo, error) {
	ctx, cancel := context.WithCancel(askOnce(ctx))
	defer cancel()
	reached := func() bool { return c.FindLocal(ctx, id).ID != "" }
	endIfReached := func() {
		if reached() {
			cancel()
		}
	}
	slow, ended := d.pacer.within(ctx, stallTime)
	var second sync.WaitGroup
	second.Go(func() {
		<-slow.Done()
		d.crossCheck(ctx, c, findNode(id), func(*pb.Message) { endIfReached() }) // it dials the peer if that is named
		endIfReached()
	})
	found, err := c.FindPeer(ctx, id)
	endIfReached()
	ended()
	second.Wait()
	if reached() {
		return d.host.Peerstore().PeerInfo(id), nil
	}
	return found, err
}

func (d *DHT) putValue(ctx context.Context, c *core, key string, value []byte) error {
	ctx = askOnce(ctx)
	if err := c.PutValue(ctx, key, value); err != nil {
		return err
	}
	m, err := pb.NewProtocolMessenger(c.MessageSender())
	if err != nil {
		return err
	}
	var tasks sync.WaitGroup
	for _, p := range d.crossCheck(ctx, c, findNode(key), nil) {
		tasks.Go(func() { _ = m.PutValue(ctx, p, record.MakePutRecord(key, value)) }) // as in kad-dht, any may fail
	}
	tasks.Wait()
	return nil
}

// getValue cross-checks even if kad-dht has found a value, because Sybils can replay an old one.
func (d *DHT) getValue(ctx context.Context, c *core, key string) ([]byte, error) {
	ctx = askOnce(ctx)
	value, err := c.GetValue(ctx, key)
	if err != nil && !errors.Is(err, routing.ErrNotFound) {
		return value, err
	}
	var values [][]byte
	if err == nil {
		values = append(values, value)
	}
	d.crossCheck(ctx, c, pb.NewMessage(pb.Message_GET_VALUE, []byte(key), 0), func(answer *pb.Message) {
		if v := answer.GetRecord().GetValue(); v != nil && !bytes.Equal(v, value) && c.Validator.Validate(key, v) == nil {
			values = append(values, v)
		}
	})
	if len(values) == 0 {
		return nil, err
	}
	best, err := c.Validator.Select(key, values)
	if err != nil {
		return nil, err
	}
	return values[best], nil
}
