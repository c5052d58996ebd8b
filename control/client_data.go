package control

import (
	"archive/tar"
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/p2pnode/p2pnode/node"
)

// Data is a response body. Read returns io.EOF only if the body is complete.
type Data struct {
	Size int64 // bytes, from the response header; -1 if unknown

	ctx  func() error // why the caller gave up, nil if it did not
	resp *http.Response
	end  error // of the stream, once it is reached
}

func (c *Client) data(ctx context.Context, route string, query url.Values) (*Data, error) {
	resp, err := c.do(ctx, http.MethodGet, route, query, nil, "")
	if err != nil {
		return nil, err
	}
	return newData(ctx, resp), nil
}

// Backup returns a copy of the repo as a tar archive, without the segments in have.
func (c *Client) Backup(ctx context.Context, have []node.SavedSegment) (*Data, error) {
	list, err := json.Marshal(have)
	if err != nil {
		return nil, err
	}
	form := strings.NewReader(url.Values{"have": {string(list)}}.Encode())
	resp, err := c.do(ctx, http.MethodPost, "backup", nil, form, typeForm)
	if err != nil {
		return nil, err
	}
	return newData(ctx, resp), nil
}

func newData(ctx context.Context, resp *http.Response) *Data {
	d := &Data{Size: -1, resp: resp, ctx: func() error { return context.Cause(ctx) }}
	if n, err := strconv.ParseInt(resp.Header.Get(sizeHeader), 10, 64); err == nil {
		d.Size = n
	}
	return d
}

// Read implements io.Reader.
func (d *Data) Read(p []byte) (int, error) {
	if d.end != nil {
		return 0, d.end
	}
	n, err := d.resp.Body.Read(p)
	if err != nil {
		d.end = d.verdict(err)
		err = d.end
	}
	return n, err
}

// verdict is what the end of the body means: the trailer tells, and without one
// the server did not get to say.
func (d *Data) verdict(err error) error {
	if cause := d.ctx(); cause != nil {
		return cause
	}
	last := d.resp.Trailer.Get(resultTrailer)
	if err != io.EOF || last == "" {
		return truncated(err)
	}
	if err := readEvents(lineReader(last), nil, nil); err != nil {
		return err
	}
	return io.EOF
}

// Finish discards the rest of the body and returns the server's error, if any. Call it after a decoder has failed,
// to learn the cause.
func (d *Data) Finish() error {
	_, err := io.Copy(io.Discard, d)
	return err
}

// Close abandons the rest of the response.
func (d *Data) Close() error { return d.resp.Body.Close() }

// Cat returns length bytes of a file from offset. A negative length reads to the end. A non-empty id lets Watch
// follow the fetch.
func (c *Client) Cat(ctx context.Context, r Ref, offset, length int64, id string) (*Data, error) {
	q := r.query()
	q.Set("id", id)
	q.Set("offset", strconv.FormatInt(offset, 10))
	if length >= 0 {
		q.Set("length", strconv.FormatInt(length, 10))
	}
	return c.data(ctx, "cat", q)
}

// ExportCAR returns the DAG below r as CARv1.
func (c *Client) ExportCAR(ctx context.Context, r Ref) (*Data, error) {
	return c.data(ctx, "car/export", r.query())
}

// Tree is a downloading file or directory: a tar stream in depth-first order, with names relative to the root,
// ".". The names are untrusted.
type Tree struct {
	*tar.Reader
	Data *Data
}

// Total estimates the bytes of all files from what the root claims. It is 0 if the daemon does not say.
func (t *Tree) Total() int64 {
	n, _ := strconv.ParseInt(t.Data.resp.Header.Get(totalHeader), 10, 64)
	return n
}

// Cid returns the CID of the root, or "" if the daemon does not say.
func (t *Tree) Cid() string { return t.Data.resp.Header.Get(cidHeader) }

// Get returns the file or directory at r. A non-empty id lets Watch follow it.
func (c *Client) Get(ctx context.Context, r Ref, id string) (*Tree, error) {
	q := r.query()
	q.Set("id", id)
	d, err := c.data(ctx, "get", q)
	if err != nil {
		return nil, err
	}
	return &Tree{Reader: tar.NewReader(bufio.NewReaderSize(d, bufferSize)), Data: d}, nil
}

// Next advances to the next entry. It returns io.EOF only if the tree is complete.
func (t *Tree) Next() (*tar.Header, error) {
	h, err := t.Reader.Next()
	if err == nil {
		return h, nil
	}
	return nil, t.reason(err)
}

// Read reads from the current entry.
func (t *Tree) Read(p []byte) (int, error) {
	n, err := t.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = t.reason(err)
	}
	return n, err
}

// reason turns what a broken archive looks like into what broke it.
func (t *Tree) reason(err error) error {
	if end := t.Data.Finish(); end != nil {
		return end
	}
	return err
}

// Close abandons the rest of the response.
func (t *Tree) Close() error { return t.Data.Close() }
