package ui

import (
	"cmp"
	"context"
	"net/http"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// saves streams content to the browser's download manager, which writes it to disk as it arrives.
// That sends no token, so each save gets a link with a key.
type saves struct {
	node  *node.Node
	links keys[saved]
}

type saved struct {
	path unixfs.Path
	name string
}

type link struct {
	URL string `json:"url"`
}

type description struct {
	Folder bool   `json:"folder"`
	Size   uint64 `json:"size"` // bytes of a file
}

// describe returns the type and size of the content at Ref, which a pin does not record.
func (s *saves) describe(ctx context.Context, in struct{ Ref string }) (description, error) {
	_, root, err := s.resolve(ctx, in.Ref)
	return description{root.Type == unixfs.TypeDir, root.Size}, err
}

func (s *saves) resolve(ctx context.Context, ref string) (p unixfs.Path, root unixfs.Link, err error) {
	if p, err = unixfs.ParsePath(ref); err == nil {
		root, err = unixfs.Resolve(ctx, s.node.Session(ctx), p)
	}
	return p, root, err
}

// link reads the root first, because the page can show an error only before the browser takes over.
func (s *saves) link(ctx context.Context, in struct{ Ref, Name string }) (link, error) {
	p, root, err := s.resolve(ctx, in.Ref)
	if err != nil {
		return link{}, err
	}
	return link{"/save/" + s.links.issue(saved{p, cmp.Or(in.Name, root.Cid.String())})}, nil
}

// serve sends a file as it is, and a folder as a zip archive.
func (s *saves) serve(w http.ResponseWriter, r *http.Request) {
	what, ok := s.links.use(r.PathValue("key"))
	if !ok {
		http.Error(w, "unknown or used link: press Save again", http.StatusForbidden)
		return
	}
	if err := adapter.Of(s.node).ServeDownload(w, r, what.path, what.name); err != nil {
		panic(http.ErrAbortHandler) // the browser reports a failed download, and stays on the page
	}
}
