package site

import (
	"cmp"
	"context"
	"fmt"
	"image"
	"image/png"
	"net/http"
	"strings"
	"sync"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/semaphore"

	"github.com/p2pnode/p2pnode/unixfs"
)

// thumbnailsMax bounds the remembered thumbnails to about 20 MB.
const thumbnailsMax = 1024

// blankParameter asks for a transparent image instead of an error. A page cannot know which files have a thumbnail, and
// a browser would draw a broken image over the name on the tile.
const blankParameter = "or-blank"

func (p *page) thumbnailAddress(names []string, file unixfs.Link) string {
	address := p.fileAddress("t", names, file)
	if strings.Contains(address, "?") {
		return address + "&" + blankParameter
	}
	return address + "?" + blankParameter
}

// thumbnails are kept by link, for the same reason as checksums.
type thumbnails struct {
	mu    sync.Mutex // guards slots
	slots map[linkFile]*thumbnailSlot
}

type thumbnailSlot struct {
	turn *semaphore.Weighted // guards the following fields, so that a whole class causes one decoding
	made bool
	jpeg []byte
}

func (t *thumbnails) slot(at linkFile) *thumbnailSlot {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.slots[at] == nil {
		if t.slots == nil || len(t.slots) == thumbnailsMax {
			t.slots = make(map[linkFile]*thumbnailSlot)
		}
		t.slots[at] = &thumbnailSlot{turn: semaphore.NewWeighted(1)}
	}
	return t.slots[at]
}

func (t *thumbnails) get(ctx context.Context, c Content, at linkFile) (_ []byte, err error) {
	s := t.slot(at)
	if err := s.turn.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer s.turn.Release(1)
	if !s.made {
		s.jpeg, err = c.Thumbnail(ctx, at.file)
		s.made = err == nil
	}
	return s.jpeg, err
}

// serveThumbnail answers with a small JPEG of the requested file, for a gallery's tile. A file without one gets an
// error, or a transparent pixel if the request has blankParameter.
func (h *handler) serveThumbnail(w http.ResponseWriter, r *http.Request, key string, c Content) error {
	file, err := c.locate(r.Context())
	if err != nil {
		return err
	}
	picture, err := h.thumbnails.get(r.Context(), c, linkFile{key, file})
	switch {
	case len(picture) == 0 && r.URL.Query().Has(blankParameter):
		w.Header().Set("Content-Type", "image/png")
		_ = png.Encode(w, image.NewNRGBA(image.Rect(0, 0, 1, 1))) // the client has left
		return nil
	case err != nil || len(picture) == 0:
		return cmp.Or[error](err, errNoEntry)
	}

	w.Header().Set("Content-Type", "image/jpeg")
	w.Header().Set("Content-Length", fmt.Sprint(len(picture)))
	w.Header().Set("Cache-Control", "private, max-age=600") // a visitor returns to the gallery after each photo
	_, _ = w.Write(picture)                                 // the client has left
	return nil
}

// locate returns the CID at the content's path. Unlike resolve it does not read that block, which may hold a whole photo.
func (c Content) locate(ctx context.Context) (cid.Cid, error) {
	if len(c.Path.Segments) == 0 {
		return c.Path.Root, c.Check(c.Path, "", c.Path.Root)
	}
	parent, name := c.parent()
	dir, err := parent.resolve(ctx)
	if err != nil {
		return cid.Undef, err
	}
	file, err := unixfs.Follow(ctx, c.Blocks, unixfs.Path{Root: dir.end().Cid, Segments: []string{name}})
	if err != nil {
		return cid.Undef, errNoEntry
	}
	return file, c.checkBoth(c.Path, "", append(dir, unixfs.Link{Name: name, Cid: file}))
}

// parent returns the folder of an entry, and the entry's name.
func (c Content) parent() (Content, string) {
	last := len(c.Path.Segments) - 1
	name := c.Path.Segments[last]
	c.Path.Segments = c.Path.Segments[:last]
	return c, name
}
