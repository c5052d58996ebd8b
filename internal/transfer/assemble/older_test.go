package assemble_test

import (
	"os"
	"slices"
	"testing"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

func TestRemnantsAreTheRangesWithoutLeaves(t *testing.T) {
	data := randomBytes(1, 4*leafSize)
	edited := slices.Clone(data)
	edited[leafSize]++
	d := downloadTree(t, build.RawLeaves, tree{"a": data})
	old := d.offer(d.plan()["a"], edited, os.O_RDONLY)
	old.Known = true
	must.Get(d.Reuse(t.Context(), []assemble.Offer{old}, false))
	must.Succeed(t, old.File.Close(), d.fetch())

	got := make([]byte, leafSize)
	if len(d.older.Files) != 1 || d.older.Files[0].Size != leafSize || d.older.Files[0].Trusts == nil {
		t.Fatalf("the exchange has got %+v", d.older.Files)
	}
	if _, err := d.older.Files[0].Data.ReadAt(got, 0); err != nil || !slices.Equal(got, edited[leafSize:2*leafSize]) {
		t.Errorf("the remnant is not the changed leaf: %v", err)
	}

	// Its sender may not have what the user saves there afterwards.
	must.Succeed(t, os.WriteFile(string(old.Path), randomBytes(2, 5*leafSize), 0o600))
	if _, err := d.older.Files[0].Data.ReadAt(got, 0); err == nil {
		t.Error("a file is read after it has changed")
	}
}

func TestOlderBytesAreInProportionToTheMissingOnes(t *testing.T) {
	d := downloadTree(t, build.RawLeaves, tree{"a": randomBytes(1, 2*leafSize)})
	old := d.offer(d.plan()["a"], nil, os.O_RDONLY)
	must.Succeed(t, os.Truncate(string(old.Path), 64<<20))
	must.Get(d.Reuse(t.Context(), []assemble.Offer{old}, false))
	must.Succeed(t, d.fetch())
	if f := d.older.Files[0]; f.Size != 16<<20 || f.Trusts != nil {
		t.Errorf("the exchange has got %+v", f)
	}
}

func TestPrivateBytesNeverReachTheStore(t *testing.T) {
	for _, moment := range []string{"without a part", "with a part", "after the job"} {
		t.Run(moment, func(t *testing.T) {
			data := randomBytes(1, 2*leafSize)
			d := downloadTree(t, build.RawLeaves, tree{"a": data})
			old := d.offer(d.plan()["a"], slices.Concat([]byte{1}, data), os.O_RDONLY)
			old.Private, old.Known = true, true
			must.Get(d.Reuse(t.Context(), []assemble.Offer{old}, true))
			if moment == "without a part" {
				if must.Succeed(t, d.fetch()); len(d.older.Files) > 0 {
					t.Error("the exchange has got private bytes")
				}
				return
			}

			part := d.offer(old.ID, nil, os.O_RDWR)
			part.ToRepo = true
			first := newBlock(t, cid.Raw, data[:leafSize])
			must.Succeed(t, d.Into(t.Context(), []assemble.Offer{part}), d.remote.Delete(t.Context(), first.Cid()))
			if err := d.fetch(); !assemble.IsLost(err) || d.older.Files[0].Trusts != nil {
				t.Fatalf("the exchange has got %+v: %v", d.older.Files, err)
			}

			d.older.Withholds(first.Cid(), []int{0})
			if moment == "after the job" {
				must.Succeed(t, d.Close())
			}
			must.Succeed(t, d.jobs.Divert(d.files).Put(t.Context(), first))
			if _, err := d.files.Get(t.Context(), first.Cid()); err == nil {
				t.Error("the node can serve the leaf")
			}
		})
	}
}

// A sender sees which leaves are fetched, so each one that is not confirms a guess.
func TestPrivateFileConfirmsNoSmallGuess(t *testing.T) {
	secret := randomBytes(1, 4*leafSize)
	for name, c := range map[string]struct {
		sent    tree
		fetched int64
	}{
		"three of four leaves are right": {tree{"a": slices.Concat(secret[:3*leafSize], randomBytes(2, leafSize))}, 4},
		"its beginning is right":         {tree{"a": secret[:2*leafSize]}, 2},
		"all of it is right":             {tree{"a": secret}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			d := downloadTree(t, build.RawLeaves, c.sent)
			id := d.plan()["a"]
			old := d.offer(id, secret, os.O_RDONLY)
			old.Private = true
			if same := must.Get(d.Reuse(t.Context(), []assemble.Offer{old}, false)); !same[0] {
				d.into(id, nil)
			}
			must.Succeed(t, d.fetch())
			if got := d.fetched.Load(); got != c.fetched {
				t.Errorf("%d leaves were fetched, want %d", got, c.fetched)
			}
		})
	}
}
