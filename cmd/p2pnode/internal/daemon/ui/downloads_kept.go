package ui

import (
	"context"
	"errors"
	"strings"
	"sync"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// A sender may withdraw its ticket as soon as a download is confirmed, and the node's copy is then the only one within
// reach. So what came by a private ticket gets a private pin until it is removed, and returns to the list after a
// restart. Public content gets none, which would advertise it; its CID still leads to it.

const (
	// pinPrefix begins the name of a pin that the page has made for a download.
	pinPrefix = "Received: "
	// pinNameSizeMax is the node's limit, in bytes.
	pinNameSizeMax = 255
)

// keep checks that all of a fetched download is stored, and pins it if it is private.
func (d *downloads) keep(ctx context.Context, x *download) error {
	n := adapter.Of(d.node)
	isStored, err := n.IsStored(ctx, x.root)
	if err != nil {
		return err
	}
	if !isStored {
		return &control.Error{Code: control.CodeFull, Retryable: true, Message: "the node has no room for all of it"}
	}

	if !x.hasTicket || !errors.Is(n.CheckPublic(ctx, x.path.Root), node.ErrPrivate) {
		return nil
	}
	if _, err := n.FindPin(ctx, x.root); !errors.Is(err, node.ErrNotPinned) {
		return err // a pin that exists keeps its name
	}
	name := pinPrefix + x.Name
	_, err = d.node.Pin(ctx, x.path, strings.ToValidUTF8(name[:min(len(name), pinNameSizeMax)], ""), nil)
	return err
}

// downloadName returns the name of the download that a pin keeps. A pin that the user has renamed or published keeps none.
func downloadName(p node.Pin) (name string, ok bool) {
	name, ok = strings.CutPrefix(p.Name, pinPrefix)
	return name, ok && p.Private
}

// restore lists the downloads that earlier runs have kept.
func (d *downloads) restore(ctx context.Context) {
	for p, err := range d.node.Pins(ctx) {
		name, ok := downloadName(p)
		if err != nil || !ok { // the page's findings of doctor tell of damaged pins
			continue
		}
		x := &download{path: unixfs.Path{Root: p.Cid}, root: p.Cid, ended: make(chan struct{})}
		link, err := unixfs.Resolve(ctx, d.node.Local(), x.path)
		if err != nil { // it is still among the pins
			continue
		}

		x.status = status{Ref: p.Cid.String(), Name: name, Size: link.Size, Folder: link.Type == unixfs.TypeDir, State: "complete", Done: 1}
		x.cancel = sync.OnceFunc(d.node.Session(ctx).Hold(p.Cid))
		close(x.ended)
		d.all = append(d.all, x)
	}
}

// unpin removes the pin that keep has made, if any.
func (d *downloads) unpin(ctx context.Context, root cid.Cid) error {
	p, err := adapter.Of(d.node).FindPin(ctx, root)
	if _, ok := downloadName(p); ok {
		return d.node.Unpin(ctx, root)
	}
	if errors.Is(err, node.ErrNotPinned) {
		return nil
	}
	return err
}
