package extract

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
)

// bait is a sender whose trees name a file of the receiver's, and who lacks its leaves.
type bait struct {
	t      *testing.T
	layout layout
	sender *blockstore.Mem
	secret []byte
	leaves []cid.Cid
}

func newBait(t *testing.T, l layout, sender *blockstore.Mem, size int) *bait {
	b, all := &bait{t: t, layout: l, sender: sender, secret: noise(9, size)}, blockstore.NewMem()
	l.add(t, all, map[string][]byte{"": b.secret})
	for c := range all.All(t.Context()) {
		if _, isLeaf := inplace.Payload(ok(all.Get(t.Context(), c))); isLeaf {
			b.leaves = append(b.leaves, c)
		}
	}
	return b
}

// share returns a tree with the secret at those paths.
func (b *bait) share(others string, paths ...string) cid.Cid {
	tree := treeOf(others)
	for _, at := range paths {
		tree[at] = b.secret
	}
	root := b.layout.add(b.t, b.sender, tree)
	ok(0, b.sender.Delete(b.t.Context(), b.leaves...))
	return root
}

func (b *bait) isServedBy(r *receiver) bool {
	return slices.ContainsFunc(b.leaves, func(c cid.Cid) bool { _, err := r.files.Get(b.t.Context(), c); return err == nil })
}

func (b *bait) isAt(dir, at string) bool {
	data, _ := os.ReadFile(filepath.Join(dir, at))
	return slices.Equal(data, b.secret)
}

// get downloads a tree with a new node, which must serve the secret only if it seeds existing files.
func (b *bait) get(root cid.Cid, out string, o Options) error {
	b.t.Helper()
	r := receiverOf(b.sender)
	job := r.start(root, assemble.Options{Update: true})
	defer job.Close()
	_, err := Assemble(b.t.Context(), out, job, ok(job.Plan(b.t.Context())), o)
	if b.isServedBy(r) != o.SeedExisting {
		b.t.Errorf("the node serves the user's file: %t", !o.SeedExisting)
	}
	return err
}

func TestOwnFilesAreReusedAndNotServed(t *testing.T) {
	for name, l := range layouts() {
		for _, size := range []int{chunk - 1, 3 * chunk, rereadSizeMax + 2*chunk} {
			if size < chunk && !l.time.IsZero() {
				continue // its only leaf includes the sender's time
			}
			for _, inPlace := range []bool{true, false} {
				t.Run(fmt.Sprint(name, size, inPlace), func(t *testing.T) {
					b, out := newBait(t, l, blockstore.NewMem(), size), t.TempDir()
					o := Options{Record: Record{Ref: "bait", InPlace: inPlace}, History: make(History)}
					put(out, "private/tax", string(b.secret))
					if err := b.get(b.share("readme=1", "x"), out, o); !errors.Is(err, block.ErrNotFound) || b.isAt(out, "x") {
						t.Errorf("an unrelated file was taken: %v", err)
					}
					put(out, "mine", string(b.secret))
					if err := b.get(b.share("readme=1", "mine", "copy"), out, o); err != nil || !b.isAt(out, "copy") {
						t.Errorf("the file at the same path was not reused: %v", err)
					}
					searched := size > chunk || l == layout{} // a file of one dag-pb block is read before the search
					if err := b.get(b.share("readme=1", "renamed"), out, o); searched && !b.isAt(out, "renamed") {
						t.Errorf("a delivered file was not found under its old name: %v", err)
					}
					o.SeedExisting = true
					ok(0, b.get(b.share("readme=1", "copy"), out, o))
				})
			}
		}
	}
}

func TestResumedPartsOfOwnFilesAreNotServed(t *testing.T) {
	b, out := newBait(t, layout{}, blockstore.NewMem(), 3*chunk), t.TempDir()
	mine, root := put(out, "mine", string(b.secret)), b.share("", "mine", "copy")
	o := Options{Record: Record{Ref: "bait", InPlace: true}, fault: func() error { return errKilled }}
	if err := b.get(root, out, o); !errors.Is(err, errKilled) {
		t.Fatal(err)
	}
	ok(0, os.Remove(mine))
	o.fault = nil
	if err := b.get(root, out, o); err != nil || !b.isAt(out, "mine") {
		t.Errorf("the part was not reused: %v", err)
	}
}

// indiscreetNode is an older daemon.
type indiscreetNode struct{ *assemble.Job }

func (n indiscreetNode) Reuse(ctx context.Context, olds []assemble.Offer, toRepo bool) ([]bool, error) {
	for i := range olds {
		olds[i].Private = false
	}
	return n.Job.Reuse(ctx, olds, toRepo)
}

func TestAnOlderDaemonGetsNoOwnFile(t *testing.T) {
	b, out := newBait(t, layout{}, blockstore.NewMem(), 3*chunk), t.TempDir()
	put(out, "mine", string(b.secret))
	r := receiverOf(b.sender)
	job, round, _ := r.open(t, b.share("readme=1", "mine"))
	round.Withholds = false
	if _, err := Assemble(t.Context(), out, indiscreetNode{job}, round, Options{}); !errors.Is(err, block.ErrNotFound) || b.isServedBy(r) {
		t.Errorf("the node has read the user's file: %v", err)
	}
}

func TestMirrorServesNoOwnFile(t *testing.T) {
	f := newFollower(t)
	b := newBait(t, f.layout, f.sender, 3*chunk)
	put(f.out, "private/tax", string(b.secret))
	if _, err := f.applyRoot(b.share("readme=1", "x")); !errors.Is(err, block.ErrNotFound) {
		t.Errorf("an unrelated file was taken: %v", err)
	}
	for _, paths := range [][]string{{"private/tax", "copy"}, {"renamed"}, {"again"}} {
		f.restart()
		if _, err := f.applyRoot(b.share("readme=1", paths...)); err != nil || !b.isAt(f.out, paths[0]) || b.isServedBy(f.receiver) {
			t.Errorf("%s: %v; served: %t", paths, err, b.isServedBy(f.receiver))
		}
	}
	f.o.SeedExisting = true
	f.restart()
	if f.sync(map[string][]byte{"readme": []byte("1"), "again": b.secret}); !b.isServedBy(f.receiver) {
		t.Error("the file is not served, although the user has asked for that")
	}
}
