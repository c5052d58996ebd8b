package site

import (
	"cmp"
	"context"
	_ "embed" // for the page
	"fmt"
	"net/http"
	"strings"
	"unicode"

	"github.com/dustin/go-humanize"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/content/webpage"
	"github.com/p2pnode/p2pnode/node/internal/web/zipfile"
	"github.com/p2pnode/p2pnode/unixfs"
)

//go:embed page.html
var pageText string

type page struct {
	Link
	key                string
	Title, Size        string
	Download, Up, Curl string
	Folder, Plain      bool
	Gallery            []row  // the photos of this page
	Rows               []row  // its other entries
	Truncated          bool   // no page has the remaining entries
	Viewer             viewer // of a file
	Pager              pager
	Pages              map[int]string // the addresses of a long folder's pages, by number
}

// servePage sends the page of a folder with its entries, or that of a file with its viewer.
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

	// A file is downloaded as it is, and a folder as a zip archive.
	file, route, version := c.Name, "f", edition{root, c.Date}.version()
	p.Download = p.fileAddress("f", names, root)
	if len(names) == 0 {
		p.Download = p.fileAddress("f", []string{c.loneName()}, root)
	}
	if p.Folder {
		file, route = file+".zip", "zip"
		p.Download = p.address(route, names) + "?version=" + version
		if err := p.addEntries(r.Context(), c, t, r.URL.Query().Get("page")); err != nil {
			return err
		}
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

// loneName ends the address of a share that is a single file. wget and players name a file after its address.
func (c Content) loneName() string { return displayName(cmp.Or(c.Name, defaultName)) }

// isLoneFile reports whether a path is the loneName of a single file.
func (c Content) isLoneFile(ctx context.Context, path string) (bool, error) {
	if path != c.loneName() {
		return false, nil
	}
	root, err := c.stat(ctx, c.Path.Root)
	return root.Type == unixfs.TypeFile, err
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
