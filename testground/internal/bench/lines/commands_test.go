package lines

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/testbed/fabric"
	"github.com/p2pnode/p2pnode/internal/testbed/must"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// dated gives each file a time, which makes a small one look like a folder until its block is read.
func dated(c Cell) (_ fstest.MapFS, name string) {
	files, names := c.Content()
	for _, f := range files {
		f.ModTime = time.Unix(1e9, 5)
	}
	return files, names[0]
}

// tar reads the receiver's root by the control API, as a fetch with the id "tar".
func (r receiver) tar(ctx context.Context, c *control.Client) error {
	tree, err := c.Get(ctx, control.Ref{Ref: r.root.String()}, "tar")
	if err != nil {
		return err
	}
	defer tree.Close()
	_, err = io.Copy(io.Discard, tree.Data)
	return err
}

func (r receiver) client(t *testing.T) *control.Client {
	c := control.Local(control.New(r.Node, control.Options{}))
	t.Cleanup(func() { c.Close() })
	return c
}

func TestADeepFolderTakesTheRoundTripsOfItsTar(t *testing.T) {
	c := Cell{RTT: 600 * time.Millisecond, Load: DeepFolder, Size: 150e3}
	plain, _ := c.Content()
	withTimes, name := dated(c)
	for _, files := range []fstest.MapFS{plain, withTimes} {
		synctest.Test(t, func(t *testing.T) {
			w := overTCP(t, c)
			r := w.share(w.addNode(), files, name)
			asTar := w.measure(func(ctx context.Context) error { return r.tar(ctx, r.client(t)) })

			w = overTCP(t, c)
			r = w.share(w.addNode(), files, name)
			if inPlace := w.measure(r.get); inPlace.Time > asTar.Time+c.RTT/2 {
				t.Errorf("%s in place, and %s as a tar", inPlace, asTar)
			}
			r.check(t, files)
		})
	}
}

func TestUnwantedFilesAreNotFetched(t *testing.T) {
	for _, load := range []Load{OneFile, DeepFolder} {
		c := Cell{RTT: 50 * time.Millisecond, Load: load, Size: 300e3}
		files, name := dated(c)
		for flag, o := range map[string]extract.Options{"dry-run": {DryRun: true}, "no-replace": {Existing: extract.Skip, Record: extract.Record{InPlace: true}}} {
			t.Run(string(load)+"/"+flag, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := overTCP(t, c)
					r := w.share(w.addNode(), files, name)
					if !o.DryRun {
						other := c
						other.Seed++
						older, _ := other.Content()
						must.Succeed(t, os.CopyFS(filepath.Dir(r.out), older))
						defer r.check(t, older)
					}

					cost := w.measure(func(ctx context.Context) error {
						done, err := r.assemble(ctx, assemble.Options{Sparing: true, Update: !o.DryRun}, o)
						if o.DryRun && done.Bytes != int64(c.Size) {
							t.Errorf("the plan has %d of %d bytes", done.Bytes, c.Size)
						}
						return err
					})
					if cost.Bytes > int64(c.Size)/10 {
						t.Errorf("%d bytes have arrived", cost.Bytes)
					}
				})
			})
		}
	}
}

// The second listing finds the folder in the store, and so has no source yet.
func TestAListingFetchesNoFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Cell{RTT: 50 * time.Millisecond, Load: SmallFiles, Size: 400e3}
		files, name := dated(c)
		w := overTCP(t, c)
		sender := w.addNode()
		byTicket := w.share(sender, files, name)
		byCID := receiver{Node: w.addNode(), root: w.add(sender, files, name, node.AddOptions{Profile: build.V0_2015})}
		must.Succeed(t, byCID.Connect(t.Context(), sender.Addrs()[0]))

		list := func(n *node.Node, root unixfs.Path) (entries []unixfs.Link) {
			for l, err := range n.List(t.Context(), root) {
				entries = append(entries, must.Get(l, err))
			}
			return entries
		}
		for i, r := range []receiver{byTicket, byTicket, byCID, byCID} {
			before := w.received()
			if got, want := list(r.Node, r.root), list(sender, r.root); !slices.Equal(got, want) {
				t.Errorf("listing %d: got %v, want %v", i, got, want)
			}
			if size := w.received() - before; size > int64(c.Size)/10 {
				t.Errorf("listing %d: %d bytes have arrived", i, size)
			}
		}
	})
}

func TestADryRunFetchesNoFileAfterAnOutage(t *testing.T) {
	for _, cut := range []fabric.Cut{fabric.Hold, fabric.Drop} {
		synctest.Test(t, func(t *testing.T) {
			c := Cell{Rate: 64e3, RTT: 600 * time.Millisecond, Load: DeepFolder, Size: 800e3}
			files, name := dated(c)
			w := overTCP(t, c)
			r := w.share(w.addNode(), files, name)

			// The line goes down when the folders have arrived, and the files are being described.
			outage := func(ctx context.Context) error {
				for w.received() < 35e3 {
					if !backoff.Sleep(ctx, 100*time.Millisecond) {
						return ctx.Err()
					}
				}
				w.net.SetCut(0, 1, cut)
				w.setDown(true)
				backoff.Sleep(ctx, 3*time.Minute)
				w.setDown(false)
				return nil
			}
			cost := w.measure(outage, func(ctx context.Context) error {
				done, err := r.assemble(ctx, assemble.Options{Sparing: true}, extract.Options{DryRun: true})
				if done.Bytes != int64(c.Size) {
					t.Errorf("the plan has %d of %d bytes", done.Bytes, c.Size)
				}
				return err
			})
			if cost.Bytes > int64(c.Size)/10 {
				t.Errorf("%d bytes have arrived, want at most %d", cost.Bytes, c.Size/10)
			}
		})
	}
}

func TestProgressMovesWithinTheOnlyBlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Cell{Rate: 128e3, RTT: 100 * time.Millisecond, Load: OneFile, Size: 400e3}
		files, name := dated(c)
		w := overTCP(t, c)
		r := w.share(w.addNode(), files, name)
		client, halfway := r.client(t), false
		w.measure(func(ctx context.Context) error { return r.tar(ctx, client) }, func(ctx context.Context) error {
			return client.Watch(ctx, "tar", func(p control.Progress) {
				if p.Peers == 1 && p.Received > 100e3 && p.Received < 300e3 {
					halfway = true
				}
			})
		})
		if !halfway {
			t.Error("no report has shown a part of the file and its peer")
		}
	})
}

func TestAFileAtAPathKeepsWhatHasArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Cell{Rate: 128e3, RTT: 100 * time.Millisecond, Load: OneFile, Size: 400e3}
		files, name := dated(c)
		w := overTCP(t, c)
		r := w.share(w.addNode(), fstest.MapFS{"folder/photo": files[name]}, "folder")
		r.root.Segments = []string{"photo"}
		time.AfterFunc(20*time.Second, func() {
			w.net.SetCut(0, 1, fabric.Drop)
			w.setDown(false)
		})
		if cost := w.measure(r.cat); cost.Bytes > int64(c.Size)*5/4 {
			t.Errorf("%d bytes have arrived", cost.Bytes)
		}
	})
}

func TestAFirstContactOutlastsItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Cell{RTT: 1500 * time.Millisecond, Load: OneFile, Size: 10e3}
		files, name := dated(c)
		w := overTCP(t, c)
		sender := w.addNode()
		r := w.share(sender, files, name)

		// The connection ends before the ticket is proven, and the line is then down for longer than a dial lasts.
		w.measure(r.get, func(ctx context.Context) error {
			for len(r.Peers()) == 0 && backoff.Sleep(ctx, 100*time.Millisecond) {
			}
			time.Sleep(c.RTT / 2)
			w.net.SetCut(0, 1, fabric.Drop)
			w.setDown(true)
			backoff.Sleep(ctx, 90*time.Second)
			w.setDown(false)
			return nil
		})
		r.check(t, files)
	})
}

func TestASilentSenderShowsInSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := Cell{RTT: 50 * time.Millisecond, Load: OneFile, Size: 10e3}
		files, name := dated(c)
		w := overTCP(t, c)
		sender := w.addNode()
		r := receiver{Node: w.addNode(), root: w.add(sender, files, name, node.AddOptions{Share: new(node.ShareOptions)})}
		w.setDown(true)
		time.AfterFunc(5*time.Second, func() { w.setDown(false) })
		must.Get(r.OpenTicket(t.Context(), must.Get(sender.Ticket(t.Context(), r.root.Root))))

		client, told := r.client(t), false
		w.measure(func(ctx context.Context) error { return r.tar(ctx, client) }, func(ctx context.Context) error {
			return client.Watch(ctx, "tar", func(p control.Progress) { told = told || p.Phase == string(redial.PeerSilent) })
		})
		if !told {
			t.Error("no report has shown that the sender is silent")
		}
	})
}
