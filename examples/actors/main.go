// Command actors is a shop whose orders are processed in turn, without locks or a leader.
//
// Each product is an actor, which runs on the present peer that is nearest to the product's name. Its mailbox and state
// are in a shared document, so an actor that moves takes nothing along. A peer that comes or goes moves only the actors
// that are nearest to it.
//
// One peer decides each order only while all agree on who is present and have the last decisions. They disagree for a
// moment when a peer comes or goes, and throughout a partition: each side then runs every actor, and may sell the same
// stock. The merged document shows that, and a shop would apologize. A limit that must never be exceeded needs consensus.
// After a crash, a peer's orders wait up to 15 s until its presence lapses.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

var products = []string{"bread", "coffee", "eggs", "figs", "jam"}

func main() {
	if _, err := run(context.Background(), os.Stdout); err != nil {
		log.Fatal(err)
	}
}

// run plays the scenario, and returns the final document.
func run(ctx context.Context, out io.Writer) (shop Shop, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var c cluster
	defer func() { err = errors.Join(err, c.close()) }()
	hosts := make(map[string]string)
	for _, step := range []struct {
		story  string
		change func() error
	}{
		{"Ann, Bob and Cem open the shop.", func() error { return c.add(ctx, "Ann", "Bob", "Cem") }},
		{"Dora joins.", func() error { return c.add(ctx, "Dora") }},
		{"Bob leaves.", func() error { return c.remove(1) }},
	} {
		if err := step.change(); err != nil {
			return shop, err
		}
		names, err := c.agree(ctx)
		if err != nil {
			return shop, err
		}
		fmt.Fprintln(out, step.story)
		for _, product := range products {
			if host := Nearest(product, names); hosts[product] == "" {
				fmt.Fprintf(out, "  %s: at %s\n", product, host)
			} else if host != hosts[product] {
				fmt.Fprintf(out, "  %s: moves from %s to %s\n", product, hosts[product], host)
			}
			hosts[product] = Nearest(product, names)
		}
		if shop, err = c.orderEverything(ctx, shop.Orders.Len()); err != nil {
			return shop, err
		}
		sold, _ := shop.Sold()
		fmt.Fprintf(out, "  Each peer orders one of everything. Sold, of %d each: %v\n", stock, sold)
	}
	return shop, nil
}

// cluster is the peers of the scenario, which would be separate processes.
type cluster []*member

type member struct {
	Peer
	app  *app.App
	stop func() error
}

// add starts peers. The first one creates the shop and invites the others.
func (c *cluster) add(ctx context.Context, names ...string) error {
	for _, name := range names {
		a, err := app.Open(ctx, "", app.Options{Network: "actors", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true})
		if err != nil {
			return err
		}
		p := Peer{name: name}
		if p.shop, err = c.openShop(ctx, a); err != nil {
			return errors.Join(err, a.Close())
		}
		serving, cancel := context.WithCancel(ctx)
		served := make(chan error)
		go func() { served <- p.Serve(serving) }()
		*c = append(*c, &member{p, a, func() error { cancel(); return errors.Join(<-served, a.Close()) }})
	}
	return nil
}

func (c cluster) openShop(ctx context.Context, a *app.App) (*app.Doc[Shop], error) {
	if len(c) == 0 {
		return app.Create[Shop](ctx, a, "shop")
	}
	ticket, err := c[0].shop.Invite(ctx, app.Write)
	if err != nil {
		return nil, err
	}
	return app.Join[Shop](ctx, a, ticket, "shop")
}

func (c *cluster) remove(i int) error {
	m := (*c)[i]
	*c = slices.Delete(*c, i, i+1)
	return m.stop()
}

func (c cluster) close() (err error) {
	for _, m := range c {
		err = errors.Join(err, m.stop())
	}
	return err
}

// agree waits until every peer sees exactly the cluster, and returns the names.
func (c cluster) agree(ctx context.Context) (names []string, err error) {
	for _, m := range c {
		names = append(names, m.name)
		for sessions, err := range app.Presences[string](ctx, m.shop) {
			if err != nil {
				return nil, err
			}
			if len(sessions) == len(c) {
				break
			}
		}
	}
	return names, ctx.Err()
}

// orderEverything has each peer order each product, and waits for the decisions. before is the number of earlier orders.
func (c cluster) orderEverything(ctx context.Context, before int) (Shop, error) {
	for _, product := range products {
		for _, m := range c {
			if err := m.Order(ctx, product); err != nil {
				return Shop{}, err
			}
		}
	}
	return c.decided(ctx, before+len(c)*len(products))
}

// decided waits until every peer has so many orders, all decided.
func (c cluster) decided(ctx context.Context, orders int) (shop Shop, err error) {
	for _, m := range c {
		for s, err := range m.shop.Watch(ctx) {
			if err != nil {
				return shop, err
			}
			shop = s.Value
			if _, waiting := shop.Sold(); waiting == 0 && shop.Orders.Len() == orders {
				break
			}
		}
	}
	return shop, ctx.Err()
}
