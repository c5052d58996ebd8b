package site

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/unixfs"
)

// textSizeMax is the largest text that a page embeds, in bytes. A phone's browser hangs on a long log.
const textSizeMax = 2 << 20

// inlineType returns the media type under which a browser may show a file, or "". No browser runs any of these types.
// The system's table is not used, since it differs between machines.
func inlineType(name string) string {
	switch ext := extension(name); ext {
	case "jpg", "jpeg":
		return "image/jpeg"
	case "png", "gif", "webp", "avif", "bmp":
		return "image/" + ext
	case "mp4", "m4v":
		return "video/mp4"
	case "mov":
		return "video/quicktime"
	case "webm":
		return "video/webm"
	case "mp3":
		return "audio/mpeg"
	case "m4a":
		return "audio/mp4"
	case "ogg", "oga", "opus":
		return "audio/ogg"
	case "wav", "flac", "aac":
		return "audio/" + ext
	case "txt", "md", "log", "csv", "json":
		return "text/plain; charset=utf-8"
	}
	return ""
}

// isPhoto reports whether a file gets a tile in the gallery. Most browsers cannot show HEIC, so its tile is a download.
func isPhoto(name string) bool {
	return strings.HasPrefix(inlineType(name), "image/") || slices.Contains([]string{"heic", "heif", "hif"}, extension(name))
}

// extension is in lower case, without its dot. A Mac's "._a.jpg" has none, since it holds only the attributes of "a.jpg".
func extension(name string) string {
	if strings.HasPrefix(name, "._") {
		return ""
	}
	return strings.TrimPrefix(strings.ToLower(path.Ext(name)), ".")
}

// A viewer shows a file on its page.
type viewer struct {
	Kind      string // image, video, audio or text; closed until the visitor asks; or "" for a file that cannot be shown
	URL       string
	Thumbnail string // of a closed photo
}

// A pager leads through the pages of a gallery, or the files of a folder.
type pager struct{ Previous, Position, Next string }

// position is empty where there is nothing to page through.
func position(index, count int) string {
	if count < 2 {
		return ""
	}
	return fmt.Sprintf("%d of %d", index+1, count)
}

// addViewer embeds a file, and leads to its neighbours.
func (p *page) addViewer(r *http.Request, c Content, file unixfs.Link) error {
	names := c.Path.Segments
	kind, _, _ := strings.Cut(inlineType(c.Name), "/")
	p.Viewer = viewer{Kind: kind, URL: p.fileAddress("v", names, file)}
	switch {
	case kind == "":
		return nil
	case kind == "text" && file.Size > textSizeMax:
		p.Viewer.Kind = "closed"
	case c.Remote && len(names) == 0 && !r.URL.Query().Has("open"): // a look at the link must not cost the sender the file
		p.Viewer = viewer{Kind: "closed", URL: Path(p.key) + "?open"}
		if isPhoto(c.Name) {
			p.Viewer.Thumbnail = p.thumbnailAddress(names, file)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return p.addNeighbours(r.Context(), c)
}

// addNeighbours leads from a file to the nearest ones that open in place, and back to its own page of the folder.
func (p *page) addNeighbours(ctx context.Context, c Content) error {
	parent, name := c.parent()
	dir, err := parent.resolve(ctx)
	if err != nil {
		return err
	}
	folder, err := parent.list(ctx, dir)
	if err != nil {
		return err
	}

	// If the file is not on the folder's first page, the link up leads to the page that lists it.
	isOwn := func(l unixfs.Link) bool { return l.Name == name }
	for i, entries := range folder.pages() {
		if i > 0 && slices.ContainsFunc(entries, isOwn) {
			p.Up = p.pageAddress(parent.Path.Segments, i)
		}
	}

	// The name only makes a file a candidate. Its row says whether it really opens in place.
	files := slices.DeleteFunc(folder.entries, func(l unixfs.Link) bool { return inlineType(l.Name) == "" })
	own := slices.IndexFunc(files, isOwn)
	if own < 0 {
		return nil
	}
	nearest := func(step int) string {
		for i := own + step; i >= 0 && i < len(files); i += step {
			if r := p.rows(ctx, folder, files[i:i+1])[0]; r.Open != "" {
				return r.Open
			}
		}
		return ""
	}
	p.Pager = pager{Previous: nearest(-1), Position: position(own, len(files)), Next: nearest(1)}
	return nil
}
