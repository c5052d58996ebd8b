package control

import (
	"archive/tar"
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"mime"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/ctxio"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Item is an added file or directory, or a directory entry.
type Item struct {
	Cid     string    `json:"cid"`
	Name    string    `json:"name"`             // slash-separated, "" for the root
	Size    uint64    `json:"size"`             // bytes of the file
	Tsize   uint64    `json:"tsize,omitempty"`  // bytes of all blocks below
	Type    string    `json:"kind"`             // file, directory, symlink, unknown
	Mode    uint32    `json:"mode,omitempty"`   // permission bits, if recorded
	ModTime time.Time `json:"mtime,omitzero"`   // if recorded
	Ticket  string    `json:"ticket,omitempty"` // of the root of an add that shares, on an online node
	Route   Route     `json:"route,omitzero"`   // where that ticket works
	Web     string    `json:"web,omitempty"`    // that ticket's web link, which the share command adds

	Browser BrowserRoute `json:"browser,omitzero"`   // that ticket's way for browsers, which the share command adds too
	RawName RawText      `json:"raw_name,omitempty"` // Name, if that is not UTF-8
}

// RawText is a string of any bytes. Its JSON form is base64.
type RawText string

// MarshalJSON implements json.Marshaler.
func (t RawText) MarshalJSON() ([]byte, error) { return json.Marshal([]byte(t)) }

// UnmarshalJSON implements json.Unmarshaler.
func (t *RawText) UnmarshalJSON(data []byte) error {
	var raw []byte
	err := json.Unmarshal(data, &raw)
	*t = RawText(raw)
	return err
}

// AddOptions configures an add. The zero value pins the content and uses the default profile.
type AddOptions struct {
	Profile  string // empty: the node's default
	Name     string // of the pin
	NoPin    bool
	OnlyHash bool
	InPlace  bool          // for AddFiles alone: no copy is stored; see node.AddOptions
	Share    *ShareOptions // nil: do not share
}

func (o AddOptions) query() url.Values {
	q := url.Values{
		"profile":   {o.Profile},
		"name":      {o.Name},
		"no-pin":    {strconv.FormatBool(o.NoPin)},
		"only-hash": {strconv.FormatBool(o.OnlyHash)},
	}
	setFlag(q, "in-place", o.InPlace)
	o.Share.addTo(q)
	return q
}

// Entries that GNU tar writes beside those that package tar names.
const (
	typeLabel     = 'V' // the name of the archive
	typeListedDir = 'D' // a directory, with the names of its entries
)

// AddFile adds the bytes of r as a file. They are durable when it returns.
func (c *Client) AddFile(ctx context.Context, r io.Reader, o AddOptions) (Item, error) {
	return postBody[Item](ctx, c, "add", o.query(), r, "application/octet-stream")
}

// AddTree adds the tar entries that pack writes. Names are relative to the root, "."; a zero mode or time is not
// recorded. AddTree calls item for each entry as it is built, and returns the root. All entries are durable when
// it returns.
func (c *Client) AddTree(ctx context.Context, pack func(*tar.Writer) error, o AddOptions, item func(Item)) (Item, error) {
	b := &body{write: func(w io.Writer) error {
		buf := bufio.NewWriterSize(w, bufferSize) // net/http flushes every write
		t := tar.NewWriter(buf)
		if err := pack(t); err != nil {
			return err
		}
		return errors.Join(t.Close(), buf.Flush())
	}}
	var root Item
	err := c.upload(ctx, "add", o.query(), b, typeTar, on(kindItem, item), &root)
	return root, err
}

// typeTar is the content type of a tree. An add of any other type is one file.
const typeTar = "application/x-tar"

// typeMultipart is how browsers, and programs written for other nodes, send files.
const typeMultipart = "multipart/form-data"

// leftOutMax bounds the names of skipped entries in a result.
const leftOutMax = 10_000

// add stores its body: a file as it is, or a tree as a tar whose names are
// relative to the root, which is ".". Items may be lost until the result has
// been sent; afterwards they are durable.
func (s *server) add(ctx context.Context, r *request) (any, error) {
	ticket := ""
	o := node.AddOptions{
		Ticket:   func(text string) { ticket = text },
		Profile:  r.profile(s.options.Profile),
		NoPin:    r.flag("no-pin"),
		Name:     r.text("name"),
		OnlyHash: r.flag("only-hash"),
		Share:    r.share(),
		InPlace:  r.flag("in-place"),
	}
	if r.err != nil {
		return nil, r.err
	}
	kind, _, _ := mime.ParseMediaType(r.http.Header.Get("Content-Type"))
	if kind == typeMultipart {
		return nil, &Error{Code: CodeUsage, Message: "add: the body is a form, not a file",
			Hint: "send the file as the body: curl --data-binary @FILE"}
	}

	// With a loan, the daemon reads the client's open files itself, and their tar entries have no content.
	files := lentFiles{inPlace: o.InPlace}
	if o.InPlace || r.text("loan") != "" {
		var err error
		if files.loan, err = s.borrowFor(&o, r); err != nil {
			return nil, err
		}
		defer files.loan.Close()
	}

	// The request is accepted. Send the header before reading the body; later errors travel as events.
	r.out.start(http.StatusOK)
	if err := http.NewResponseController(r.out.w).Flush(); err != nil {
		return nil, err
	}

	a := s.node.NewAdd(o)
	defer a.Abort()
	var leftOut []string
	var err error
	if kind != typeTar {
		_, err = a.File(ctx, "", r.http.Body, 0, time.Time{})
	} else {
		leftOut, err = s.addArchive(ctx, a, files, bufio.NewReaderSize(ctxio.Reader(ctx, r.http.Body), bufferSize), r.out)
	}
	if err != nil {
		return nil, err
	}

	// Files were reported as they were added. Commit builds and reports the directories; the root is the result.
	var failed error
	root, err := a.Commit(ctx, func(name string, l unixfs.Link) {
		if name != "" && failed == nil {
			failed = r.out.item(itemOf(name, l))
		}
	})
	if err := errors.Join(err, failed); err != nil {
		return nil, err
	}

	item := itemOf("", root)
	item.Ticket = ticket
	item.Route = s.ticketOf(ticket).Route
	return struct {
		Item
		LeftOut []string `json:"left_out,omitempty"`
	}{item, leftOut}, nil
}

// addArchive adds a tar, which may be compressed with gzip.
func (s *server) addArchive(ctx context.Context, a *node.Adder, files lentFiles, body *bufio.Reader, out *stream) (leftOut []string, err error) {
	const gzipMagic = "\x1f\x8b\x08"
	start, err := body.Peek(len(gzipMagic))
	if err != nil && err != io.EOF {
		return nil, fmt.Errorf("read archive: %w", err)
	}
	if string(start) != gzipMagic {
		return s.addTree(ctx, a, files, tar.NewReader(unended{body}), out)
	}

	plain, err := gzip.NewReader(body)
	if err != nil {
		return nil, fmt.Errorf("read archive: %w", err)
	}
	if leftOut, err = s.addTree(ctx, a, files, tar.NewReader(unended{plain}), out); err != nil {
		return nil, err
	}
	// The checksum follows the end of the tar. After it, BSD tar pads a pipe with zeros.
	if _, err := io.Copy(io.Discard, plain); err != nil && !errors.Is(err, gzip.ErrHeader) {
		return nil, fmt.Errorf("read archive: %w", err)
	}
	return leftOut, nil
}

// unended is the input of a tar.Reader, which stops reading at the end-of-archive marker. An end
// before that is an error; package tar would accept it between two entries.
type unended struct{ r io.Reader }

func (u unended) Read(p []byte) (int, error) {
	n, err := u.r.Read(p)
	switch {
	case err != io.EOF:
		return n, err
	case n > 0:
		return n, nil
	}
	return 0, fmt.Errorf("truncated tar archive: %w", io.ErrUnexpectedEOF)
}

// addTree adds the entries of a tar archive from any program. It returns the names of the devices and FIFOs, which it
// skips. Of several entries with one name the last wins, as in an extraction.
func (s *server) addTree(ctx context.Context, a *node.Adder, files lentFiles, t *tar.Reader, out *stream) (leftOut []string, err error) {
	for {
		h, err := t.Next()
		if err == io.EOF {
			return leftOut, nil
		}
		if err != nil {
			return nil, fmt.Errorf("read archive: %w", err)
		}

		name := entryName(h.Name)
		var link unixfs.Link
		switch h.Typeflag {
		case tar.TypeXGlobalHeader, typeLabel:
			continue
		case tar.TypeChar, tar.TypeBlock, tar.TypeFifo:
			if len(leftOut) < leftOutMax {
				leftOut = append(leftOut, name)
			}
			continue
		case tar.TypeDir, typeListedDir:
			err = a.Dir(name, fs.FileMode(h.Mode).Perm(), recordedTime(h))
		default:
			link, err = addEntry(ctx, a, files, name, h, t)
		}
		if err != nil {
			return nil, fmt.Errorf("add %s: %w", h.Name, err)
		}

		// Directories and the root are reported when they are complete, and a stored DAG is not reported at all.
		if !link.Cid.Defined() || name == "" {
			continue
		}
		if err := out.item(itemOf(name, link)); err != nil {
			return nil, err
		}
	}
}

// entryName turns a name in an archive into a path from its root, "" being the root itself. Like tar, it ignores
// leading slashes.
func entryName(name string) string {
	name = path.Clean(strings.TrimLeft(name, "/"))
	if name == "." {
		return ""
	}
	return name
}

// recordedTime returns an entry's modification time. The Unix epoch means that none was recorded, and gives the zero
// time.
func recordedTime(h *tar.Header) time.Time {
	if h.ModTime.Unix() == 0 && h.ModTime.Nanosecond() == 0 {
		return time.Time{}
	}
	return h.ModTime
}

// addEntry adds a file or link. A mode or time of zero is not recorded.
func addEntry(ctx context.Context, a *node.Adder, files lentFiles, name string, h *tar.Header, r io.Reader) (unixfs.Link, error) {
	a.Remove(name)
	if _, stored := h.PAXRecords[adapter.PAXCid]; stored {
		return unixfs.Link{}, addStored(a, name, h)
	}
	switch h.Typeflag {
	case tar.TypeReg, tar.TypeCont, tar.TypeGNUSparse:
		if _, lent := h.PAXRecords[paxPath]; lent || files.inPlace {
			return files.add(ctx, a, name, h)
		}
		return a.File(ctx, name, ctxio.Obedient{Reader: r}, fs.FileMode(h.Mode).Perm(), recordedTime(h))
	case tar.TypeLink:
		l, err := a.Again(name, entryName(h.Linkname))
		if err != nil {
			err = &Error{Code: CodeUsage, Message: err.Error(), cause: err}
		}
		return l, err
	case tar.TypeSymlink:
		return a.Symlink(ctx, name, h.Linkname, recordedTime(h))
	default:
		return unixfs.Link{}, &Error{Code: CodeUsage, Message: fmt.Sprintf("unsupported archive entry type %q", h.Typeflag)}
	}
}

func itemOf(name string, l unixfs.Link) Item {
	if l.ModTime.Year() > 9999 { // possible east of Greenwich; JSON cannot encode such a year
		l.ModTime = l.ModTime.UTC()
	}
	it := Item{Cid: l.Cid.String(), Name: name, Size: l.Size, Tsize: l.Tsize,
		Type: l.Type.String(), Mode: uint32(l.Mode.Perm()), ModTime: l.ModTime}
	if !utf8.ValidString(name) {
		it.RawName = RawText(name)
	}
	return it
}
