package rpc

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"mime/multipart"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// uploadBufferSize saves most system calls, since mime/multipart reads 4 KiB at a time.
	uploadBufferSize = 64 << 10
	// bodyArgsSizeMax bounds the arguments in a body, in bytes: about 250,000 CIDs.
	bodyArgsSizeMax = 16 << 20
)

// upload is a multipart body.
type upload struct {
	body  *body
	parts *multipart.Reader
}

// part is a file, a directory or a symlink in an upload. Its content is valid until the next part is read; that of a
// symlink is its target.
type part struct {
	io.Reader
	path  string // relative and clean; "" if the part has no file name
	kind  unixfs.Type
	mode  fs.FileMode // 0 if not sent
	mtime time.Time   // zero if not sent
}

// newUpload returns nil if the body is not multipart.
func newUpload(r *http.Request) *upload {
	kind, params, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	if err != nil || kind != "multipart/form-data" || params["boundary"] == "" {
		return nil
	}
	b := &body{r: r.Body}
	// mime/multipart takes a body that ends within a part's header for complete. So the end is never io.EOF, and only
	// the closing boundary ends an upload. That needs a line end, which clients may omit.
	whole := io.MultiReader(b, strings.NewReader("\r\n"), cutShort{})
	return &upload{b, multipart.NewReader(bufio.NewReaderSize(whole, uploadBufferSize), params["boundary"])}
}

// body notes whether a request's body has been read to its end.
type body struct {
	r     io.Reader
	ended atomic.Bool
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.r.Read(p)
	if err == io.EOF {
		b.ended.Store(true)
	}
	return n, err
}

type cutShort struct{}

func (cutShort) Read([]byte) (int, error) { return 0, errCutShort }

// errCutShort is not io.ErrUnexpectedEOF, which callers of io.ReadFull take for a short last chunk.
var errCutShort = errors.New("the request ends before its closing boundary")

// content is the reader of a part. It fails with errCutShort where the connection broke.
type content struct{ part *multipart.Part }

func (c content) Read(p []byte) (int, error) {
	n, err := c.part.Read(p)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errCutShort
	}
	return n, err
}

// nextPart returns the next part of a command with bodyFiles, or io.EOF after the last.
func (c *call) nextPart() (part, error) { return c.upload.next() }

// firstFile returns the content of a command that takes one file.
func (c *call) firstFile() (io.Reader, error) {
	p, err := c.nextPart()
	notFile := err == nil && p.kind != unixfs.TypeFile
	if err == io.EOF || notFile {
		return nil, usageError("expected a file in the request's body")
	}
	return p.Reader, err
}

// next returns the next part, or io.EOF after the last. Its headers give its kind, path, mode and time.
func (u *upload) next() (part, error) {
	raw, err := u.parts.NextRawPart()
	if err == io.EOF {
		// Only at the body's end does net/http begin to watch for a client that hangs up.
		_, _ = io.CopyN(io.Discard, u.body, uploadBufferSize)
		return part{}, io.EOF
	}
	if err != nil {
		return part{}, fmt.Errorf("read the request's body: %w", err)
	}

	p := part{Reader: content{raw}, kind: unixfs.TypeFile}
	switch kind, _, _ := strings.Cut(raw.Header.Get("Content-Type"), ";"); strings.ToLower(strings.TrimSpace(kind)) {
	case "application/x-directory", "multipart/form-data":
		p.kind = unixfs.TypeDir
	case "application/symlink":
		p.kind = unixfs.TypeSymlink
	}

	// Part.FileName would drop the folders. Without the header, a part has no name.
	disposition := raw.Header.Get("Content-Disposition")
	_, params, err := mime.ParseMediaType(disposition)
	if err != nil && disposition != "" {
		return part{}, fmt.Errorf("read the header Content-Disposition %.200q: %w", disposition, err)
	}

	// Clients escape the name, but one that does not decode is taken as it is. Cleaning it below a slash removes
	// every "..".
	name := params["filename"]
	if plain, err := url.QueryUnescape(name); err == nil {
		name = plain
	}
	if len(name) > unixfs.PathSizeMax {
		return part{}, fmt.Errorf("read the file name %.64q…: it is longer than %d bytes", name, unixfs.PathSizeMax)
	}
	p.path = path.Clean("/" + name)[1:]

	if p.mode, p.mtime, err = parseMetadata(params["name"]); err != nil {
		return part{}, fmt.Errorf("read the mode and mtime of %q: %w", p.path, err)
	}
	return p, nil
}

// parseMetadata reads a form field's name such as "file?mode=0644&mtime=1700000000&mtime-nsecs=5".
func parseMetadata(field string) (mode fs.FileMode, mtime time.Time, err error) {
	_, query, found := strings.Cut(field, "?")
	if !found {
		return 0, time.Time{}, nil
	}
	values, err := url.ParseQuery(query)
	number := func(key string, base int) int64 {
		if !values.Has(key) {
			return 0
		}
		n, parseErr := strconv.ParseInt(values.Get(key), base, 64)
		err = errors.Join(err, parseErr)
		return n
	}
	mode = fs.FileMode(number("mode", 8))
	if values.Has("mtime") {
		mtime = time.Unix(number("mtime", 10), number("mtime-nsecs", 10))
	}
	return mode, mtime, err
}

// lines returns the lines of all parts, without the empty ones.
func (u *upload) lines() (lines []string, _ error) {
	left := int64(bodyArgsSizeMax)
	for {
		p, err := u.next()
		if err == io.EOF {
			return lines, nil
		}
		if err != nil {
			return nil, err
		}
		text, err := readAtMost(p, left)
		if err != nil {
			return nil, fmt.Errorf("read the list of arguments: %w", err)
		}
		left -= int64(len(text))
		lines = append(lines, strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' || r == '\r' })...)
	}
}

// readAtMost reads all of r, and fails if that is more than limit bytes.
func readAtMost(r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = fmt.Errorf("it exceeds the limit of %d bytes", limit)
	}
	return data, err
}

// eachFile calls f with the content of every part, which must all be files.
func (c *call) eachFile(f func(io.Reader) error) error {
	for count := 1; ; count++ {
		p, err := c.nextPart()
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case p.kind != unixfs.TypeFile:
			return errors.New("expected a file")
		case count > resultsMax:
			return errTooManyResults
		}
		if err := f(p); err != nil {
			return err
		}
	}
}
