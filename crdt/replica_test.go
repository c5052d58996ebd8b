package crdt_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

func key(n byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
}

// replica is a Doc with what its author has, and all blocks it has applied.
type replica struct {
	*crdt.Doc
	t      testing.TB
	key    ed25519.PrivateKey
	blocks map[commit.ID]block.Block
	order  []block.Block
	reads  int // how often it was asked for a block
}

func (r *replica) Block(id commit.ID) (block.Block, error) {
	r.reads++
	b, ok := r.blocks[id]
	if !ok {
		return b, fmt.Errorf("get %s: %w", id, block.ErrNotFound)
	}
	return b, nil
}

func (r *replica) keep(blocks ...block.Block) {
	for _, b := range blocks {
		id, ok := commit.IDOf(b.Cid())
		if !ok {
			r.t.Fatalf("%s is no commit", b.Cid())
		}
		r.blocks[id] = b
		r.order = append(r.order, b)
	}
}

// group makes a document with a replica for each of some writers, the first of whom created it.
func group(t testing.TB, n int) []*replica {
	t.Helper()
	g := crdt.Genesis{Members: make(map[commit.Author]commit.Role)}
	for i := range n {
		g.Members[commit.AuthorOf(key(byte(i+1)))] = commit.Write
	}
	first, head, err := crdt.Create(key(1), g)
	if err != nil {
		t.Fatal(err)
	}
	replicas := make([]*replica, n)
	for i := range replicas {
		replicas[i] = join(t, key(byte(i+1)), head.ID)
		replicas[i].receive([]block.Block{first}, head)
	}
	return replicas
}

func join(t testing.TB, key ed25519.PrivateKey, id commit.ID) *replica {
	r := &replica{t: t, key: key, blocks: make(map[commit.ID]block.Block)}
	r.Doc = crdt.New(id, commit.AuthorOf(key), r)
	return r
}

func (r *replica) receive(blocks []block.Block, heads ...crdt.Head) crdt.Report {
	r.t.Helper()
	report, err := r.Apply(blocks, heads)
	if err != nil {
		r.t.Fatal(err)
	}
	r.keep(report.Applied...)
	return report
}

// edit makes a commit.
func (r *replica) edit(f func(*crdt.Tx)) crdt.Head {
	r.t.Helper()
	if err := r.Update(func(tx *crdt.Tx) error { f(tx); return nil }); err != nil {
		r.t.Fatal(err)
	}
	b, head, err := r.Seal(r.key, 0)
	if err != nil {
		r.t.Fatal(err)
	}
	if b.Size() > 0 {
		r.keep(b)
	}
	return head
}

func (r *replica) heads() []crdt.Head {
	r.t.Helper()
	heads, err := r.Heads()
	if err != nil {
		r.t.Fatal(err)
	}
	return heads
}

// pull applies all that another replica has.
func (r *replica) pull(from *replica) crdt.Report {
	r.t.Helper()
	return r.receive(from.order, from.heads()...)
}

// genesis is the signed name of the document.
func (r *replica) genesis(t *testing.T) crdt.Head {
	t.Helper()
	return crdt.Head{ID: r.ID(), Signature: commit.Sign(key(1), r.ID(), r.ID())}
}

// sync makes all have the same, and checks it.
func sync(t testing.TB, replicas ...*replica) {
	t.Helper()
	for range 2 {
		for _, r := range replicas {
			for _, from := range replicas {
				for _, no := range r.pull(from).Rejected {
					if !errors.Is(no.Err, crdt.ErrBeforeHorizon) {
						t.Fatal(no.Err)
					}
				}
			}
		}
	}
	for _, r := range replicas[1:] {
		if !bytes.Equal(r.Dump(), replicas[0].Dump()) {
			t.Fatalf("replicas differ: %s and %s", show(t, replicas[0]), show(t, r))
		}
	}
}

func show(t testing.TB, r *replica) string {
	t.Helper()
	b, err := json.Marshal(r.View())
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func want(t testing.TB, r *replica, json string) {
	t.Helper()
	if got := show(t, r); got != json {
		t.Errorf("got %s, want %s", got, json)
	}
}
