package control

import (
	"archive/tar"
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/control/internal/fdpass"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/ctxio"
	"github.com/p2pnode/p2pnode/internal/fsio/infile"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// paxPath is the PAX record of a tar entry whose content is the next file of the loan. Its value is the file's
	// absolute path, by which the daemon finds it again.
	paxPath = "P2PNODE.path"
	// readProgressInterval is how often an add of lent files reports the bytes that the daemon has read.
	readProgressInterval = 100 * time.Millisecond
	// samplesMax bounds the CIDs of a room request.
	samplesMax = 256
)

// Lend writes the tar entry h with the open regular file f as its content, and closes f. f's name must lead to it.
type Lend func(h *tar.Header, f *os.File) error

// AddFiles is AddTree for local files: pack passes each regular file to lend, and the node reads it itself. The name "."
// makes a file the root. progress, if not nil, receives the bytes read.
//
// It needs a client from Local, or from Dial on a system other than Windows. With another it fails before it calls pack,
// and the error matches errors.ErrUnsupported.
func (c *Client) AddFiles(ctx context.Context, pack func(*tar.Writer, Lend) error, o AddOptions, item func(Item), progress func(Progress)) (Item, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	files, id, err := c.lend(ctx)
	if errors.Is(err, fdpass.ErrUnsupported) {
		err = unsupported{err}
	}
	if err != nil {
		return Item{}, err
	}
	defer files.Close()

	// The body is a tar whose lent entries have no content. Their open files travel on the loan, in the same order.
	b := &body{write: func(w io.Writer) error {
		buf := bufio.NewWriter(w)
		t := tar.NewWriter(buf)
		err := pack(t, func(h *tar.Header, f *os.File) error {
			if err := lendEntry(ctx, files, t, *h, f); err != nil {
				return err
			}
			return buf.Flush() // the loan stalls unless the daemon sees the entry
		})
		if err != nil {
			return err
		}
		return errors.Join(t.Close(), buf.Flush())
	}}

	q := o.query()
	q.Set("loan", id)
	onItem, onProgress := on(kindItem, item), on(kindProgress, progress)
	var root Item
	err = c.upload(ctx, "add", q, b, typeTar, func(kind string, line []byte) error {
		return errors.Join(onItem(kind, line), onProgress(kind, line))
	}, &root)
	return root, err
}

// unsupported is an error that also matches errors.ErrUnsupported.
type unsupported struct{ error }

func (u unsupported) Unwrap() []error { return []error{u.error, errors.ErrUnsupported} }

func lendEntry(ctx context.Context, files *fdpass.Conn, t *tar.Writer, h tar.Header, f *os.File) error {
	path, err := filepath.Abs(f.Name())
	if err != nil {
		return errors.Join(err, f.Close())
	}
	if files.Send(ctx, f) != nil {
		// Usually the daemon has failed, and its error is on the way; an error here would cut that off. Otherwise
		// the daemon fails now, for want of this file.
		files.Close()
	}
	records := map[string]string{paxPath: path}
	if changed, ok := h.PAXRecords[adapter.PAXChangeTime]; ok {
		records[adapter.PAXChangeTime] = changed
	}
	h.Typeflag = tar.TypeReg
	h.Size = 0
	h.Format = tar.FormatPAX
	h.PAXRecords = records
	return errors.Join(context.Cause(ctx), t.WriteHeader(&h))
}

// InPlace describes the user's files on which the DAG below a CID depends.
func (c *Client) InPlace(ctx context.Context, ref string) (node.InPlaceFiles, error) {
	return get[node.InPlaceFiles](ctx, c, "in-place", url.Values{"ref": {ref}})
}

// CheckRoom fails with CodeFull if a copy of size bytes cannot fit; see node.Node.CheckRoom.
func (c *Client) CheckRoom(ctx context.Context, size int64, samples ...string) error {
	return c.call(ctx, http.MethodGet, "room", url.Values{"size": {strconv.FormatInt(size, 10)}, "sample": samples}, nil, nil)
}

// borrowFor claims the loan of an add, and has the add report its progress.
func (s *server) borrowFor(o *node.AddOptions, r *request) (*fdpass.Conn, error) {
	if overTCP(r.http) {
		return nil, errNoLoan()
	}
	var read int64
	last := time.Now()
	o.Progress = func(n int) {
		read += int64(n)
		if time.Since(last) >= readProgressInterval {
			last = time.Now()
			_ = r.out.progress(Progress{Bytes: read}) // a client that is gone has cancelled ctx
		}
	}
	return s.borrow(r.params)
}

// lentFiles supplies the files that a client lends to an add. The zero value has none.
type lentFiles struct {
	loan    *fdpass.Conn
	inPlace bool
}

// add adds the next file of the loan as the tar entry h.
func (l lentFiles) add(ctx context.Context, a *node.Adder, name string, h *tar.Header) (unixfs.Link, error) {
	path := h.PAXRecords[paxPath]
	if l.loan == nil || !filepath.IsAbs(path) {
		return unixfs.Link{}, &Error{Code: CodeUsage, Message: "a lent file needs a loan, and its absolute path in " + paxPath}
	}
	f, err := l.loan.Receive(ctx, path)
	if err != nil {
		return unixfs.Link{}, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() { // a read of a pipe may never end
		return unixfs.Link{}, &Error{Code: CodeUsage, Message: path + " is not a regular file", cause: err}
	}

	var r io.Reader = f
	if !l.inPlace {
		checked, err := infile.NewReader(f)
		if err != nil {
			return unixfs.Link{}, err
		}
		r = ctxio.Obedient{Reader: checked}
	}
	link, err := a.File(ctx, name, r, fs.FileMode(h.Mode).Perm(), recordedTime(h))

	// If the client has sent the change time that it saw, the file must still have it after the read.
	if want, ok := h.PAXRecords[adapter.PAXChangeTime]; ok && err == nil {
		if info, err := f.Stat(); err != nil || strconv.FormatInt(infile.ChangeTime(info).UnixNano(), 10) != want {
			return link, &fs.PathError{Op: "read", Path: path, Err: infile.ErrChanged}
		}
	}
	return link, err
}

func (s *server) inPlace(ctx context.Context, _ *request, root cid.Cid) (any, error) {
	return s.node.InPlace(ctx, root)
}

func (s *server) room(ctx context.Context, r *request) (any, error) {
	size := r.size("size", 0)
	var samples []cid.Cid
	for i, text := range r.query["sample"] {
		c, err := cid.Decode(text)
		if err != nil || i >= samplesMax {
			r.refuse("sample", fmt.Errorf("use up to %d CIDs", samplesMax))
		}
		samples = append(samples, c)
	}
	if r.err != nil {
		return nil, r.err
	}
	return nil, s.node.CheckRoom(ctx, size, samples...)
}
