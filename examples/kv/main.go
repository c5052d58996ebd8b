// Command kv is a replicated key-value store on three nodes. Each serves reads and writes locally,
// even when partitioned.
//
// The store is a document that is one map. Of concurrent puts, the same one wins on all
// nodes, and a put wins over a concurrent delete. Writes arrive in causal order: a node that sees
// another's second Put has seen its first.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

func main() {
	if err := run(context.Background(), os.Stdout); err != nil {
		log.Fatal(err)
	}
}

// run plays the scenario.
func run(ctx context.Context, out io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	stores, closeNodes, err := open(ctx, 3)
	defer func() { err = errors.Join(err, closeNodes()) }()
	if err != nil {
		return err
	}
	for i, key := range []string{"color/sky", "shape/ball", "color/grass"} {
		value := []string{"blue", "round", "green"}[i]
		if err := stores[i].Put(ctx, key, []byte(value)); err != nil {
			return err
		}
		fmt.Fprintf(out, "node %d puts %s = %s\n", i, key, value)
	}
	for i, s := range stores {
		err := errors.Join(s.Await(ctx, "color/sky", []byte("blue")), s.Await(ctx, "color/grass", []byte("green")))
		if err != nil {
			return err
		}
		keys, err := s.List(ctx, "color/")
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "node %d lists color/: %s\n", i, strings.Join(keys, ", "))
	}
	if err := stores[2].Delete(ctx, "color/sky"); err != nil {
		return err
	}
	if err := stores[0].Await(ctx, "color/sky", nil); err != nil {
		return err
	}
	fmt.Fprintln(out, "node 2 deletes color/sky, and it is gone from node 0")
	return nil
}

// Entries is the shared document. Unlike a Go map, an app.Map is not copied by each read and edit.
type Entries = app.Map[[]byte]

// Store is one node's copy of the store.
type Store struct{ doc *app.Doc[Entries] }

// Put sets the value of a key, which is up to 1 KiB of UTF-8. It is on this node's disk, if it has
// one, when Put returns, and is then announced to peers.
func (s Store) Put(ctx context.Context, key string, value []byte) error {
	_, err := s.doc.Update(ctx, func(e *Entries) error { e.Set(key, value); return nil })
	return err
}

// Delete removes the values of a key that this node has seen.
func (s Store) Delete(ctx context.Context, key string) error {
	_, err := s.doc.Update(ctx, func(e *Entries) error { return e.Delete(key) })
	if errors.Is(err, app.ErrNotFound) {
		return nil
	}
	return err
}

// Get returns a key's value on this node. ok is false if there is none.
func (s Store) Get(ctx context.Context, key string) (value []byte, ok bool, err error) {
	now, err := s.doc.Read(ctx)
	value, ok = now.Value.Get(key)
	return value, ok, err
}

// List returns the keys that begin with prefix, in order.
func (s Store) List(ctx context.Context, prefix string) (keys []string, err error) {
	now, err := s.doc.Read(ctx)
	for key := range now.Value.All() {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	return keys, err
}

// Await waits until a key has the given value or, for nil, is absent.
func (s Store) Await(ctx context.Context, key string, value []byte) error {
	for now, err := range s.doc.Watch(ctx) {
		have, ok := now.Value.Get(key)
		matches := ok == (value != nil) && bytes.Equal(have, value)
		if err != nil || matches {
			return err
		}
	}
	return fmt.Errorf("wait for %s: %w", key, ctx.Err())
}

// open starts nodes that share a store. The first creates it and invites the others. Call closeNodes
// even after an error.
func open(ctx context.Context, count int) (stores []Store, closeNodes func() error, err error) {
	var apps []*app.App
	closeNodes = func() (err error) {
		for _, a := range apps {
			err = errors.Join(err, a.Close())
		}
		return err
	}
	for len(stores) < count {
		a, err := app.Open(ctx, "", app.Options{Network: "kv", Listen: []string{"/ip4/127.0.0.1/tcp/0"}, NoMDNS: true})
		if err != nil {
			return nil, closeNodes, err
		}
		apps = append(apps, a)
		var doc *app.Doc[Entries]
		var ticket string
		if len(stores) == 0 {
			doc, err = app.Create[Entries](ctx, a, "store")
		} else if ticket, err = stores[0].doc.Invite(ctx, app.Write); err == nil {
			doc, err = app.Join[Entries](ctx, a, ticket, "store")
		}
		if err != nil {
			return nil, closeNodes, err
		}
		stores = append(stores, Store{doc})
	}
	return stores, closeNodes, nil
}
