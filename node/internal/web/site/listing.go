package site

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/dustin/go-humanize"
	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/denylist"
	"github.com/p2pnode/p2pnode/internal/content/webfile"
	"github.com/p2pnode/p2pnode/internal/transfer/archive"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// galleryMax is how many photos a page shows. Without scripts a browser loads all images at once, so this number
	// times thumbnail.SizeMax is the cost of a page.
	galleryMax = 60
	// rowsMax is how many other entries a page lists.
	rowsMax = 1000
	// listingSizeMax bounds the memory for sorting a folder, in bytes: about 150,000 entries. The archive has all.
	listingSizeMax = 32 << 20
	// entrySize is that of an entry without its name, while it is sorted.
	entrySize = 200
	// rowsTimeMax is how long a host waits for the types and sizes of a page's entries. A sender never sends those of a
	// file that has gone.
	rowsTimeMax = 5 * time.Second
)

// A listing is a folder's entries in the order of its pages. It reads no entry's own block before that is shown.
type listing struct {
	Content
	dir       trail
	entries   []unixfs.Link
	truncated bool
}

// A row is an entry as a page shows it.
type row struct {
	Name, Size, URL string
	Open, Thumbnail string // addresses, if the file has them
}

// list returns the listing of the folder at the end of a trail. A sharded folder has its names in the order of their
// hashes, so even the first page needs all.
func (c Content) list(ctx context.Context, dir trail) (listing, error) {
	folder := listing{Content: c, dir: dir}
	size := 0
	for l, err := range unixfs.Names(ctx, c.Blocks, dir.end().Cid) {
		if err != nil {
			return folder, err
		}
		size += entrySize + len(l.Name)
		if size > listingSizeMax {
			folder.truncated = true
			break
		}
		if c.checkBoth(c.Path, l.Name, append(dir, l)) == nil {
			folder.entries = append(folder.entries, l)
		}
	}

	webfile.Sort(folder.entries)
	return folder, nil
}

// pages returns the entries of each page: the next photos, and the next other entries.
func (folder listing) pages() (pages [][]unixfs.Link) {
	photos, others := 0, 0
	for _, l := range folder.entries {
		var index int
		if isPhoto(l.Name) {
			index = photos / galleryMax
			photos++
		} else {
			index = others / rowsMax
			others++
		}

		if index == len(pages) {
			pages = append(pages, nil)
		}
		pages[index] = append(pages[index], l)
	}
	return pages
}

// addEntries shows one page of a folder, and the folder's approximate size.
func (p *page) addEntries(ctx context.Context, c Content, dir trail, number string) error {
	p.Size = folderSize(dir.end())
	folder, err := c.list(ctx, dir)
	if err != nil || len(folder.entries) == 0 {
		return err
	}
	p.Truncated = folder.truncated

	pages := folder.pages()
	asked, _ := strconv.Atoi(number) // by default the first
	index := min(max(asked, 1), len(pages)) - 1
	for _, r := range p.rows(ctx, folder, pages[index]) {
		if r.Thumbnail != "" {
			p.Gallery = append(p.Gallery, r)
		} else {
			p.Rows = append(p.Rows, r)
		}
	}

	p.Pages = make(map[int]string)
	for i := range pages {
		p.Pages[i+1] = p.pageAddress(c.Path.Segments, i)
	}
	p.Pager = pager{Previous: p.Pages[index], Position: position(index, len(pages)), Next: p.Pages[index+2]}
	return nil
}

func (p *page) pageAddress(names []string, index int) string {
	return fmt.Sprint(p.address("d", names), "?page=", index+1)
}

// rows describes some entries of a folder. One that cannot be read does not hide the others.
func (p *page) rows(ctx context.Context, folder listing, entries []unixfs.Link) (rows []row) {
	var unknown []cid.Cid
	for _, l := range entries {
		if !folder.looksLikeFile(l) {
			unknown = append(unknown, l.Cid)
		}
	}
	folder.Blocks.Prefetch(ctx, unknown...)

	if folder.Remote {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, rowsTimeMax)
		defer cancel()
	}
	for _, l := range entries {
		r, err := p.row(ctx, folder, l)
		switch {
		case err != nil && folder.Remote: // its sender may only be slow
			r = p.fileRow(folder, l, l.Tsize)
		case err != nil:
			r = row{Name: displayName(l.Name), Size: "not available"}
		}
		rows = append(rows, r)
	}
	return rows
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

func (p *page) row(ctx context.Context, folder listing, entry unixfs.Link) (row, error) {
	if folder.looksLikeFile(entry) {
		return p.fileRow(folder, entry, entry.Tsize), nil
	}

	l, err := unixfs.Stat(ctx, folder.Blocks, entry.Cid)
	switch {
	case err != nil:
		return row{}, err
	case l.Type == unixfs.TypeDir:
		return p.folderRow(folder, entry), nil
	case l.Type == unixfs.TypeSymlink:
		return p.symlinkRow(ctx, folder, entry.Name)
	}
	return p.fileRow(folder, entry, l.Size), nil
}

func (p *page) fileRow(folder listing, file unixfs.Link, size uint64) row {
	names := folder.namesOf(file)
	r := row{Name: displayName(file.Name), Size: humanize.Bytes(size), URL: p.fileAddress("f", names, file)}
	if inlineType(file.Name) != "" {
		r.Open = p.address("d", names)
	}
	if isPhoto(file.Name) {
		r.Thumbnail = p.thumbnailAddress(names, file)
	}
	return r
}

func (p *page) folderRow(folder listing, sub unixfs.Link) row {
	return row{Name: displayName(sub.Name) + "/", Size: folderSize(sub), URL: p.address("d", folder.namesOf(sub))}
}

// folderSize returns the approximate size of a folder, which counts its own block too.
func folderSize(folder unixfs.Link) string {
	if folder.Tsize > 0 && folder.Tsize < sha256.Size { // it has no room for a link
		return "empty"
	}
	return humanize.Bytes(folder.Tsize)
}

func (p *page) symlinkRow(ctx context.Context, folder listing, name string) (row, error) {
	t, err := folder.follow(ctx, folder.dir, []string{name})
	if errors.Is(err, errSymlink) || errors.Is(err, denylist.ErrDenied) {
		return row{Name: displayName(name), Size: "symlink, not shared"}, nil
	} else if err != nil {
		return row{}, err
	}

	target := t.end()
	target.Name = name
	r := p.fileRow(folder, target, 0)
	if target.Type == unixfs.TypeDir {
		r = p.folderRow(folder, target)
	}
	r.Size = "symlink"
	r.Thumbnail = "" // the gallery would show its photo twice
	return r, nil
}

// namesOf returns the path of an entry below the link's root.
func (folder listing) namesOf(entry unixfs.Link) []string {
	return append(slices.Clone(folder.Path.Segments), entry.Name)
}
