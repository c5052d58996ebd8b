package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/cputime"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
)

const (
	// keysPrefix begins the subject of a task on a map, and the number of its keys follows.
	keysPrefix = "keys-"
	// commitKeys is the number of keys in a commit. So many make the cost of a key, which may grow, outweigh the
	// constant cost of a commit.
	commitKeys = 1000
)

// keyWork is a document with many keys, and the folder of its saved form.
type keyWork struct {
	count       int
	parent, dir string
}

// keying does a task on a map.
func keying(ctx context.Context, task, count, parent string) (result, error) {
	n, err := strconv.Atoi(count)
	if err != nil {
		return result{}, err
	}
	w := keyWork{n, parent, filepath.Join(parent, keysPrefix+count)}
	f, ok := map[string]func(context.Context) (result, error){
		"fill": w.fill, "save": w.save, "load": w.load, "history": w.catchUp, "undo": w.undo, "heap": w.heap,
	}[task]
	if !ok {
		return result{}, errors.New("no such task")
	}
	return f(ctx)
}

// entry returns the i-th key and its value. Keys come in no order.
func entry(i int) (key, value string) {
	return "key-" + strconv.FormatUint(uint64(uint32(i)*0x9e3779b1), 16), "value-" + strconv.Itoa(i)
}

// checkKeys looks up the first n keys, and that the next is absent.
func checkKeys(ctx context.Context, d *replica.Doc, n int) (int, error) {
	for i := range n + 1 {
		key, want := entry(i)
		got, ok, err := d.Get(ctx, key)
		wrong := ok && got != want
		if err != nil || ok != (i < n) || wrong {
			return 0, fmt.Errorf("get %s: %w", key, errors.Join(err, errWrong))
		}
	}
	return n, nil
}

// processorTime returns the seconds of processor time that f takes.
func processorTime(f func() error) (float64, error) {
	runtime.GC()
	before := cputime.Used()
	err := f()
	return (cputime.Used() - before).Seconds(), err
}

func (w keyWork) save(ctx context.Context) (r result, err error) {
	s, err := openSite(ctx, w.dir, authorKey, 0, nil)
	if err != nil {
		return r, err
	}
	d, err := s.CreatePublic(ctx, docName)
	if err != nil {
		return r, errors.Join(err, s.end())
	}
	r.Seconds, err = processorTime(func() (err error) {
		for first := 0; first < w.count && err == nil; first += commitKeys {
			_, err = d.Update(ctx, func(tx *crdt.Tx) error {
				for i := first; i < min(first+commitKeys, w.count); i++ {
					tx.Set(entry(i))
				}
				return nil
			})
		}
		return errors.Join(err, s.end()) // which writes the last snapshot
	})
	return r, err
}

// fill is save into a folder of its own.
func (w keyWork) fill(ctx context.Context) (r result, err error) {
	if w.dir, err = os.MkdirTemp(w.parent, "fill"); err != nil {
		return r, err
	}
	if r, err = w.save(ctx); err == nil {
		var loaded result
		loaded, err = w.load(ctx)
		r.Keys = loaded.Keys
	}
	return r, errors.Join(err, os.RemoveAll(w.dir))
}

// withCopy calls f with a site on a copy of the saved database.
func (w keyWork) withCopy(ctx context.Context, net *fabric.Fabric, f func(*site) error) error {
	dir, err := os.MkdirTemp(w.parent, "copy")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if err := os.CopyFS(dir, os.DirFS(w.dir)); err != nil {
		return err
	}
	s, err := openSite(ctx, dir, authorKey, 0, net)
	if err != nil {
		return err
	}
	err = f(s)
	return errors.Join(err, s.end())
}

// loaded opens the document and reads one key.
func (s *site) loaded(ctx context.Context) (*replica.Doc, error) {
	d, err := s.Open(ctx, docName)
	if err == nil {
		_, _, err = d.Get(ctx, textKey)
	}
	return d, err
}

func (w keyWork) load(ctx context.Context) (r result, err error) {
	err = w.withCopy(ctx, nil, func(s *site) (err error) {
		var d *replica.Doc
		if r.Seconds, err = processorTime(func() (err error) { d, err = s.loaded(ctx); return err }); err == nil {
			r.Keys, err = checkKeys(ctx, d, w.count)
		}
		return err
	})
	return r, err
}

// heap compares the memory of the loaded document with what the replica's budget counts.
func (w keyWork) heap(ctx context.Context) (r result, err error) {
	err = w.withCopy(ctx, nil, func(s *site) error {
		before := heapInUse()
		d, err := s.loaded(ctx)
		if err == nil {
			r.Heap, r.Bytes = heapInUse()-before, s.Stats().MemorySize
			r.Keys, err = checkKeys(ctx, d, w.count)
		}
		return err
	})
	return r, err
}

// undo measures the first undo after a restart, by the clock.
func (w keyWork) undo(ctx context.Context) (r result, err error) {
	err = w.withCopy(ctx, nil, func(s *site) error {
		d, err := s.loaded(ctx)
		if err != nil {
			return err
		}
		start := time.Now()
		if _, err := d.Undo(ctx); err != nil {
			return err
		}
		r.Seconds = time.Since(start).Seconds()
		r.Keys, err = checkKeys(ctx, d, w.count-commitKeys)
		return err
	})
	return r, err
}

// catchUp measures a device that fetches the document, and the author who serves it.
func (w keyWork) catchUp(ctx context.Context) (r result, err error) {
	net := fabric.New(fabric.Options{Seed: 1})
	defer net.Close()
	err = w.withCopy(ctx, net, func(author *site) error {
		d, err := author.loaded(ctx)
		if err != nil {
			return err
		}
		ticket, err := d.Invite(ctx, cardOf(memberKey).Device, commit.Write)
		if err != nil {
			return err
		}
		var dir string
		err = withSite(ctx, w.parent, memberKey, 0, net, func(s *site) (err error) {
			dir = s.dir
			if err := s.host.Connect(ctx, peer.AddrInfo{ID: author.host.ID(), Addrs: author.host.Addrs()}); err != nil {
				return err
			}
			if r.Seconds, err = processorTime(func() (err error) { d, err = s.Join(ctx, ticket, docName); return err }); err == nil {
				r.Keys, err = checkKeys(ctx, d, w.count)
			}
			return err
		})
		return errors.Join(err, os.RemoveAll(dir))
	})
	return r, err
}
