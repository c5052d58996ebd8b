package ui

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/ticket"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// downloadsMax bounds the list of downloads, complete ones included.
	downloadsMax = 64
	// senderWait is how long a download waits without progress, as p2pnode get does.
	senderWait = time.Hour
)

// downloads fetches content into the node's store, from where the browser saves it. A download's blocks are
// held until it leaves the list. downloads_kept.go and downloads_unfinished.go bring downloads back after a restart.
type downloads struct {
	node    *node.Node
	repo    string // its folder; may be empty
	running sync.WaitGroup
	writing sync.Mutex // orders the writes of the file of unfinished downloads; taken before mu

	mu     sync.Mutex // guards the following fields, and those of each download
	all    []*download
	closed bool
}

type download struct {
	status
	path      unixfs.Path
	hasTicket bool
	root      cid.Cid // at the end of path, once that is known
	patience  redial.Patience
	cancel    context.CancelFunc
	ended     chan struct{}
	tree      *node.Tree // nil before the root has arrived, and after the end
}

// status is a download as the page sees it.
type status struct {
	Ref    string `json:"ref"`
	Name   string `json:"name"`
	Size   uint64 `json:"size"` // bytes; 0 if unknown
	Folder bool   `json:"folder"`
	// State is "waiting" (for a sender), "fetching", "complete", "failed" or "interrupted" (by a restart).
	State string         `json:"state"`
	Done  float64        `json:"done"` // from 0 to 1
	Error *control.Error `json:"error,omitempty"`
}

type added struct {
	// Document means that the text is a document's ticket, which doc/open takes. Nothing was started.
	Document bool `json:"document"`
}

// add starts the download of a ticket, a CID or a path.
func (d *downloads) add(ctx context.Context, in struct{ Text string }) (added, error) {
	text := strings.TrimSpace(in.Text)
	s := status{Ref: text}
	patience := redial.Patience{Limit: senderWait}

	// The kind of text decides the path to fetch, and the name and size that the page shows meanwhile.
	p, err := d.node.ResolvePath(ctx, text)
	switch {
	case node.IsName(text) && err != nil:
		return added{}, err
	case node.IsName(text):
		s.Ref = p.String() // a later save must get the same content
		s.Name = path.Base(text)
	case err == nil: // a CID or a path
		s.Name = path.Base(p.String())
	case ticket.KindOf(text) == ticket.Document:
		_, err := ticket.ParseDoc(text)
		return added{Document: true}, err
	case !ticket.Is(text):
		return added{}, refusal("this is not a ticket or a CID", "a ticket begins with p2pget or p2pdoc")
	default: // a ticket for a file or folder, possibly followed by a path
		t, below, err := ticket.ParsePath(text + "\n")
		if err == nil {
			p, err = unixfs.ParsePath(t.Root.String() + below)
		}
		if err == nil {
			var opened node.Share
			opened, err = d.node.OpenTicket(ctx, t.String())
			p.Root = opened.Cid // the newest version of a live ticket
		}
		if err != nil {
			return added{}, err
		}

		// The ticket's name and size describe its root, so they do not apply to a path below it.
		s = status{Ref: p.Root.String(), Name: t.Name, Size: t.Size, Folder: t.Folder}
		if len(p.Segments) > 0 {
			s = status{Ref: p.String(), Name: path.Base(p.String())}
		}
		patience.Resumed = true // wait for a sender that is offline from the start, too
	}

	return added{}, d.start(ctx, download{status: s, path: p, hasTicket: ticket.Is(text), patience: patience})
}

// retry starts a download again. The node still knows its ticket.
func (d *downloads) retry(ctx context.Context, in struct{ Ref string }) (struct{}, error) {
	d.mu.Lock()
	i := d.index(in.Ref)
	if i < 0 {
		d.mu.Unlock()
		return struct{}{}, refusal("the download was removed", "paste its ticket again")
	}
	x := *d.all[i]
	d.mu.Unlock()
	return struct{}{}, d.start(ctx, x)
}

// start lists a download and runs it beyond the end of the request. It replaces an entry with the same Ref, unless that
// is complete.
func (d *downloads) start(ctx context.Context, x download) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := d.index(x.Ref); i >= 0 && d.all[i].State == "complete" {
		return refusal(fmt.Sprintf("You have already received this content, as “%s”.", d.all[i].Name), "Save it from the list below.")
	}
	d.drop(x.Ref) // a new ticket for the same content may name another sender
	switch {
	case d.closed:
		return node.ErrClosed
	case len(d.all) >= downloadsMax:
		return refusal(fmt.Sprintf("the list has %d downloads", downloadsMax), "remove those that you have saved")
	}

	x.State, x.Error = string(redial.PeerAway), nil
	x.tree, x.ended = nil, make(chan struct{})
	ctx, x.cancel = context.WithCancel(redial.WithPatience(context.WithoutCancel(ctx), x.patience))
	d.all = append(d.all, &x)
	d.running.Go(func() { d.run(ctx, &x) })
	return nil
}

// run fetches x. After a success it keeps holding the blocks until x is removed, so that the browser can save them.
func (d *downloads) run(ctx context.Context, x *download) {
	defer close(x.ended)
	defer d.node.Session(ctx).Hold(x.path.Root)()
	d.writeUnfinished()
	err := d.fetch(ctx, x)
	if err == nil {
		err = d.keep(ctx, x)
	}
	d.mu.Lock()
	x.tree = nil
	x.State = "failed"
	x.Error = control.Explain(err)
	if err == nil {
		x.State, x.Done = "complete", 1
	}
	d.mu.Unlock()
	d.writeUnfinished()
	if err != nil {
		return
	}

	if len(x.path.Segments) == 0 { // the browser needs the sender no longer
		d.node.ConfirmDownload(ctx, x.path.Root)
	}
	<-ctx.Done()
}

// fetch reads every file of x and discards the bytes, which leaves the blocks in the node's store.
func (d *downloads) fetch(ctx context.Context, x *download) error {
	tree, err := d.node.Get(ctx, x.path)
	if err != nil {
		return err
	}
	defer tree.Close()

	// The first entry is the root. From here on, list can read the tree's progress.
	e, err := tree.Next()
	if err != nil {
		return err
	}
	d.mu.Lock()
	x.tree, x.root = tree, e.Cid
	x.Folder = e.Type == unixfs.TypeDir
	if !x.Folder {
		x.Size = e.Size
	}
	d.mu.Unlock()
	d.writeUnfinished()

	for ; err == nil; e, err = tree.Next() {
		if e.Type == unixfs.TypeDir {
			continue
		}
		if _, err := tree.WriteTo(io.Discard); err != nil {
			return err
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

type listed struct {
	Downloads []status `json:"downloads"` // the newest first
}

// list returns the page's downloads, the newest first, with their current progress. The page polls it to draw their
// rows.
func (d *downloads) list(context.Context, struct{}) (listed, error) {
	d.mu.Lock()
	var copies []download
	for _, x := range slices.Backward(d.all) {
		copies = append(copies, *x)
	}
	d.mu.Unlock()

	out := listed{Downloads: []status{}}
	for _, x := range copies {
		if x.tree != nil {
			p := x.tree.Progress()
			if p.Phase != string(redial.PeerAway) && p.Phase != string(redial.PeerSilent) {
				x.State = string(redial.Moving)
			}
			if p.Leaves > 0 {
				x.Done = float64(p.LeavesHere) / float64(p.Leaves)
			} else if x.Size > 0 {
				x.Done = min(1, float64(p.Bytes)/float64(x.Size))
			}
		}
		out.Downloads = append(out.Downloads, x.status)
	}
	return out, nil
}

type removed struct {
	Root string `json:"root,omitempty"` // of the blocks that the page may now free; unset if none has arrived
}

// remove stops a download, and ends everything that keeps its blocks for it.
func (d *downloads) remove(ctx context.Context, in struct{ Ref string }) (removed, error) {
	d.mu.Lock()
	x := d.drop(in.Ref)
	d.mu.Unlock()
	d.writeUnfinished()

	// A download of another program has no entry, and is named by its CID.
	root, _ := cid.Decode(in.Ref)
	if x != nil {
		<-x.ended // the node records an unfinished download as the fetch ends
		root = cmp.Or(x.root, root)
	}
	if !root.Defined() {
		return removed{}, nil
	}

	if err := d.unpin(ctx, root); err != nil {
		return removed{}, err
	}
	if err := d.node.RemoveDownload(ctx, root); err != nil && !errors.Is(err, node.ErrNoDownload) {
		return removed{}, err
	}
	return removed{root.String()}, nil
}

func (d *downloads) close() {
	d.mu.Lock()
	d.closed = true
	for _, x := range d.all {
		x.cancel()
	}
	d.mu.Unlock()
	d.running.Wait()
}

// index and drop need mu.
func (d *downloads) index(ref string) int {
	return slices.IndexFunc(d.all, func(x *download) bool { return x.Ref == ref })
}

func (d *downloads) drop(ref string) (x *download) {
	if i := d.index(ref); i >= 0 {
		x = d.all[i]
		x.cancel()
		d.all = slices.Delete(d.all, i, i+1)
	}
	return x
}
