package dht

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/libp2p/go-libp2p-kad-dht/amino"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p-kad-dht/records"
	record "github.com/libp2p/go-libp2p-record"
	"github.com/libp2p/go-libp2p/core/peer"
)

// valueCopiesMin is how many peers must have answered a put before PutValue returns, if there are so many.
const valueCopiesMin = replicas / 2

// GetValue returns the best signed record under a key such as "/ipns/NAME" or "/pk/ID", where NAME and ID are binary.
// Once most of the nearest peers have answered, it waits for the others only if it has no record yet. Those that lack
// the best record get it in the background.
func (d *DHT) GetValue(ctx context.Context, key string) ([]byte, error) {
	value, err := lookUp(ctx, d, func(ctx context.Context, d *DHT, c *core, answer func([]byte)) error {
		return d.getValue(ctx, c, key, answer)
	})
	if err != nil {
		return nil, fmt.Errorf("get value %q: %w", key, err)
	}
	return value, nil
}

// PutValue stores a signed record on the peers closest to its key. It rejects a record that is
// invalid or older than the stored one. Slow peers get the record in the background.
func (d *DHT) PutValue(ctx context.Context, key string, value []byte) error {
	value = bytes.Clone(value)
	_, err := lookUp(ctx, d, func(ctx context.Context, d *DHT, c *core, answer func(struct{})) error {
		return d.putValue(ctx, c, key, value, func() { answer(struct{}{}) })
	})
	if err != nil {
		return fmt.Errorf("put value %q: %w", key, err)
	}
	return nil
}

// valueStore returns the values that this node serves.
func (d *DHT) valueStore(c *core) *records.ValueStore {
	return records.NewValueStore(d.records, c.Validator, amino.DefaultMaxRecordAge)
}

// getValue does not stop at the first value, because Sybils can replay an old one.
func (d *DHT) getValue(ctx context.Context, c *core, key string, answer func([]byte)) error {
	own, _ := d.valueStore(c).Get(ctx, key) // after an error, the peers' copies count alone
	best := betterValue(c, key, nil, own.GetValue())

	held := make(map[peer.ID][]byte)
	w := d.newSearch(c, pb.NewMessage(pb.Message_GET_VALUE, []byte(key), 0))
	w.onAnswer = func(from peer.ID, m *pb.Message) {
		value := m.GetRecord().GetValue()
		best = betterValue(c, key, best, value)
		if bytes.Equal(value, best) {
			held[from] = best
		}
	}
	w.onSettled = func() {
		if best != nil {
			answer(bytes.Clone(best))
		}
	}
	w.run(ctx)
	if best == nil || ctx.Err() != nil {
		return ErrNotFound
	}

	// The walk may have ended without settling. The caller has its answer before the outdated peers are repaired.
	w.onSettled()
	var repairs sync.WaitGroup
	for _, p := range w.reached() {
		if !bytes.Equal(held[p], best) {
			repairs.Go(func() { sendValue(ctx, c, p, key, best) })
		}
	}
	repairs.Wait()
	return nil
}

// betterValue returns other if it is valid and beats best, which may be nil.
func betterValue(c *core, key string, best, other []byte) []byte {
	if other == nil || bytes.Equal(other, best) || c.Validator.Validate(key, other) != nil {
		return best
	}
	if best == nil {
		return other
	}
	if i, err := c.Validator.Select(key, [][]byte{best, other}); err == nil && i == 1 {
		return other
	}
	return best
}

// putValue sends the value to each of the key's neighbours as soon as the walk meets it.
func (d *DHT) putValue(ctx context.Context, c *core, key string, value []byte, stored func()) error {
	err := d.valueStore(c).Put(ctx, key, record.MakePutRecord(key, value))
	if errors.Is(err, records.ErrOldRecord) {
		return errors.New("can't replace a newer value with an older value") // kad-dht's words
	}
	if err != nil {
		return err
	}

	var tasks sync.WaitGroup
	defer tasks.Wait()
	sent := make(map[peer.ID]bool)
	replies := make(chan struct{}, searchRequestsMax)
	w := d.newSearch(c, findNode(key))
	w.onNeighbour = func(p peer.ID) {
		sent[p] = true
		tasks.Go(func() {
			sendValue(ctx, c, p, key, value)
			replies <- struct{}{}
		})
	}

	// Once the walk has settled, the caller waits only for valueCopiesMin replies. That wait needs a goroutine, since
	// the walk's callbacks must not block.
	w.onSettled = sync.OnceFunc(func() {
		wanted := min(len(sent), valueCopiesMin)
		tasks.Go(func() {
			for range wanted {
				<-replies
			}
			stored()
		})
	})

	w.run(ctx)
	if len(sent) == 0 {
		return ErrNoPeers
	}
	w.onSettled()
	return nil
}

// sendValue asks a peer to keep a value. As in kad-dht, a refusal is no error: the peer may have a newer one.
func sendValue(ctx context.Context, c *core, p peer.ID, key string, value []byte) {
	m := pb.NewMessage(pb.Message_PUT_VALUE, []byte(key), 0)
	m.Record = record.MakePutRecord(key, value)
	_, _ = c.MessageSender().SendRequest(ctx, p, m)
}
