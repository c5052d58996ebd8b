package node

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/denylist"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/unixfs"
)

// ErrDenied means that a denylist refuses a block, a path or a name. See Options.Denylists.
var ErrDenied = denylist.ErrDenied

// DenylistStats describes the loaded denylists.
type DenylistStats = denylist.Stats

// openDenylists loads the lists of the repo and of the options. A running node follows their changes.
func (n *Node) openDenylists(o Options) (err error) {
	lists := denylist.Options{Paths: o.Denylists, Logger: n.log}
	if o.Repo != "" {
		lists.Folder = filepath.Join(o.Repo, repodir.DenylistsFolder)
	}
	if n.denylists, err = denylist.Open(lists); err != nil {
		return err
	}
	n.background("denylists", func(ctx context.Context) error {
		return n.denylists.Run(ctx, func(ctx context.Context) {
			// Stop serving and announcing the blocks that are now denied, and resume for those that no longer are.
			n.exchange.Reconsider()
			n.reconcileProvided(ctx)
		})
	})
	return nil
}

// DenylistWarnings names the lines of the denylists that are skipped or doubtful, as they were logged to
// Options.Logger.
func (n *Node) DenylistWarnings() []string { return n.denylists.Warnings() }

// CheckPath returns an error matching ErrDenied if a denylist refuses the path; one without segments stands for a
// block. The node's own methods call it. A caller that resolves paths through a Session must do so too.
func (n *Node) CheckPath(path unixfs.Path) error {
	if !path.Root.Defined() {
		return fmt.Errorf("check path: %w", block.ErrUndefined)
	}
	return checkPath(n.denylists, path)
}

// CheckName is CheckPath for an IPNS name or a DNSLink domain, and a path below it, which may be empty.
func (n *Node) CheckName(name, path string) error { return n.denylists.CheckName(name, path) }

// refuseName is CheckName for /ipns/NAME/PATH.
func (n *Node) refuseName(ref string) error {
	name, path, _ := strings.Cut(strings.TrimPrefix(ref, "/ipns/"), "/")
	return n.CheckName(name, path)
}

func checkPath(lists *denylist.Lists, path unixfs.Path) error {
	return lists.CheckPath(path.Root, strings.Join(path.Segments, "/"))
}

// checkEntry returns the denial of a link that has a relative path below dir.
func checkEntry(lists *denylist.Lists, dir unixfs.Path, below string, c cid.Cid) error {
	if lists.Empty() {
		return nil
	}
	if err := lists.CheckPath(c, ""); err != nil {
		return err
	}
	return checkPath(lists, unixfs.Path{Root: dir.Root, Segments: slices.Concat(dir.Segments, []string{below})})
}

// permitted leaves the denied entries out of a listing.
func (n *Node) permitted(dir unixfs.Path, entries iter.Seq2[unixfs.Link, error]) iter.Seq2[unixfs.Link, error] {
	return func(yield func(unixfs.Link, error) bool) {
		entries(func(l unixfs.Link, err error) bool {
			denied := l.Name != "" && checkEntry(n.denylists, dir, l.Name, l.Cid) != nil
			return denied || yield(l, err)
		})
	}
}

// checkBlocks refuses an add or an import that contains a denied block.
func (n *Node) checkBlocks(blocks []block.Block) error {
	for _, b := range blocks {
		if err := n.denylists.CheckPath(b.Cid(), ""); err != nil {
			return fmt.Errorf("store block: %w", err)
		}
	}
	return nil
}

// CheckDenylist returns the warnings about a list, or the error with which Open would refuse it.
func (adapterAPI) CheckDenylist(list []byte) (warnings []string, _ error) {
	return denylist.Check(bytes.NewReader(list))
}
