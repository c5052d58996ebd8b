package dht

import (
	"context"
	"errors"
	"sync"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	record "github.com/libp2p/go-libp2p-record"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/routing"
)

// These are kad-dht's operations on peers and values, each followed by a subnet lookup while servers
// are concentrated.

func (d *DHT) findPeer(ctx context.Context, c *core, id peer.ID) (peer.AddrInfo, error) {
	found, err := c.FindPeer(ctx, id)
	if !errors.Is(err, routing.ErrNotFound) || !d.subnets.concentrated() {
		return found, err
	}
	d.lookupBySubnet(ctx, c, []byte(id), findNode([]byte(id))) // dials the peer if it is named
	if found = c.FindLocal(ctx, id); found.ID == "" {
		return found, err
	}
	return found, nil
}

func (d *DHT) putValue(ctx context.Context, c *core, key string, value []byte) error {
	if err := c.PutValue(ctx, key, value); err != nil {
		return err
	}
	m, err := pb.NewProtocolMessenger(c.MessageSender())
	if err != nil {
		return err
	}
	var tasks sync.WaitGroup
	for _, p := range d.acrossSubnets(ctx, c, []byte(key), nil) {
		tasks.Go(func() { _ = m.PutValue(ctx, p, record.MakePutRecord(key, value)) }) // as in kad-dht, any may fail
	}
	tasks.Wait()
	return nil
}

// getValue looks further even if it has a value: Sybils can replay an old one.
func (d *DHT) getValue(ctx context.Context, c *core, key string) ([]byte, error) {
	value, err := c.GetValue(ctx, key)
	if err != nil && !errors.Is(err, routing.ErrNotFound) || !d.subnets.concentrated() {
		return value, err
	}
	var mu sync.Mutex // guards values
	var values [][]byte
	if err == nil {
		values = append(values, value)
	}
	d.lookupBySubnet(ctx, c, []byte(key), func(ctx context.Context, m *pb.ProtocolMessenger, p peer.ID) ([]*peer.AddrInfo, error) {
		found, closer, err := m.GetValue(ctx, p, key)
		if v := found.GetValue(); v != nil && c.Validator.Validate(key, v) == nil {
			mu.Lock()
			defer mu.Unlock()
			values = append(values, v)
		}
		return closer, err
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
