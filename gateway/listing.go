package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/ipfs/boxo/gateway"
	"github.com/ipfs/boxo/gateway/assets"
	boxopath "github.com/ipfs/boxo/path"
	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/webfile"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// groupSize is the number of entries under one heading of a long listing.
	groupSize = 100
	// foldersMax is how many entries of a browser's listing are checked for being folders.
	foldersMax = 10_000
	// cidPage explains a CID.
	cidPage = "https://cid.ipfs.tech/#"
)

// folder is a directory to list, as boxo has resolved it.
type folder struct {
	root    cid.Cid
	path    unixfs.Path // by which the request has reached it
	content string      // its path, "/ipfs/{cid}/a/"
	gateway string      // "//host" for links to other content; empty for this origin
	site    bool        // the origin is that of a DNSLink, and has no other content
}

// list records the directory that the request has resolved to.
func (f *fetch) list(ctx context.Context, root cid.Cid, p unixfs.Path) {
	at := folder{root: root, path: p}
	if p, ok := ctx.Value(gateway.ContentPathKey).(boxopath.Path); ok {
		at.content = p.String()
	}
	if host, ok := ctx.Value(gateway.SubdomainHostnameKey).(string); ok {
		at.gateway = "//" + host
	} else if host, ok := ctx.Value(gateway.DNSLinkHostnameKey).(string); ok {
		at.gateway = "//" + host
	}
	at.site = assets.HasDNSLinkOrigin(at.gateway, at.content)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.folder = at
}

// listing is the data of a directory's page. Its links are those of boxo's page, except that a folder's ends in a slash,
// the one upwards is relative, and those by CID also carry the file's name.
//
// Programs such as rclone and fsspec take each link below the page for an entry, and one with a slash for a folder. So the
// page has no other: the archive has a form, and the links within the page have no quotes, without which fsspec skips them.
type listing struct {
	Title       string
	Site        bool // of a DNSLink
	Way         []step
	Relative    bool   // the links of Way are
	Up          string // link to the directory above, if it is content too
	Count, Size string
	Groups      []group
}

type step struct{ Name, Href string }

type group struct {
	ID      string
	Name    string // the prefix at which the group begins
	Entries []entry
}

type entry struct {
	Name, Href  string
	Short, Hash string // the abbreviated CID, and a link to the file by CID, with its name
	Size        string
	Folder      bool
}

// list writes the page of the directory that backend.Get has recorded. at is the request's path.
func (h *handler) list(w *response, r *http.Request, at string) {
	w.fetch.mu.Lock()
	f := w.fetch.folder
	w.fetch.mu.Unlock()

	fail := func(err error) {
		err = cmp.Or(w.fetch.failure(), err)
		h.fail(w.client, r, trouble{status: blamed(err), message: err.Error(), cause: err})
	}

	// The entries are sorted, so all must be read first. An error with a name concerns only that entry, which is still
	// listed.
	var links []unixfs.Link
	size := uint64(0)
	for l, err := range unixfs.Names(r.Context(), h.backend.reader, f.root) {
		if err != nil && l.Name == "" {
			fail(err)
			return
		}
		if h.backend.screen.hides(r.Context(), f.path, l) {
			continue
		}
		links = append(links, l)
		size += l.Tsize
	}
	webfile.Sort(links)
	if err := h.markFolders(r, w.fetch, links); err != nil {
		fail(err)
		return
	}

	page := listing{Title: path.Base(f.content), Site: f.site, Size: sizeText(size)}
	for _, s := range assets.Breadcrumbs(f.content, f.site) {
		href := s.Path
		if href != "" {
			href = f.gateway + escape(href)
		}
		page.Way = append(page.Way, step{s.Name, href})
	}
	if strings.Count(strings.Trim(f.content, "/"), "/") > 1 { // below the root, "/ipfs/{cid}"
		page.Up = "../"
	} else {
		page.Title = "Folder"
	}
	switch len(links) {
	case 0:
	case 1:
		page.Count = "1 entry"
	default:
		page.Count = thousands(len(links)) + " entries"
	}
	page.Groups = groupsOf(f, at, links)
	if h.isPrivate() {
		h.relink(&page, at)
	}

	w.promise(false)
	h.write(w.client, http.StatusOK, "listing", page)
	w.promise(true)
}

// groupsOf makes the entries of a listing, and splits more than 2*groupSize of them into groups. A group's heading is the
// shortest prefix that distinguishes its first name from the previous group's last.
func groupsOf(f folder, at string, links []unixfs.Link) (groups []group) {
	size := groupSize
	if len(links) <= 2*groupSize {
		size = 2 * groupSize
	}
	before := ""
	if len(links) > size {
		before = links[size].Name // the first group has no previous one, so compare it with the second
	}

	for i, part := range slices.Collect(slices.Chunk(links, size)) {
		g := group{ID: fmt.Sprintf("part%d", i+1), Name: beginning(part[0].Name, before)}
		before = part[len(part)-1].Name
		for _, l := range part {
			hash := l.Cid.String()
			e := entry{Name: l.Name, Href: escape(path.Join(at, l.Name)), Size: sizeText(l.Tsize), Folder: l.Type == unixfs.TypeDir}
			if e.Folder {
				e.Href += "/"
			}
			e.Short = assets.ShortHash(hash)
			e.Hash = f.gateway + "/ipfs/" + hash + "?filename=" + strings.ReplaceAll(url.QueryEscape(l.Name), "+", "%20")
			if f.site { // a site's origin serves no other CIDs
				e.Hash = cidPage + hash
			}
			g.Entries = append(g.Entries, e)
		}
		groups = append(groups, g)
	}
	return groups
}

// markFolders gives the links to directories their type, which only their first blocks tell. A browser's listing goes by
// the local blocks, since it loses only an icon. A program would save the page of an unmarked folder as a file, so for it
// the other blocks are fetched.
func (h *handler) markFolders(r *http.Request, f *fetch, links []unixfs.Link) error {
	isBrowser := accepts(r, "text/html")
	if isBrowser {
		links = links[:min(len(links), foldersMax)]
	}
	fetches := !isBrowser && h.backend.source != nil && !f.offline

	// These blocks are not kept in memory, so they do not count against the listing's limit.
	group, ctx := errgroup.WithContext(r.Context())
	group.SetLimit(getsMax)
	source := sync.OnceValue(func() block.Getter { return h.backend.source(ctx) })
	for i, l := range links {
		if l.Cid.Type() != cid.DagProtobuf || ctx.Err() != nil {
			continue
		}
		group.Go(func() error {
			b, err := h.local.Get(ctx, l.Cid)
			if fetches && errors.Is(err, block.ErrNotFound) {
				defer f.ask(l.Cid)()
				if b, err = source().Get(ctx, l.Cid); err != nil {
					return f.lost(ctx, l.Cid, err)
				}
				f.timer.Reset(f.timeout)
			}
			if err == nil && mayList(b, h.backend.reader.nodes) {
				links[i].Type = unixfs.TypeDir
			}
			return nil
		})
	}
	return cmp.Or(group.Wait(), context.Cause(r.Context()))
}

func escape(p string) string { return (&url.URL{Path: p}).String() }

// beginning returns the shortest prefix of name that distinguishes it from before. It splits no character or number.
func beginning(name, before string) string {
	end := 0
	for end < len(name) && end < len(before) && name[end] == before[end] {
		end++
	}
	for end++; end < len(name) && (!utf8.RuneStart(name[end]) || isDigit(name[end])); end++ {
	}
	return name[:min(end, len(name))]
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

// sizeText formats a size for people, in units of 1,000.
func sizeText(bytes uint64) string {
	units := []string{"B", "kB", "MB", "GB", "TB", "PB", "EB"}
	value, unit := float64(bytes), 0
	for value >= 999.5 && unit < len(units)-1 {
		value, unit = value/1000, unit+1
	}
	if unit > 0 && value < 9.95 {
		return fmt.Sprintf("%.1f %s", value, units[unit])
	}
	return fmt.Sprintf("%.0f %s", value, units[unit])
}

func thousands(n int) string {
	text := fmt.Sprint(n)
	for at := len(text) - 3; at > 0; at -= 3 {
		text = text[:at] + "," + text[at:]
	}
	return text
}
