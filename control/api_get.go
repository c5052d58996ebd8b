package control

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/transfer/archive"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Ref identifies content to read, with a timeout.
type Ref struct {
	Ref     string        // CID, /ipfs/CID/path or ipfs://CID/path
	Timeout time.Duration // 0: until the search ends
	// Sender, a peer's ID or "anyone", makes Get mark the files with private blocks that have not come from that sender.
	Sender string
}

func (r Ref) query() url.Values {
	return withTimeout(url.Values{"ref": {r.Ref}}, r.Timeout)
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

// Fetched returns the bytes of the blocks that the node has received for the tree, once Next has returned io.EOF.
// A block counts in full even if only its differences have travelled.
func (t *Tree) Fetched() int64 {
	n, _ := strconv.ParseInt(t.Data.resp.Trailer.Get(fetchedTrailer), 10, 64)
	return n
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

// reason replaces an error of the tar reader with the error that ended the response, if there is one.
func (t *Tree) reason(err error) error {
	if end := t.Data.Finish(); end != nil {
		return end
	}
	return err
}

// Close abandons the rest of the response.
func (t *Tree) Close() error { return t.Data.Close() }

// sizeHeader holds the size in bytes of a file, or of its requested range.
const sizeHeader = "P2pnode-Size"

// totalHeader estimates the bytes of a whole tree, from what its root claims.
const totalHeader = "P2pnode-Total"

// cidHeader names the root of a tree.
const cidHeader = "P2pnode-Cid"

// fetchedTrailer sums the sizes of the blocks that were fetched.
const fetchedTrailer = "P2pnode-Fetched"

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

// Get returns the file or directory at r. A non-empty id lets Watch follow it.
func (c *Client) Get(ctx context.Context, r Ref, id string) (*Tree, error) {
	return c.GetOnly(ctx, r, node.Selection{}, id)
}

// GetOnly is Get for the chosen entries of a directory; see node.Node.GetOnly.
func (c *Client) GetOnly(ctx context.Context, r Ref, only node.Selection, id string) (*Tree, error) {
	q := r.query()
	addSelection(q, only)
	q.Set("id", id)
	if r.Sender != "" {
		q.Set("sender", r.Sender)
	}
	d, err := c.data(ctx, "get", q)
	if err != nil {
		return nil, err
	}
	return &Tree{Reader: tar.NewReader(bufio.NewReaderSize(d, bufferSize)), Data: d}, nil
}

// List yields the entries of a directory.
func (c *Client) List(ctx context.Context, r Ref) iter.Seq2[Item, error] {
	return items[Item](ctx, c, "ls", r.query())
}

// get answers with the file or tree as a tar in depth-first order. Names are relative to
// the root, which is "."; a file that is the root has the last name of its reference, since no
// program could extract it as ".".
func (s *server) get(ctx context.Context, r *request, w *dataWriter) error {
	ref, usual, sender, marks := r.path(), r.flag("usual-modes"), r.sender(), r.text("sender") != ""
	only := r.selection()
	if r.err != nil {
		return r.err
	}
	n, unwatch := s.watched(r)
	defer unwatch()
	tree, err := n.GetOnly(ctx, ref, only)
	if err != nil {
		return err
	}
	defer tree.Close()

	// Read the root before the header is sent, so that a failure to find it is still an HTTP status.
	e, err := tree.Next()
	if err != nil {
		return err
	}
	w.w.Header().Set(sizeHeader, strconv.FormatUint(e.Size, 10))
	w.w.Header().Set(totalHeader, strconv.FormatUint(max(e.Size, e.Tsize), 10))
	w.w.Header().Set(cidHeader, e.Cid.String())
	w.begin(typeTar)
	defer func() {
		w.w.Header().Set(http.TrailerPrefix+fetchedTrailer, strconv.FormatInt(tree.Progress().Bytes, 10))
	}()

	buf := bufio.NewWriterSize(w, bufferSize)
	defer buf.Flush() // after an error too: the client needs the root to record its download
	err = archive.WriteTar(buf, directTree{tree.Walker, tree}, e, func(e archive.Entry, h *tar.Header) error {
		if usual {
			h.Mode = cmp.Or(h.Mode, int64(e.UsualMode()))
		}
		if e.Path == "" && e.Type != unixfs.TypeDir {
			h.Name = lastName(ref)
		}
		if marks && e.Type != unixfs.TypeDir && e.Size > 0 && adapter.Of(n).Unsent(ctx, tree, sender, e.Cid) {
			h.PAXRecords = map[string]string{adapter.PAXUnsent: "true"}
		}
		return checkTarget(e)
	})
	if err != nil {
		return err
	}
	return buf.Flush()
}

// sender returns the peer that the parameter of that name identifies, or nothing for anyone.
func (p *params) sender() peer.ID {
	text := p.text("sender")
	if text == "" || text == adapter.Anyone {
		return ""
	}
	id, err := peer.Decode(text)
	if err != nil {
		p.refuse("sender", errors.New("not a peer ID"))
	}
	return id
}

// checkTarget refuses a symlink that no system can create.
func checkTarget(e archive.Entry) error {
	switch {
	case len(e.Target) > archive.TargetSizeMax:
		return &codec.FormatError{Cid: e.Cid, What: fmt.Sprintf("symlink to a path of %d bytes", e.Size)}
	case strings.ContainsRune(e.Target, 0):
		return &codec.FormatError{Cid: e.Cid, What: "symlink to a path with a NUL"}
	}
	return nil
}

// A directTree reads content from the walker itself. A node.Tree may abandon a write at a deadline, which would then
// race with the flush of its buffer.
type directTree struct {
	*unixfs.Walker
	tree *node.Tree
}

func (t directTree) Next() (*unixfs.Entry, error) { return t.tree.Next() }

// lastName returns the last segment of a path or, without one, its CID.
func lastName(p unixfs.Path) string {
	if n := len(p.Segments); n > 0 {
		return p.Segments[n-1]
	}
	return p.Root.String()
}

// cat answers with bytes of a file: length bytes from offset, or all.
func (s *server) cat(ctx context.Context, r *request, w *dataWriter) error {
	ref, offset, length := r.path(), r.size("offset", 0), r.size("length", -1)
	asCache := r.flag("cache")
	if r.err != nil {
		return r.err
	}

	n, unwatch := s.watched(r)
	defer unwatch()
	f, err := openRange(ctx, n, ref, offset, length, asCache)
	if err != nil {
		return err
	}
	defer f.Close()

	rest := w.setRange(f.Size(), offset, length)
	if rest == 0 {
		return nil
	}
	if offset > 0 {
		if _, err := f.Seek(offset, io.SeekStart); err != nil {
			return err
		}
	}

	if length < 0 {
		_, err = f.WriteTo(w)
		return err
	}
	f.ReadAheadUntil(offset + rest)
	_, err = io.CopyBuffer(struct{ io.Writer }{w}, io.LimitReader(f, rest), make([]byte, min(rest, bufferSize)))
	return err
}

// catAheadSize is how many bytes of a whole file wait in memory for their reader. The exchange keeps the link busy
// without them, since it fetches further ahead into the repo.
const catAheadSize = 8 << 20

// openRange opens a file for cat. Of a range, only the parts that are read are fetched.
func openRange(ctx context.Context, n *node.Node, ref unixfs.Path, offset, length int64, asCache bool) (*node.File, error) {
	if asCache {
		return adapter.Of(n).OpenAsCache(ctx, ref)
	}
	if offset > 0 || length >= 0 {
		return n.OpenParts(ctx, ref)
	}
	f, err := n.OpenFile(ctx, ref)
	if err != nil {
		return nil, err
	}
	f.LimitReadAhead(catAheadSize)
	return f, nil
}
