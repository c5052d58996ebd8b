package site

import (
	"cmp"
	"context"
	_ "embed" // for the page
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/dustin/go-humanize"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/webfile"
	"github.com/p2pnode/p2pnode/internal/content/webpage"
	"github.com/p2pnode/p2pnode/internal/transfer/archive"
	"github.com/p2pnode/p2pnode/node/internal/access/denylist"
	"github.com/p2pnode/p2pnode/node/internal/web/zipfile"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// rowsMax is how many entries a page lists. The archive has all.
const rowsMax = 1000

//go:embed page.html
var pageText string

type page struct {
	Link
	key                string
	Title, Size        string
	Download, Up, Curl string
	Folder, Plain      bool
	Rows               []row
	Truncated          bool
	Gallery            []row  // the photos of this page
	Viewer             viewer // of a file
	Pager              pager
}

type row struct {
	Name, Size, URL string
	Open, Thumbnail string // addresses, if the file has them
}

func (h *handler) servePage(w http.ResponseWriter, r *http.Request, key string, link Link, c Content) error {
	t, err := c.describe(r.Context())
	if err != nil {
		return err
	}
	root, names := t.end(), c.Path.Segments
	origin := cmp.Or(h.Origin, "http://"+shellWord(r.Host, ".-:[]"))
	p := page{Link: link, key: key, Title: displayName(c.Name), Size: humanize.Bytes(root.Size),
		Folder: root.Type == unixfs.TypeDir, Plain: strings.HasPrefix(origin, "http:")}
	if len(names) > 0 {
		p.Up = p.address("d", names[:len(names)-1])
	}
	file, route, version := c.Name, "f", c.newest(root).version()
	p.Download = p.fileAddress("f", names, root)
	if p.Folder {
		file, route = file+".zip", "zip"
		p.Download = p.address(route, names) + "?version=" + version
		if err := p.list(r.Context(), c, t); err != nil {
			return err
		}
		p.addGallery(names, r.URL.Query().Get("page"))
	} else if err := p.addViewer(r, c, root); err != nil {
		return err
	}
	// curl appends to any file of the given name, and does not say which version that has. So the name and the URL do.
	// The prefix also rules out hidden files and options.
	p.Curl = fmt.Sprintf(`curl -f -C - -o %s-%s "%s?version=%[1]s"`, version, shellWord(file, ".-"), origin+p.address(route, names))
	webpage.Protect(w.Header(), pagePolicy)
	h.pages.Send(w, http.StatusOK, "share", p)
	return nil
}

// describe is resolve with the size of a file. It reads no block if the ticket says enough.
func (c Content) describe(ctx context.Context) (trail, error) {
	if c.FileSize > 0 && len(c.Path.Segments) == 0 {
		return trail{{Cid: c.Path.Root, Type: unixfs.TypeFile, Size: c.FileSize}}, c.Check(c.Path, "", c.Path.Root)
	}
	t, err := c.resolve(ctx)
	if err != nil || t.end().Cid.Type() != cid.Raw {
		return t, err
	}
	t[len(t)-1], err = unixfs.Stat(ctx, c.Blocks, t.end().Cid)
	return t, err
}

// list adds the entries of the folder at the end of a trail, and its approximate size.
func (p *page) list(ctx context.Context, c Content, dir trail) error {
	p.Size = humanize.Bytes(dir.end().Tsize)
	var entries []unixfs.Link
	var unknown []cid.Cid
	for l, err := range unixfs.Names(ctx, c.Blocks, dir.end().Cid) {
		if err != nil {
			return err
		}
		if c.checkBoth(c.Path, l.Name, append(dir, l)) != nil {
			continue
		}
		if len(entries) == rowsMax {
			p.Truncated = true
			break
		}
		if c.looksLikeFile(l) {
			l.Type, l.Size = unixfs.TypeFile, l.Tsize
		} else {
			unknown = append(unknown, l.Cid)
		}
		entries = append(entries, l)
	}
	c.Blocks.Prefetch(ctx, unknown...)
	webfile.Sort(entries)
	for _, l := range entries {
		r, err := p.row(ctx, c, dir, l)
		if err != nil {
			return err
		}
		p.Rows = append(p.Rows, r)
	}
	return nil
}

// looksLikeFile reports whether an entry is listed as a file without reading it. A file of one block that records its mode or
// time has its content in that block, and only the block tells it from a small folder. A host therefore goes by the
// name. A wrong guess is harmless: a folder at the address of a file gives its page or its archive.
func (c Content) looksLikeFile(l unixfs.Link) bool {
	if l.Cid.Type() != cid.DagProtobuf {
		return true
	}
	const symlinkSizeMax = archive.TargetSizeMax + codec.WrapSizeMax
	return c.Remote && l.Tsize > symlinkSizeMax && l.Tsize <= block.SizeMax && strings.ContainsFunc(path.Ext(l.Name), unicode.IsLetter)
}

func (p *page) row(ctx context.Context, c Content, dir trail, entry unixfs.Link) (_ row, err error) {
	r, l := row{Name: displayName(entry.Name), Size: humanize.Bytes(entry.Tsize)}, entry
	if l.Type == unixfs.TypeUnknown {
		l, err = unixfs.Stat(ctx, c.Blocks, l.Cid)
	}
	if err != nil {
		return row{}, err
	}
	switch l.Type {
	case unixfs.TypeFile:
		r.Size = humanize.Bytes(l.Size)
	case unixfs.TypeSymlink:
		t, err := c.follow(ctx, dir, []string{entry.Name})
		if errors.Is(err, errSymlink) || errors.Is(err, denylist.ErrDenied) {
			return row{Name: r.Name, Size: "symlink, not shared"}, nil
		} else if err != nil {
			return row{}, err
		}
		l, r.Size = t.end(), "symlink"
	}
	names := append(slices.Clone(c.Path.Segments), entry.Name)
	if l.Type == unixfs.TypeDir {
		r.Name, r.URL = r.Name+"/", p.address("d", names)
		return r, nil
	}
	r.URL = p.fileAddress("f", names, l)
	if inlineType(entry.Name) != "" {
		r.Open = p.address("d", names)
	}
	if hasThumbnail(entry.Name) && l.Cid == entry.Cid { // a symlink would show its photo twice
		r.Thumbnail = p.fileAddress("t", names, l)
	}
	return r, nil
}

// address returns the path of a route.
func (p *page) address(route string, names []string) string {
	return Path(p.key) + route + "/" + strings.ReplaceAll(escape(strings.Join(names, "/")), "%2F", "/")
}

// fileAddress names the file's version, unless the key does so because its content never changes.
func (p *page) fileAddress(route string, names []string, file unixfs.Link) string {
	if !p.Live {
		return p.address(route, names)
	}
	return p.address(route, names) + "?version=" + edition{root: file}.version()
}

// shellWord replaces all but letters, digits and the allowed signs, since no way of quoting works in every shell.
func shellWord(text, allowed string) string {
	return replace(text, func(r rune) bool {
		return !unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit) && !strings.ContainsRune(allowed, r)
	})
}

// displayName also removes the characters with which a name could disguise its extension.
func displayName(name string) string {
	return replace(zipfile.PlainName(name), func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Bidi_Control) })
}

func replace(text string, unsafe func(rune) bool) string {
	return strings.Map(func(r rune) rune {
		if unsafe(r) {
			return '_'
		}
		return r
	}, text)
}
