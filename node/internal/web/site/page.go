package site

import (
	"cmp"
	"context"
	"crypto/sha256"
	_ "embed" // for the page
	"encoding/hex"
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/dustin/go-humanize"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node/internal/web/zipfile"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// rowsMax is how many entries a page lists. The archive has all.
const rowsMax = 1000

//go:embed page.html
var pageText string

type pages struct{ *template.Template }

func newPages() pages { return pages{template.Must(template.New("").Parse(pageText))} }

func (p pages) send(w http.ResponseWriter, status int, name string, data any) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_ = p.ExecuteTemplate(w, name, data) // the client has left
}

type page struct {
	Link
	Title, Size        string
	Download, Up, Curl string
	Folder, Plain      bool
	Rows               []row
	Truncated          bool
}

type row struct{ Name, Size, URL string }

func (h *handler) servePage(w http.ResponseWriter, r *http.Request, key string, link Link, c Content) error {
	root, err := c.resolve(r.Context(), func(cid.Cid) {})
	if err != nil {
		return err
	}
	names, origin := c.Path.Segments, cmp.Or(h.Origin, "http://"+shellWord(r.Host, ".-:[]"))
	p := page{Link: link, Title: displayName(c.Name), Size: humanize.Bytes(root.Size), Download: address(key, "f", names),
		Folder: root.Type == unixfs.TypeDir, Plain: strings.HasPrefix(origin, "http:")}
	if len(names) > 0 {
		p.Up = address(key, "d", names[:len(names)-1])
	}
	file := c.Name
	if p.Folder {
		p.Download, file = address(key, "zip", names), file+".zip"
		if err := p.list(r.Context(), key, c, root.Cid); err != nil {
			return err
		}
	}
	// curl appends to any file of the given name, and does not say which version that has. So the name and the URL do.
	// The prefix also rules out hidden files and options.
	p.Curl = fmt.Sprintf(`curl -f -C - -o %s-%s "%s?version=%[1]s"`, version(root.Cid), shellWord(file, ".-"), origin+p.Download)
	h.pages.send(w, http.StatusOK, "share", p)
	return nil
}

// list adds the entries of a folder, and its approximate size.
func (p *page) list(ctx context.Context, key string, c Content, dir cid.Cid) error {
	b, err := c.Blocks.Get(ctx, dir)
	if err != nil {
		return err
	}
	links, _ := codec.Links(b) // List reports a malformed folder
	size := uint64(0)
	for _, l := range links {
		size += l.Tsize
	}
	p.Size = humanize.Bytes(size)
	for l, err := range unixfs.List(ctx, c.Blocks, dir) {
		if l.Name == "" {
			return err
		}
		if len(p.Rows) == rowsMax {
			p.Truncated = true
			break
		}
		path := append(slices.Clone(c.Path.Segments), l.Name)
		switch {
		case c.Check(c.Path, l.Name, l.Cid) != nil:
		case err != nil:
			return err
		case l.Type == unixfs.TypeDir:
			p.Rows = append(p.Rows, row{displayName(l.Name) + "/", humanize.Bytes(l.Tsize), address(key, "d", path)})
		default:
			p.Rows = append(p.Rows, row{displayName(l.Name), humanize.Bytes(l.Size), address(key, "f", path)})
		}
	}
	slices.SortFunc(p.Rows, func(a, b row) int { return strings.Compare(a.Name, b.Name) })
	return nil
}

// address returns the path of a route. Unlike url.PathEscape it leaves nothing that a shell expands.
func address(key, route string, names []string) string {
	return Path(key) + route + "/" + strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(strings.Join(names, "/")))
}

// version is a short name for a CID.
func version(c cid.Cid) string {
	sum := sha256.Sum256(c.Bytes())
	return hex.EncodeToString(sum[:4])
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
