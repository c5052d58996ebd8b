package control

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"sync"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/node"
)

// Roots are the roots of an imported archive.
type Roots struct {
	Roots []string `json:"roots"`
	// Pinned is the number of roots that the import pinned. Blocks below no pin are garbage.
	Pinned int `json:"-"`
}

// imported is the result of importing an archive.
type imported struct {
	Roots  []string `json:"roots"`
	Pinned int      `json:"pinned"`
}

// importedPart is the answer for one of several archives.
type importedPart struct {
	imported
	Error *Error `json:"error,omitempty"`
}

// ImportResult is the outcome of importing one of several archives.
type ImportResult struct {
	Roots
	Err error // nil if the archive was stored and its roots are pinned
}

// ExportCAR returns the DAG below r as CARv1.
func (c *Client) ExportCAR(ctx context.Context, r Ref) (*Data, error) {
	return c.data(ctx, "car/export", r.query())
}

// ImportCAR stores the blocks of an archive and pins its roots.
func (c *Client) ImportCAR(ctx context.Context, archive io.Reader) (Roots, error) {
	r, err := postBody[imported](ctx, c, "car/import", nil, archive, "application/vnd.ipld.car")
	return Roots(r), err
}

// ImportCARs stores the blocks of several archives, and pins their roots after the last, so a DAG
// may be spread over them. Each function opens one archive, when its turn has come. There is a
// result for each; an archive that fails does not keep the others from being imported.
func (c *Client) ImportCARs(ctx context.Context, archives []func() (io.ReadCloser, error)) []ImportResult {
	if len(archives) != 1 {
		return c.importParts(ctx, archives)
	}

	// A single archive needs no multipart body, in which the server searches every byte for the boundary.
	r, err := archives[0]()
	if err != nil {
		return []ImportResult{{Err: err}}
	}
	defer r.Close()
	roots, err := c.ImportCAR(ctx, r)
	return []ImportResult{{Roots: roots, Err: err}}
}

// importParts imports archives in one request. If that fails, its error is that of every archive without an answer.
func (c *Client) importParts(ctx context.Context, archives []func() (io.ReadCloser, error)) []ImportResult {
	var unread sync.Map // index -> error; net/http writes the body on a goroutine of its own
	form := multipart.NewWriter(nil)
	b := &body{write: func(w io.Writer) error {
		return writeParts(w, form.Boundary(), archives, func(i int, err error) { unread.Store(i, err) })
	}}
	var answers []importedPart
	err := c.upload(ctx, "car/import-parts", nil, b, form.FormDataContentType(),
		on(kindItem, func(p importedPart) { answers = append(answers, p) }), nil)

	// The server answers in the order of the archives. A local read error takes precedence, since the server has seen
	// only a truncated part.
	results := make([]ImportResult, len(archives))
	for i := range results {
		own, failed := unread.Load(i)
		switch {
		case failed:
			results[i].Err = own.(error)
		case i >= len(answers):
			results[i].Err = cmp.Or(err, truncated(nil))
		case answers[i].Error != nil:
			results[i].Err = answers[i].Error
		default:
			results[i].Roots = Roots(answers[i].imported)
		}
	}
	return results
}

// writeParts writes each archive as a part, as far as it can be read, and reports the others to failed.
func writeParts(w io.Writer, boundary string, archives []func() (io.ReadCloser, error), failed func(int, error)) error {
	to := &sink{w: w}
	buf := bufio.NewWriterSize(to, bufferSize) // net/http flushes every write
	form := multipart.NewWriter(buf)
	if err := form.SetBoundary(boundary); err != nil {
		return err
	}
	for i, open := range archives {
		part, err := form.CreateFormField("car")
		if err != nil {
			return err
		}
		r, err := open()
		if err == nil {
			_, err = io.Copy(part, r)
			r.Close()
		}
		if to.err != nil {
			return to.err
		}
		if err != nil {
			failed(i, err)
		}
	}
	return errors.Join(form.Close(), buf.Flush())
}

// carExport answers with the DAG below ref as CARv1.
func (s *server) carExport(ctx context.Context, r *request, w *dataWriter) error {
	ref := r.path()
	if r.err != nil {
		return r.err
	}
	return s.node.ExportCAR(ctx, ref, w)
}

// carImport stores the blocks of an archive and pins its roots.
func (s *server) carImport(ctx context.Context, r *request) (any, error) {
	roots, err := s.node.ImportCAR(ctx, r.http.Body)
	return part{roots, err}.answer().imported, err
}

// partsMax bounds the archives of one import, whose roots are remembered until the last. It is
// about as many as a command line can name.
const partsMax = 1 << 16

// part is an archive that has been read.
type part struct {
	roots []cid.Cid
	err   error
}

// carImportParts stores the archives of a multipart body, then pins the roots of each, and sends
// one item for each. A DAG may be spread over the archives in any order.
func (s *server) carImportParts(ctx context.Context, r *request) (any, error) {
	body, err := r.http.MultipartReader()
	if err != nil {
		return nil, &Error{Code: CodeUsage, Message: "import: " + err.Error(), Hint: "send each archive as a part: curl -F car=@FILE -F car=@FILE"}
	}
	im := s.node.NewImport()
	defer im.Close()
	parts, readErr := readParts(ctx, im, body) // archives before a full disk are pinned all the same
	verdicts := make(map[string]error)         // of Pin, by list of roots, which the parts of one DAG share
	for _, part := range parts {
		if part.err == nil {
			key := fmt.Sprint(part.roots)
			if _, judged := verdicts[key]; !judged {
				verdicts[key] = im.Pin(ctx, part.roots)
			}
			part.err = verdicts[key]
		}
		if err := cmp.Or(ctx.Err(), r.out.item(part.answer())); err != nil {
			return nil, err
		}
	}
	return nil, readErr
}

// readParts stores archives until the body ends. A malformed archive is recorded in its part; any other error stops the
// reading.
func readParts(ctx context.Context, im *node.Importer, body *multipart.Reader) (parts []part, _ error) {
	for {
		archive, err := body.NextRawPart()
		if err == io.EOF {
			return parts, nil
		}
		if err != nil {
			return parts, fmt.Errorf("import: %w", err)
		}
		if len(parts) == partsMax {
			return parts, &Error{Code: CodeUsage, Message: fmt.Sprintf("import: more than %d archives", partsMax)}
		}
		roots, err := im.Add(ctx, archive)
		if err != nil && !errors.Is(err, node.ErrCAR) {
			return parts, err
		}
		parts = append(parts, part{roots, err})
	}
}

func (p part) answer() importedPart {
	a := importedPart{imported: imported{Roots: stringsOf(p.roots)}, Error: Explain(p.err)}
	for _, c := range p.roots {
		if p.err == nil && node.CanBePinned(c) {
			a.Pinned++
		}
	}
	return a
}
