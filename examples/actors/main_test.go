//go:build campaign

package main

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestEachOrderIsDecidedOnceByTheNearestPeer(t *testing.T) {
	var out bytes.Buffer
	shop, err := run(t.Context(), &out)
	if err != nil {
		t.Fatal(err)
	}
	sold, _ := shop.Sold()
	for _, product := range products {
		if sold[product] != stock { // ten were ordered
			t.Errorf("%s: %d sold, want %d", product, sold[product], stock)
		}
	}
	next := 0
	for _, peers := range [][]string{{"Ann", "Bob", "Cem"}, {"Ann", "Bob", "Cem", "Dora"}, {"Ann", "Cem", "Dora"}} {
		for range len(peers) * len(products) {
			_, o := shop.Orders.At(next)
			if _, ok := o.Accepted[Nearest(o.Product, peers)]; !ok || len(o.Accepted) != 1 {
				t.Errorf("order %d among %v: %+v", next, peers, o)
			}
			next++
		}
	}
	if text := out.String(); !strings.Contains(text, " to Dora\n") || !strings.Contains(text, "moves from Bob") {
		t.Errorf("printed %q", text)
	}
}

func TestOnlyTheKeysOfTheChangedPeerMove(t *testing.T) {
	moved := 0
	for i := range 1000 {
		key := fmt.Sprint(i)
		before, after := Nearest(key, []string{"Ann", "Bob", "Cem"}), Nearest(key, []string{"Dora", "Cem", "Bob", "Ann"})
		if after == "Dora" {
			moved++
		} else if after != before {
			t.Errorf("%s moves from %s to %s", key, before, after)
		}
	}
	if moved == 0 || moved > 600 {
		t.Errorf("%d of 1000 keys move", moved)
	}
}

// The limit that the package comment states.
func TestPartitionOversells(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var c cluster
	defer func() { must(nil, c.close()) }()
	must(nil, c.add(ctx, "Ann", "Bob"))
	must(c.agree(ctx))
	cutOff := c[0]
	if Nearest("figs", []string{"Ann", "Bob"}) == cutOff.name { // or the other would wait for its presence to lapse
		cutOff = c[1]
	}
	cutOff.app.SetOnline(false)
	for _, m := range c {
		for range stock {
			must(nil, m.Order(ctx, "figs"))
		}
		must(cluster{m}.decided(ctx, stock))
	}
	cutOff.app.SetOnline(true)
	shop, err := c.decided(ctx, 2*stock)
	if sold, _ := shop.Sold(); err != nil || sold["figs"] != 2*stock {
		t.Errorf("sold %v, %v", sold, err)
	}
}
