package transfertest

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
)

// Bait is a sender whose trees name a file of the receiver's, and who lacks its leaves.
type Bait struct {
	t      *testing.T
	layout Layout
	Sender *blockstore.Mem
	Secret []byte
	leaves []cid.Cid
}

// NewBait returns a bait for a secret of size bytes.
func NewBait(t *testing.T, l Layout, sender *blockstore.Mem, size int) *Bait {
	b, all := &Bait{t: t, layout: l, Sender: sender, Secret: Noise(9, size)}, blockstore.NewMem()
	l.Add(t, all, map[string][]byte{"": b.Secret})
	for c := range all.All(t.Context()) {
		if _, isLeaf := inplace.Payload(must.Get(all.Get(t.Context(), c))); isLeaf {
			b.leaves = append(b.leaves, c)
		}
	}
	return b
}

// Share returns a tree with the secret at those paths.
func (b *Bait) Share(others string, paths ...string) cid.Cid {
	tree := TreeOf(others)
	for _, at := range paths {
		tree[at] = b.Secret
	}
	root := b.layout.Add(b.t, b.Sender, tree)
	must.Do(b.Sender.Delete(b.t.Context(), b.leaves...))
	return root
}

// IsServedBy reports whether a peer could get some of the secret from r.
func (b *Bait) IsServedBy(r *Receiver) bool {
	return slices.ContainsFunc(b.leaves, func(c cid.Cid) bool { _, err := r.Files.Get(b.t.Context(), c); return err == nil })
}

// IsAt reports whether a file has the secret.
func (b *Bait) IsAt(dir, at string) bool {
	data, _ := os.ReadFile(filepath.Join(dir, at))
	return slices.Equal(data, b.Secret)
}
