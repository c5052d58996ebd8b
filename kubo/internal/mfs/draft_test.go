package mfs_test

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	uio "github.com/ipfs/boxo/ipld/unixfs/io"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/kubo/internal/mfs"
	"github.com/p2pnode/p2pnode/node"
)

func (f folder) flushing(flush bool) folder { return folder{f.Flushing(flush), f.t, f.node} }

// afterCrash returns the MFS that the stored root alone gives.
func (f folder) afterCrash() folder { return folder{mfs.New(f.node), f.t, f.node} }

func TestUnflushedChangesSurviveCollectionAndClose(t *testing.T) {
	dir, ctx, data := t.TempDir(), t.Context(), random(1, 600_000)
	f := open(t, node.Options{Repo: dir}).flushing(false)
	must.Succeed(f.t, f.flushing(true).put("/old", []byte("old")))
	link, err := f.node.Add(ctx, strings.NewReader("added"), node.AddOptions{NoPin: true})
	must.Succeed(f.t, errors.Join(err, f.put("/a/file", data), f.Link(ctx, link.Cid, "added", "/a/", mfs.CopyOptions{}), f.Move(ctx, "/a", "/b"),
		f.Remove(ctx, "/old", mfs.FileOnly)))
	if f.Copy(ctx, "/b", "/b/file", mfs.CopyOptions{}) == nil {
		t.Error("a copy has replaced an unflushed file")
	}
	f.collect()
	f.has("/b/file", data)
	f.afterCrash().has("/old", []byte("old"))
	must.Succeed(f.t, f.node.Close())

	f = open(t, node.Options{Repo: dir, ReadOnly: true})
	f.has("/b/file", data)
	f.has("/b/added", []byte("added"))
	if err := f.Flushing(false).Mkdir(ctx, "/new", false, nil); !errors.Is(err, node.ErrReadOnly) {
		t.Errorf("an unflushed change of a read-only repo: %v", err)
	}
}

func TestWhatFlushes(t *testing.T) {
	f, ctx := open(t, node.Options{Repo: t.TempDir()}).flushing(false), t.Context()
	for p, flush := range map[string]func() error{
		"/flush":   func() error { _, err := f.Flush(ctx, "/flush"); return err },
		"/stat":    func() error { _, err := f.Stat(ctx, "/"); return err },
		"/default": func() error { return f.Flushing(true).Mkdir(ctx, "/", true, nil) },
		"/backup":  func() error { return f.node.Backup(ctx, io.Discard, nil) },
		"/size": func() (err error) {
			for i := range 20 {
				err = errors.Join(err, f.Mkdir(ctx, fmt.Sprint("/", i, strings.Repeat("/a", 2000)), true, nil))
			}
			return err
		},
	} {
		must.Succeed(f.t, f.put(p, []byte(p)))
		if _, err := f.afterCrash().get(p); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s is flushed too early: %v", p, err)
		}
		must.Succeed(f.t, flush())
		f.afterCrash().has(p, []byte(p))
	}
	must.Succeed(f.t, f.put("/last", []byte("last")))
	if _, err := f.Chroot(ctx, adapter.MFSRoot{}.Cid); err != nil || f.collect().Kept != 0 {
		t.Errorf("blocks are still held after a chroot: %v", err)
	}
}

func TestTimeFlushes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := open(t, node.Options{}).flushing(false)
		must.Succeed(f.t, f.put("/f", []byte("text")))
		time.Sleep(31 * time.Second)
		f.afterCrash().has("/f", []byte("text"))
	})
}

func TestAFlushKeepsARootThatCameMeanwhile(t *testing.T) {
	f := open(t, node.Options{}).flushing(false)
	must.Succeed(f.t, errors.Join(f.put("/mine", []byte("mine")), f.afterCrash().put("/other", []byte("other"))))
	other := f.afterCrash().root()
	f.root()
	f.has("/mine", []byte("mine"))
	f.has("/restored-"+other.String()+"/other", []byte("other"))
}

// A folder grows past the size at which it is sharded, and shrinks again. Its CID depends on its entries alone.
func TestAFolderEqualsOneBuiltAtOnce(t *testing.T) {
	for seed := range *seeds {
		f, ctx, rng := open(t, node.Options{}), t.Context(), rand.New(rand.NewPCG(seed, 0))
		must.Succeed(f.t, errors.Join(f.put("/0", nil), f.put("/1", []byte("1")), f.Mkdir(ctx, "/d", false, nil)))
		entries := make(map[string]string)
		for step := range 3000 {
			name, files := fmt.Sprintf("%d-%0900d", seed, rng.IntN(600)), f.Flushing(rng.IntN(30) == 0)
			if growing := step < 1500; growing == (rng.IntN(6) > 0) {
				entries[name] = fmt.Sprint("/", rng.IntN(2))
				must.Succeed(f.t, files.Copy(ctx, entries[name], "/d/"+name, mfs.CopyOptions{Force: true}))
			} else if err := files.Remove(ctx, "/d/"+name, mfs.FileOnly); (err == nil) != (entries[name] != "") {
				t.Fatalf("seed %d, step %d: remove: %v", seed, step, err)
			} else {
				delete(entries, name)
			}
			if step%200 > 0 {
				continue
			}
			f.collect()
			want, err := uio.NewDirectory(service{node: f.node})
			must.Succeed(f.t, err)
			for name, src := range entries {
				must.Succeed(f.t, want.AddChild(ctx, name, f.nodeAt(src)))
			}
			got := f.nodeAt("/d").Cid()
			f.collect() // fails if a shard is missing
			if nd, err := want.GetNode(); err != nil || nd.Cid() != got {
				t.Fatalf("seed %d, step %d: the folder of %d entries is %s, want %v, %v", seed, step, len(entries), got, nd, err)
			}
		}
	}
}
