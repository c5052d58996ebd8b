package site

import (
	"fmt"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// galleryMax is how many photos a page shows. Without scripts a browser loads all images at once, so this number
	// times thumbnail.SizeMax is the cost of a page.
	galleryMax = 60
	// textSizeMax is the largest text that a page embeds, in bytes. A phone's browser hangs on a long log.
	textSizeMax = 2 << 20
)

// inlineType returns the media type under which a browser may show a file, or "". No browser runs any of these types.
// The system's table is not used, since it differs between machines.
func inlineType(name string) string {
	switch ext := strings.TrimPrefix(strings.ToLower(path.Ext(name)), "."); ext {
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

func hasThumbnail(name string) bool {
	return slices.Contains([]string{"image/jpeg", "image/png", "image/gif"}, inlineType(name))
}

// A viewer shows a file on its page.
type viewer struct {
	Kind      string // image, video, audio or text; closed until the visitor asks; or "" for a file that cannot be shown
	URL       string
	Thumbnail string // of a closed photo
}

// A pager leads through the pages of a gallery, or the files of a folder.
type pager struct{ Previous, Position, Next string }

func newPager(index, count int, address func(index int) string) (p pager) {
	if index > 0 {
		p.Previous = address(index - 1)
	}
	if index+1 < count {
		p.Next = address(index + 1)
	}
	if count > 1 {
		p.Position = fmt.Sprintf("%d of %d", index+1, count)
	}
	return p
}

// addGallery shows one page of the listed photos.
func (p *page) addGallery(names []string, number string) {
	photos := slices.DeleteFunc(slices.Clone(p.Rows), func(r row) bool { return r.Thumbnail == "" })
	pages := slices.Collect(slices.Chunk(photos, galleryMax))
	if len(pages) == 0 {
		return
	}
	asked, _ := strconv.Atoi(number) // by default the first
	index := min(max(asked, 1), len(pages)) - 1
	p.Gallery = pages[index]
	p.Pager = newPager(index, len(pages), func(i int) string { return fmt.Sprint(p.address("d", names), "?page=", i+1) })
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
		if hasThumbnail(c.Name) {
			p.Viewer.Thumbnail = p.fileAddress("t", names, file)
		}
	}
	if len(names) == 0 {
		return nil
	}
	parent, _ := c.parent()
	dir, err := parent.resolve(r.Context())
	if err != nil {
		return err
	}
	folder := page{Link: p.Link, key: p.key}
	if err := folder.list(r.Context(), parent, dir); err != nil {
		return err
	}
	files := slices.DeleteFunc(folder.Rows, func(r row) bool { return r.Open == "" })
	own := p.address("d", names)
	if index := slices.IndexFunc(files, func(r row) bool { return r.Open == own }); index >= 0 {
		p.Pager = newPager(index, len(files), func(i int) string { return files[i].Open })
	}
	return nil
}
