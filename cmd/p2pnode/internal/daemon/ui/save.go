package ui

import (
	"archive/zip"
	"cmp"
	"context"
	"io"
	"io/fs"
	"mime"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/internal/transfer/archive"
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

// describe says what a save would send, which a pin does not record.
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
	return link{"/save/" + s.links.issue(saved{p, plainName(cmp.Or(in.Name, root.Cid.String()))})}, nil
}

// serve sends a file as it is, and a folder as a zip archive. Its headers keep a browser from rendering either.
func (s *saves) serve(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", "sandbox; default-src 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	what, ok := s.links.use(r.PathValue("key"))
	if !ok {
		http.Error(w, "unknown or used link: press Save again", http.StatusForbidden)
		return
	}
	tree, err := s.node.Get(r.Context(), what.path)
	if err == nil {
		defer tree.Close()
		err = send(w, tree, what.name)
	}
	if err != nil {
		panic(http.ErrAbortHandler) // a broken connection makes the browser discard the partial file
	}
}

func send(w http.ResponseWriter, tree *node.Tree, name string) error {
	root, err := tree.Next()
	if err != nil {
		return err
	}
	attach := func(name string) {
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	}
	if root.Type != unixfs.TypeDir {
		attach(name)
		w.Header().Set("Content-Length", strconv.FormatUint(root.Size, 10))
		_, err := tree.WriteTo(w)
		return err
	}
	attach(name + ".zip")
	out, names := zip.NewWriter(w), newZipNames(name)
	for e, err := range archive.Entries(tree, root) {
		if err == nil {
			err = addEntry(out, names.next(e.Path), e, tree)
		}
		if err != nil {
			return err
		}
	}
	return out.Close()
}

// addEntry stores the tree's current entry at path, uncompressed. A symlink that could lead out of the
// folder becomes a file that holds its target.
func addEntry(w *zip.Writer, path string, e archive.Entry, tree *node.Tree) error {
	h := &zip.FileHeader{Name: path, Modified: cmp.Or(e.ModTime, time.Now())}
	mode, content := cmp.Or(e.Mode.Perm(), 0o644), io.Reader(tree)
	switch e.Type {
	case unixfs.TypeDir:
		h.Name += "/"
		mode, content = fs.ModeDir|0o755, strings.NewReader("")
	case unixfs.TypeSymlink:
		target := e.Target[:min(len(e.Target), archive.TargetSizeMax)]
		mode, content = 0o644, strings.NewReader(target)
		if leadsDown(target) {
			mode = fs.ModeSymlink | 0o777
		}
	}
	h.SetMode(mode)
	out, err := w.CreateHeader(h)
	if err == nil {
		_, err = io.Copy(out, content)
	}
	return err
}

// plainName turns a name that a stranger chose into one path element on every system.
func plainName(name string) string {
	if strings.Trim(name, ". ") == "" {
		return "_"
	}
	return strings.Map(func(r rune) rune {
		if r < ' ' || strings.ContainsRune(`/\:`, r) {
			return '_'
		}
		return r
	}, name)
}

// leadsDown reports whether a symlink's target stays below the symlink's folder on every system.
func leadsDown(target string) bool {
	return fs.ValidPath(strings.TrimPrefix(target, "./")) && !strings.ContainsAny(target, `\:`)
}
