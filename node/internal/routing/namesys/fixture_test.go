package namesys

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/ipfs/boxo/ipns"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
)

const (
	one   = "/ipfs/bafkqaa3pnzsq"
	two   = "/ipfs/bafkqaa3uo5xq"
	three = "/ipfs/bafkqablunbzgkzi"
)

var errDown = errors.New("no peers")

// network is a router that validates and selects as a DHT server does.
type network struct {
	mu      sync.Mutex
	down    bool
	records map[string][]byte
	gets    int
}

func newNetwork() *network { return &network{records: make(map[string][]byte)} }

func (n *network) setDown(down bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = down
}

func (n *network) GetValue(_ context.Context, key string) ([]byte, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.gets++; n.down || n.records[key] == nil {
		return nil, errDown
	}
	return n.records[key], nil
}

func (n *network) PutValue(_ context.Context, key string, record []byte) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.down {
		return errDown
	}
	var v ipns.Validator
	if err := v.Validate(key, record); err != nil {
		return err
	}
	if old := n.records[key]; v.Validate(key, old) == nil && must.Get(v.Select(key, [][]byte{record, old})) != 0 {
		return errors.New("older than the stored record")
	}
	n.records[key] = record
	return nil
}

// disk is a state whose writes can be made to fail.
type disk struct {
	ds.Batching
	full atomic.Bool
}

func (d *disk) Batch(ctx context.Context) (ds.Batch, error) {
	if d.full.Load() {
		return nil, errors.New("disk is full")
	}
	return d.Batching.Batch(ctx)
}

func newDisk() *disk { return &disk{Batching: dssync.MutexWrap(ds.NewMapDatastore())} }

func backUp(t *testing.T, s *System) *disk {
	copied := newDisk()
	for e := range ds.QueryIter(t.Context(), s.o.State, query.Query{}) {
		must.Do(copied.Put(t.Context(), ds.RawKey(e.Key), e.Value))
	}
	return copied
}

func newKey() crypto.PrivKey { return must.Get(NewKey("", 0)) }

func newSystem(routers ...Router) *System {
	return New(Options{State: newDisk(), Self: newKey(), Routers: routers})
}

// run renews the names of s in a synctest bubble, and returns when it is idle.
func run(t *testing.T, s *System) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	go s.Run(ctx)
	synctest.Wait()
	return func() { cancel(); synctest.Wait() }
}

// seen returns the record that a new node finds.
func seen(t *testing.T, n *network, name string) Record {
	t.Helper()
	r, err := newSystem(n).Lookup(t.Context(), name, false)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func want(t *testing.T, r Record, value string, sequence uint64) {
	t.Helper()
	if r.Value != value || r.Sequence != sequence {
		t.Errorf("got %s with sequence number %d, want %s with %d", r.Value, r.Sequence, value, sequence)
	}
}

func wantErr(t *testing.T, what string, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Errorf("%s: got %v, want %v", what, err, target)
	}
}

func second[T any](_ T, err error) error { return err }
