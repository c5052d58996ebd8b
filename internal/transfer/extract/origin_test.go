package extract

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/transfertest"
)

// getBait downloads a tree with a new node, which must serve the secret only if it seeds existing files.
func getBait(t *testing.T, b *transfertest.Bait, root cid.Cid, out string, o Options) error {
	t.Helper()
	r := transfertest.NewReceiver(b.Sender)
	job := r.Start(root, assemble.Options{Update: true})
	defer job.Close()
	_, err := Assemble(t.Context(), out, job, must.Get(job.Plan(t.Context())), o)
	if b.IsServedBy(r) != o.SeedExisting {
		t.Errorf("the node serves the user's file: %t", !o.SeedExisting)
	}
	return err
}

func TestOwnFilesAreReusedAndNotServed(t *testing.T) {
	for name, l := range transfertest.Layouts() {
		for _, size := range []int{transfertest.Chunk - 1, 3 * transfertest.Chunk, RereadSizeMax + 2*transfertest.Chunk} {
			if size < transfertest.Chunk && !l.Time.IsZero() {
				continue // its only leaf includes the sender's time
			}
			for _, inPlace := range []bool{true, false} {
				t.Run(fmt.Sprint(name, size, inPlace), func(t *testing.T) {
					b, out := transfertest.NewBait(t, l, blockstore.NewMem(), size), t.TempDir()
					o := Options{Record: Record{Ref: "bait", InPlace: inPlace}, History: newHistory()}
					transfertest.Put(out, "private/tax", string(b.Secret))
					if err := getBait(t, b, b.Share("readme=1", "x"), out, o); !errors.Is(err, block.ErrNotFound) || b.IsAt(out, "x") {
						t.Errorf("an unrelated file was taken: %v", err)
					}
					transfertest.Put(out, "mine", string(b.Secret))
					if err := getBait(t, b, b.Share("readme=1", "mine", "copy"), out, o); err != nil || !b.IsAt(out, "copy") {
						t.Errorf("the file at the same path was not reused: %v", err)
					}
					searched := size > transfertest.Chunk || l == transfertest.Layout{} // a file of one dag-pb block is read before the search
					if err := getBait(t, b, b.Share("readme=1", "renamed"), out, o); searched && !b.IsAt(out, "renamed") {
						t.Errorf("a delivered file was not found under its old name: %v", err)
					}
					o.SeedExisting = true
					must.Do(getBait(t, b, b.Share("readme=1", "copy"), out, o))
				})
			}
		}
	}
}

func TestResumedPartsOfOwnFilesAreNotServed(t *testing.T) {
	b, out := transfertest.NewBait(t, transfertest.Layout{}, blockstore.NewMem(), 3*transfertest.Chunk), t.TempDir()
	mine, root := transfertest.Put(out, "mine", string(b.Secret)), b.Share("", "mine", "copy")
	o := Options{Record: Record{Ref: "bait", InPlace: true}, Fault: func() error { return transfertest.ErrKilled }}
	if err := getBait(t, b, root, out, o); !errors.Is(err, transfertest.ErrKilled) {
		t.Fatal(err)
	}
	must.Do(os.Remove(mine))
	o.Fault = nil
	if err := getBait(t, b, root, out, o); err != nil || !b.IsAt(out, "mine") {
		t.Errorf("the part was not reused: %v", err)
	}
}
