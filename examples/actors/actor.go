package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"iter"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/app"
)

// stock is how many of each product the shop has at first.
const stock = 8

// Shop is the shared document. It is the mailbox of all actors, and their state follows from it.
type Shop struct {
	Orders app.List[Order]
}

// Order asks for one piece of a product.
type Order struct {
	Product string
	// Accepted holds the decision under the name of the peer that has made it. Two peers decide one order only if they
	// disagree on who is present.
	Accepted map[string]bool
}

// Sold returns how many of each product were promised, and how many orders wait.
func (s Shop) Sold() (sold map[string]int, waiting int) {
	sold = make(map[string]int)
	for _, o := range s.Orders.All() {
		if len(o.Accepted) == 0 {
			waiting++
		}
		for _, accepted := range o.Accepted {
			if accepted {
				sold[o.Product]++
				break
			}
		}
	}
	return sold, waiting
}

// Nearest returns the peer whose hashed name has the least XOR distance to the hashed key, as in a Kademlia DHT. The
// order of two peers never depends on a third, so a key moves only to a peer that comes or from one that goes.
func Nearest(key string, peers []string) string {
	distance := func(peer string) []byte {
		k, p := sha256.Sum256([]byte(key)), sha256.Sum256([]byte(peer))
		subtle.XORBytes(p[:], p[:], k[:])
		return p[:]
	}
	return slices.MinFunc(peers, func(a, b string) int { return bytes.Compare(distance(a), distance(b)) })
}

// Peer hosts the actors of the products that are nearest to it.
type Peer struct {
	name string
	shop *app.Doc[Shop]
}

// Order puts an order into the mailbox. Any peer takes orders for any product.
func (p Peer) Order(ctx context.Context, product string) error {
	_, err := p.shop.Update(ctx, func(s *Shop) error {
		s.Orders.Append(Order{Product: product})
		return nil
	})
	return err
}

// Serve announces the peer, and processes orders whenever the shop or the set of peers changes, until ctx ends.
func (p Peer) Serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if _, err := app.Enter(ctx, p.shop, p.name); err != nil {
		return err
	}
	ended := make(chan error, 2)
	go func() { ended <- each(ctx, p.shop.Watch(ctx), p.process) }()
	go func() { ended <- each(ctx, app.Presences[string](ctx, p.shop), p.process) }()
	err := <-ended
	cancel()
	<-ended
	return err
}

// process decides the waiting orders of this peer's products, in turn. No other peer decides them, so the check of the
// stock needs no lock.
func (p Peer) process(ctx context.Context) error {
	peers, err := p.present(ctx)
	if err != nil || len(peers) == 0 {
		return err
	}
	_, err = p.shop.Update(ctx, func(s *Shop) error {
		sold, _ := s.Sold()
		for id, o := range s.Orders.All() {
			if len(o.Accepted) > 0 || Nearest(o.Product, peers) != p.name {
				continue
			}
			accepted := sold[o.Product] < stock
			if accepted {
				sold[o.Product]++
			}
			if err := s.Orders.Update(id, func(o *Order) { o.Accepted = map[string]bool{p.name: accepted} }); err != nil {
				return err
			}
		}
		return nil
	})
	return err
}

// present returns the names of the peers that are serving now.
func (p Peer) present(ctx context.Context) (names []string, err error) {
	for sessions, err := range app.Presences[string](ctx, p.shop) {
		for _, s := range sessions {
			names = append(names, s.State)
		}
		return names, err
	}
	return nil, ctx.Err()
}

// each calls f after every event, until the events end.
func each[E any](ctx context.Context, events iter.Seq2[E, error], f func(context.Context) error) error {
	for _, err := range events {
		if err == nil {
			err = f(ctx)
		}
		if err != nil && ctx.Err() == nil {
			return err
		}
	}
	return nil
}
