package site

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/content/webfile"
	"github.com/p2pnode/p2pnode/internal/content/webpage"
	"github.com/p2pnode/p2pnode/node/internal/web/zipfile"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// readAheadMax bounds the blocks that a download holds in memory, in bytes.
	readAheadMax = 4 << 20
	// writeSize is how many bytes go to a client at once. The default of net/http costs a system call for every 32 KiB.
	writeSize = 128 << 10
)

// A delivery holds the terms of one download.
type delivery struct {
	live      bool  // the content at its address may change
	inline    bool  // the browser shows the file
	readAhead int64 // bytes
	sums      zipfile.Checksums
	visits    *Visits
}

// A body is a file or an archive.
type body struct {
	delivery
	name string
	tag  string
	size int64
	// write writes the bytes from one offset to before another.
	write func(w io.Writer, from, to int64) error
}

// Download sends a file, or a folder as a zip archive, with its length and ranges. After an error it has sent nothing.
// A later failure cuts the connection short of that length. A symlink is an error.
func Download(w http.ResponseWriter, r *http.Request, c Content) error {
	target, err := unixfs.Follow(r.Context(), c.Blocks, c.Path) // unlike a link's path, this one may lead through records
	if err == nil {
		err = c.Check(c.Path, "", target)
	}
	if err != nil {
		return err
	}
	root, err := c.stat(r.Context(), target)
	if err != nil {
		return err
	}
	return c.download(w, r, root, delivery{readAhead: readAheadMax, sums: linkChecksums{new(checksums), ""}, visits: new(Visits)})
}

// download sends a file, or a folder as a zip archive, whole or in the range that the request asks for.
func (c Content) download(w http.ResponseWriter, r *http.Request, root unixfs.Link, d delivery) error {
	e := edition{root, c.Date}
	ranges, err := e.ranges(r, d.live)
	if err != nil {
		return err
	}

	toEnd := len(ranges) == 0 || strings.HasSuffix(r.Header.Get("Range"), "-")
	c.Blocks.Stream(root.Cid, toEnd && !d.inline && r.Method == http.MethodGet) // a player asks for all, and takes little

	if root.Type == unixfs.TypeDir {
		b, err := c.archive(r.Context(), e, d)
		if err != nil {
			return err
		}
		return b.send(w, r, ranges)
	}

	f, err := unixfs.OpenWith(r.Context(), c.Blocks, root.Cid, c.Files)
	if err != nil {
		return err
	}
	defer f.Close()
	write := func(w io.Writer, from, to int64) error {
		f.LimitReadAhead(d.readAhead)
		f.ReadAheadUntil(to)
		if _, err := f.Seek(from, io.SeekStart); err != nil {
			return err
		}
		_, err := io.CopyBuffer(w, io.LimitReader(f, to-from), make([]byte, writeSize))
		return err
	}
	return body{d, displayName(c.Name), e.tag(), f.Size(), write}.send(w, r, ranges)
}

// archive follows symlinks only within the folder, so that the folder's CID determines the archive.
func (c Content) archive(ctx context.Context, e edition, d delivery) (body, error) {
	check := func(entry unixfs.Entry) error { return c.Check(c.Path, entry.Path, entry.Cid) }
	follow := func(path string) (unixfs.Link, error) {
		t, err := c.follow(ctx, trail{e.root}, strings.Split(path, "/"))
		if errors.Is(err, errSymlink) {
			return unixfs.Link{}, nil
		} else if err != nil {
			return unixfs.Link{}, err
		}
		return unixfs.Stat(ctx, c.Blocks, t.end().Cid)
	}
	name := displayName(c.Name)
	plan, err := zipfile.New(ctx, zipfile.Folder{Blocks: c.Blocks, Files: c.Files, Root: e.root.Cid, Name: name, Date: e.date, Check: check, Follow: follow})
	if err != nil {
		return body{}, err
	}
	write := func(w io.Writer, from, to int64) error {
		buffer := bufio.NewWriterSize(w, writeSize)
		err := plan.Write(ctx, buffer, zipfile.Part{From: from, To: to, ReadAhead: d.readAhead, Checksums: d.sums})
		return errors.Join(err, buffer.Flush())
	}
	return body{d, name + ".zip", e.tag(), plan.Size(), write}, nil
}

// send answers with one of the ranges, or without any with the whole body.
func (b body) send(w http.ResponseWriter, r *http.Request, ranges []webfile.Range) error {
	h := w.Header()
	webpage.Protect(h, contentPolicy)
	if have := r.Header.Get("If-None-Match"); have == "*" || strings.Contains(have, b.tag) {
		h.Set("ETag", b.tag)
		w.WriteHeader(http.StatusNotModified)
		return nil
	}

	from, to, status := int64(0), b.size, http.StatusOK
	if len(ranges) > 0 && b.size > 0 { // Content-Range cannot describe a part of an empty file
		part, found := webfile.Choose(ranges, b.size)
		if !found {
			h.Set("Content-Range", fmt.Sprint("bytes */", b.size))
			return errPastEnd
		}
		h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", part.First, part.Last, b.size))
		from, to, status = part.First, part.Last+1, http.StatusPartialContent
	}

	h.Set("ETag", b.tag)
	h.Set("Accept-Ranges", "bytes")
	h.Set("Content-Length", fmt.Sprint(to-from))
	if b.inline {
		h.Set("Content-Type", inlineType(b.name))
		h.Set("Content-Disposition", disposition("inline", b.name))
	} else {
		h.Set("Content-Type", passiveType(b.name))
		h.Set("Content-Disposition", disposition("attachment", b.name))
	}
	w.WriteHeader(status)
	if r.Method == http.MethodHead {
		return nil
	}

	// The status has been sent, so a failure can no longer be answered with an error.
	counted := b.visits.count(w, r, b, from)
	defer counted.end()
	_ = http.NewResponseController(w).Flush() // the content may take long to arrive; Write reports a lost connection
	_ = b.write(counted, from, to)            // net/http closes a connection that falls short of its length
	return nil
}

// passiveType returns the media type of a name's extension, unless a browser could run such a file or a page load it as code.
func passiveType(name string) string {
	full := cmp.Or(mime.TypeByExtension(path.Ext(name)), inlineType(name))
	kind, _, _ := strings.Cut(full, ";")
	active := slices.ContainsFunc([]string{"html", "xml", "xsl", "script", "css", "wasm"}, func(s string) bool { return strings.HasSuffix(kind, s) })
	if kind == "" || active {
		return "application/octet-stream"
	}
	return kind // without a charset, which is not known
}

// disposition names a file twice, since curl and older browsers read only the ASCII form (RFC 6266, appendix D).
func disposition(kind, name string) string {
	ascii := replace(name, func(r rune) bool { return r > '~' || strings.ContainsRune(`"%;`, r) })
	return fmt.Sprintf(`%s; filename="%s"; filename*=UTF-8''%s`, kind, ascii, escape(strings.ToValidUTF8(name, "_")))
}

// escape percent-encodes text. Unlike url.PathEscape it leaves nothing that a shell expands.
func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }
