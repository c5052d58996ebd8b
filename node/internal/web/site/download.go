package site

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/web/zipfile"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// readAhead bounds the blocks that a download holds in memory, in bytes.
	readAhead = 4 << 20
	// writeSize is how many bytes go to a client at once. The default of net/http costs a system call for every 32 KiB.
	writeSize = 128 << 10
)

// Blocks is the source of one request.
type Blocks interface {
	block.Getter
	block.Prefetcher
	// Stream announces that the DAG below root will be read, whole or in parts.
	Stream(root cid.Cid, whole bool)
}

// Content is a file or folder.
type Content struct {
	Blocks Blocks
	Path   unixfs.Path
	Name   string // untrusted
	// Check returns the denial of an entry, given by its path below dir, or of dir itself.
	Check func(dir unixfs.Path, below string, c cid.Cid) error
}

// resolve follows the path, and calls found before it reads the block at its end.
func (c Content) resolve(ctx context.Context, found func(cid.Cid)) (unixfs.Link, error) {
	target, err := unixfs.Follow(ctx, c.Blocks, c.Path)
	if err == nil {
		err = c.Check(c.Path, "", target)
	}
	if err != nil {
		return unixfs.Link{}, err
	}
	found(target)
	return unixfs.Stat(ctx, c.Blocks, target)
}

// Download sends a file, or a folder as a zip archive, with its length and ranges. After an error it has sent nothing.
// A later failure cuts the connection short of that length.
func Download(w http.ResponseWriter, r *http.Request, c Content) error {
	ctx, cancel := context.WithCancel(r.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer cancel()
	if strings.Contains(r.Header.Get("Range"), ",") { // each range would cost another walk
		r.Header.Del("Range")
	}
	toEnd := r.Method == http.MethodGet && (r.Header.Get("Range") == "" || strings.HasSuffix(r.Header.Get("Range"), "-"))
	root, err := c.resolve(ctx, func(target cid.Cid) { c.Blocks.Stream(target, toEnd) })
	if err != nil {
		return err
	}
	if want := r.URL.Query().Get("version"); want != "" && want != version(root.Cid) {
		return errChanged
	}
	name := displayName(c.Name)
	var body io.ReadSeeker
	switch root.Type {
	case unixfs.TypeFile:
		f, err := unixfs.Open(ctx, c.Blocks, root.Cid)
		if err != nil {
			return err
		}
		defer f.Close()
		f.LimitReadAhead(readAhead)
		body = f
	case unixfs.TypeDir:
		plan, err := zipfile.New(ctx, c.Blocks, root.Cid, name, func(e unixfs.Entry) error { return c.Check(c.Path, e.Path, e.Cid) })
		if err != nil {
			return err
		}
		in, out := io.Pipe()
		defer in.Close()
		writing.Go(func() { out.CloseWithError(c.writeZip(ctx, out, root.Cid, plan)) })
		body, name = io.NewSectionReader(&forward{r: bufio.NewReaderSize(in, writeSize)}, 0, plan.Size()), name+".zip"
	default:
		target, err := c.readLink(ctx, root.Cid)
		if err != nil {
			return err
		}
		body = strings.NewReader(target)
	}
	protect(w.Header())
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
	w.Header().Set("ETag", fmt.Sprintf("%q", root.Cid))
	http.ServeContent(attachment{w}, r, "", time.Time{}, body)
	return nil
}

func (c Content) writeZip(ctx context.Context, w io.Writer, root cid.Cid, plan *zipfile.Plan) error {
	tree := unixfs.NewWalker(ctx, c.Blocks, root, unixfs.WalkOptions{WindowBytes: readAhead})
	defer tree.Close()
	buffer := bufio.NewWriterSize(w, writeSize)
	return errors.Join(plan.Write(buffer, tree), buffer.Flush())
}

func (c Content) readLink(ctx context.Context, root cid.Cid) (string, error) {
	tree := unixfs.NewWalker(ctx, c.Blocks, root, unixfs.WalkOptions{})
	defer tree.Close()
	_, _ = tree.Next() // Read repeats its error
	target, err := io.ReadAll(tree)
	return string(target), err
}

// forward reads a stream at ascending offsets. An archive cannot skip: its end holds the checksums of all files.
type forward struct {
	r      io.Reader
	offset int64
}

func (f *forward) ReadAt(p []byte, offset int64) (int, error) {
	if _, err := io.CopyN(io.Discard, f.r, offset-f.offset); err != nil {
		return 0, err
	}
	f.offset = offset + int64(len(p))
	return io.ReadFull(f.r, p)
}

// attachment adapts the answers of http.ServeContent.
type attachment struct{ http.ResponseWriter }

// WriteHeader keeps a browser from saving an error under the file's name.
func (a attachment) WriteHeader(status int) {
	if status >= http.StatusBadRequest {
		a.Header().Del("Content-Disposition")
	}
	a.ResponseWriter.WriteHeader(status)
}

// ReadFrom sends the headers first, since the content may take long to arrive.
func (a attachment) ReadFrom(r io.Reader) (int64, error) {
	_ = http.NewResponseController(a.ResponseWriter).Flush() // Write reports a lost connection
	return io.CopyBuffer(struct{ io.Writer }{a.ResponseWriter}, r, make([]byte, writeSize))
}
