//go:build campaign

package durability_test

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/testbed/process"
	"github.com/p2pnode/p2pnode/testground/internal/campaign/durability"
)

const (
	burstSize = 8               // concurrent requests
	burstMax  = 3 * time.Minute // after which a request counts as hung
)

// file is random content, of which only a checksum is kept.
type file struct {
	cid  string
	seed [32]byte
	size int64
	sum  uint32
}

func (f *file) add(ctx context.Context, to *control.Client, o control.AddOptions) error {
	sum := crc32.NewIEEE()
	item, err := to.AddFile(ctx, io.TeeReader(io.LimitReader(rand.NewChaCha8(f.seed), f.size), sum), o)
	f.cid, f.sum = item.Cid, sum.Sum32()
	return err
}

func (f *file) compare(r io.Reader) error {
	sum := crc32.NewIEEE()
	n, err := io.Copy(sum, r)
	if err == nil && (n != f.size || sum.Sum32() != f.sum) {
		return fmt.Errorf("%w: read %d of %d", durability.ErrWrongBytes, n, f.size)
	}
	return err
}

func (f *file) get(ctx context.Context, from *control.Client) error {
	tree, err := from.Get(ctx, control.Ref{Ref: f.cid}, "")
	if err != nil {
		return err
	}
	defer tree.Close()
	if _, err := tree.Next(); err != nil {
		return err
	}
	return f.compare(tree)
}

func (f *file) browse(ctx context.Context, gateway string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, gateway+"/ipfs/"+f.cid, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return f.compare(resp.Body)
}

// load sends mixed requests to a node. What the node fetches comes from a second daemon, which
// deletes it after each burst: a pinned block that the node loses cannot be fetched again.
type load struct {
	node, source *control.Client
	gateway      string
	limit        int64 // the node's storage_max
	rnd          *rand.Rand

	mu       sync.Mutex
	pins     []*file
	pinned   int64 // bytes
	written  int64 // bytes
	requests map[string]int
	slowest  time.Duration
}

func dial(t *testing.T, n *process.P2PNode) *control.Client {
	t.Helper()
	c, err := control.Dial(t.Context(), n.Repo)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// newFile returns a file of up to 1/64 of the limit. Most are much smaller.
func (l *load) newFile() *file {
	x := l.rnd.Float64()
	f := &file{size: 100 + int64(x*x*float64(l.limit/64))}
	for i := range f.seed {
		f.seed[i] = byte(l.rnd.Uint32())
	}
	return f
}

// burst stores new files concurrently, and meanwhile unpins random ones until the older pins take
// two thirds of the limit. The rest can always be freed, so every request must succeed.
func (l *load) burst(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, burstMax)
	defer cancel()
	var all errgroup.Group
	l.mu.Lock()
	for l.pinned > l.limit*2/3 {
		i := l.rnd.IntN(len(l.pins))
		f := l.pins[i]
		l.pins, l.pinned = slices.Delete(l.pins, i, i+1), l.pinned-f.size
		all.Go(func() error { return l.count(ctx, "unpin", f) })
	}
	l.mu.Unlock()
	kinds := []string{"add", "add --no-pin", "pin", "get", "gateway"}
	for range burstSize {
		kind, f := kinds[l.rnd.IntN(len(kinds))], l.newFile()
		l.written += f.size
		all.Go(func() error { return l.count(ctx, kind, f) })
	}
	if err := all.Wait(); err != nil {
		return err
	}
	_, err := l.source.GC(ctx, false)
	return err
}

// count makes a request and records its outcome.
func (l *load) count(ctx context.Context, kind string, f *file) error {
	began := time.Now()
	if err := l.request(ctx, kind, f); err != nil {
		return fmt.Errorf("%s %s (%d bytes): %w", kind, f.cid, f.size, err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests[kind]++
	l.slowest = max(l.slowest, time.Since(began))
	if kind == "add" || kind == "pin" {
		l.pins, l.pinned = append(l.pins, f), l.pinned+f.size
	}
	return nil
}

func (l *load) request(ctx context.Context, kind string, f *file) error {
	switch kind {
	case "add", "add --no-pin":
		return f.add(ctx, l.node, control.AddOptions{NoPin: kind != "add"})
	case "unpin":
		if err := f.get(ctx, l.node); err != nil {
			return fmt.Errorf("lost while pinned: %w", err)
		}
		_, err := l.node.Unpin(ctx, f.cid)
		return err
	}
	if err := f.add(ctx, l.source, control.AddOptions{NoPin: true}); err != nil {
		return fmt.Errorf("add at the source: %w", err)
	}
	switch kind {
	case "pin":
		_, err := l.node.Pin(ctx, control.Ref{Ref: f.cid}, "", nil)
		return err
	case "get":
		return f.get(ctx, l.node)
	}
	return f.browse(ctx, l.gateway)
}
