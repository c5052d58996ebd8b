package live

import (
	"archive/tar"
	"context"
	"os"
	"sync"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/unixfs"
)

// An upload is the add of one version, on a goroutine of its own. It can send some files ahead, before the rest of the
// version is known. The node keeps their blocks private and safe from collections meanwhile, as it does for any add.
type upload struct {
	client  *control.Client
	options control.AddOptions
	root    string
	packer  *scan.Packer
	cancel  context.CancelFunc

	rest     chan func(*tar.Writer) error // takes the function that packs the version
	fileRead chan struct{}                // signalled after each file that the node reports
	ended    chan struct{}                // closed once the following fields are set

	items []control.Item // the root last
	err   error
}

// startUpload begins an add, and sends the files of ahead unless that is nil. It calls ready once they are read or the
// upload has failed.
func (p *Publisher) startUpload(ctx context.Context, o scan.Options, ahead *scan.Node, ready func()) *upload {
	o.OnLinkOut = nil // the scans report that, on the publisher's goroutine
	u := &upload{
		client: p.o.Client, options: p.o.Add, root: p.o.Watch.Path, packer: scan.New(o),
		rest: make(chan func(*tar.Writer) error, 1), fileRead: make(chan struct{}, 1), ended: make(chan struct{}),
	}
	u.options.Share = new(*p.o.Add.Share)
	ctx, u.cancel = context.WithCancel(ctx)

	ready = sync.OnceFunc(ready)
	go func() {
		defer close(u.ended)
		defer ready()
		u.run(ctx, func(t *tar.Writer, lend control.Lend) error {
			if err := u.packAhead(ctx, t, lend, ahead); err != nil {
				return err
			}
			ready()

			u.packer.Lend = lend
			select {
			case pack := <-u.rest:
				return pack(t)
			case <-ctx.Done():
				return context.Cause(ctx)
			}
		})
	}()
	return u
}

// run makes the request. lend is nil unless the files stay in place.
func (u *upload) run(ctx context.Context, pack func(*tar.Writer, control.Lend) error) {
	// The body of a failed request may outlive the request. So run takes this lock for good at its end, which waits for
	// a running body and keeps a late one from starting.
	var packing sync.Mutex
	body := func(t *tar.Writer, lend control.Lend) error {
		if !packing.TryLock() {
			return context.Canceled
		}
		defer packing.Unlock()
		return pack(t, lend)
	}
	report := func(it control.Item) {
		u.items = append(u.items, it)
		if it.Type == unixfs.TypeFile.String() {
			notify.Send(u.fileRead)
		}
	}

	var root control.Item
	if u.options.InPlace {
		root, u.err = u.client.AddFiles(ctx, body, u.options, report, nil)
	} else {
		root, u.err = u.client.AddTree(ctx, func(t *tar.Writer) error { return body(t, nil) }, u.options, report)
	}
	u.items = append(u.items, root)

	u.cancel()
	packing.Lock()
}

// packAhead returns when the node has read the files. Streamed bytes are read as they are written; for a lent file it
// waits for the node's report.
func (u *upload) packAhead(ctx context.Context, t *tar.Writer, lend control.Lend, ahead *scan.Node) error {
	if lend != nil {
		u.packer.Lend = func(h *tar.Header, f *os.File) error {
			if err := lend(h, f); err != nil {
				return err
			}
			notify.Wait(ctx, u.fileRead)
			return context.Cause(ctx)
		}
	}
	return u.packer.PackAhead(ctx, t, u.root, ahead)
}

// finish sends the version, and returns the node's reports.
func (u *upload) finish(pack func(*tar.Writer) error) ([]control.Item, error) {
	u.rest <- pack
	<-u.ended
	return u.items, u.err
}

// abandon ends an upload without a version.
func (u *upload) abandon() {
	u.cancel()
	<-u.ended
}
