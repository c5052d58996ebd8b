package control

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net/url"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// reasonNoEntry is the Reason of an error for a path that its tree does not have.
const reasonNoEntry = "no-entry"

// PathItem is an item with the target of a symlink.
type PathItem struct {
	Item
	Target RawText `json:"target,omitempty"`
}

// Difference is a path at which two trees differ. See unixfs.Change.
type Difference struct {
	Change string `json:"change"` // added, removed or changed
	Path   string `json:"path"`   // "" for the root; of a folder, with a final slash
	Old    *Item  `json:"old,omitempty"`
	New    *Item  `json:"new,omitempty"`
}

// The values of Difference.Change.
const (
	Added   = "added"
	Removed = "removed"
	Changed = "changed"
)

// Entry describes the file, directory or symlink at r.
func (c *Client) Entry(ctx context.Context, r Ref) (PathItem, error) {
	return get[PathItem](ctx, c, "entry", r.query())
}

// ListTree yields all entries below a directory, in depth-first order. Their names are paths.
func (c *Client) ListTree(ctx context.Context, r Ref) iter.Seq2[Item, error] {
	q := r.query()
	setFlag(q, "recursive", true)
	return items[Item](ctx, c, "ls", q)
}

// Diff yields the changes from the tree at old to that at r.
func (c *Client) Diff(ctx context.Context, old string, r Ref) iter.Seq2[Difference, error] {
	q := r.query()
	q.Set("old", old)
	return items[Difference](ctx, c, "diff", q)
}

func addSelection(q url.Values, only node.Selection) {
	q["only"] = only.Patterns
	setFlag(q, "ignore-case", only.IgnoreCase)
}

// selection reads the parameters only and ignore-case.
func (p *params) selection() node.Selection {
	only := node.Selection{Patterns: p.query["only"], IgnoreCase: p.flag("ignore-case")}
	if _, err := only.Compile(); err != nil {
		p.refuse("only", err)
	}
	return only
}

func (s *server) entry(ctx context.Context, _ *request, ref unixfs.Path) (any, error) {
	l, err := s.node.Stat(ctx, ref)
	if errors.As(err, new(*unixfs.NoLinkError)) || errors.As(err, new(*unixfs.NotDirError)) {
		e := Explain(err)
		e.Reason = reasonNoEntry
		return nil, e
	}
	if err != nil || l.Type != unixfs.TypeSymlink {
		return PathItem{Item: itemOf(l.Name, l)}, err
	}
	target, err := adapter.Of(s.node).ReadLink(ctx, ref)
	return PathItem{itemOf(l.Name, l), RawText(target)}, err
}

// list sends the entries of a directory, or all below it.
func (s *server) list(ctx context.Context, r *request, ref unixfs.Path) (any, error) {
	recursive := r.flag("recursive")
	switch {
	case r.err != nil:
		return nil, r.err
	case recursive:
		return nil, sendEach(r.out, s.node.ListTree(ctx, ref), func(e unixfs.Entry) Item { return itemOf(e.Path, e.Link) })
	}
	return nil, sendEach(r.out, s.node.List(ctx, ref), func(l unixfs.Link) Item { return itemOf(l.Name, l) })
}

func (s *server) diff(ctx context.Context, r *request, ref unixfs.Path) (_ any, err error) {
	text := r.text("old")
	if node.IsName(text) {
		if text, err = s.node.ResolveName(ctx, text, node.ResolveOptions{}); err != nil {
			return nil, err
		}
	}
	old, err := unixfs.ParsePath(text)
	if err != nil {
		return nil, err
	}
	return nil, sendEach(r.out, s.node.Diff(ctx, old, ref), differenceOf)
}

func differenceOf(c unixfs.Change) Difference {
	change := Difference{Change: Changed, Path: c.Path}
	if c.Old.Cid.Defined() {
		change.Old = new(itemOf(c.Path, c.Old))
	} else {
		change.Change = Added
	}
	if c.New.Cid.Defined() {
		change.New = new(itemOf(c.Path, c.New))
	} else {
		change.Change = Removed
	}
	if cmp.Or(c.New.Type, c.Old.Type) == unixfs.TypeDir && c.Path != "" {
		change.Path += "/"
	}
	return change
}
