package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"
	"unicode/utf8"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/archive"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/exchange"
	"github.com/p2pnode/p2pnode/internal/base/ctxio"
	"github.com/p2pnode/p2pnode/node/internal/access/attach"
	"github.com/p2pnode/p2pnode/node/internal/access/attach/agefile"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Errors of attachments.
var (
	// ErrAttachmentDamaged means that an attachment is truncated or altered, or does not match its key and size.
	ErrAttachmentDamaged = agefile.ErrDamaged
	// ErrAttachmentUnavailable means that neither this node nor a reachable member has a part of an attachment.
	ErrAttachmentUnavailable = attach.ErrUnavailable
)

func (n *Node) openAttachments(ctx context.Context, o Options) (err error) {
	frees := o.FreeAttachments && !n.readOnly
	n.attachments, err = attach.Open(ctx, attach.Options{
		State: n.state, Collector: n.collector, Blocks: n.access, Life: n.life, Logger: n.log,
		ReadOnly: n.readOnly, FetchAll: o.FetchAttachments, Free: frees,
	})
	if err == nil && frees {
		n.background("freeing of attachments", n.attachments.RunFreeing)
	}
	return err
}

// serveAttachments connects the attachments to the network, if the node has documents.
func (n *Node) serveAttachments() {
	if _, err := n.Docs(); err != nil {
		return
	}
	stop := n.attachments.Serve(n.host, n.exchange)
	n.closers = append(n.closers, func() error { stop(); return nil })
	n.background("attachments", n.attachments.Run)
}

// Attach encrypts the content of r under a new key, and stores it. Set the result as a value in a private document:
// the node then keeps the blocks until the document is forgotten or compacted without the value, and serves them to
// its members and keepers only. Without such an edit they become garbage after a day. The name may be "".
func (n *Node) Attach(ctx context.Context, r io.Reader, name string) (commit.Blob, error) {
	switch {
	case r == nil:
		return commit.Blob{}, errors.New("attach file: the reader is nil")
	case len(name) > commit.BlobNameMax || !utf8.ValidString(name):
		return commit.Blob{}, fmt.Errorf("attach file: the name must be UTF-8 of at most %d bytes: %w", commit.BlobNameMax, commit.ErrMalformed)
	}
	encrypted, key, err := agefile.Encrypt(r)
	if err != nil {
		return commit.Blob{}, fmt.Errorf("attach file: %w", err)
	}
	a := n.NewAdd(AddOptions{Share: new(ShareOptions)}) // for private labels; it is never committed
	defer a.Abort()
	link, err := a.File(ctx, "", encrypted, 0, time.Time{})
	if err != nil {
		return commit.Blob{}, fmt.Errorf("attach file: %w", err)
	}
	return admitCall(ctx, n, "attach file", func(ctx context.Context) (commit.Blob, error) {
		defer a.batch.cancelWith(ctx)()
		err := a.batch.flush(ctx)
		if err == nil {
			err = n.attachments.Added(ctx, link.Cid, int64(link.Tsize))
		}
		return commit.Blob{Root: link.Cid, Key: key, Size: agefile.PlainSize(int64(link.Size)), Name: name}, err
	})
}

// Attachment is an open attachment: an io.ReadSeekCloser and io.ReaderAt that reads ahead. It returns only
// authenticated bytes. Only ReadAt, Close and Progress may be called concurrently with other methods.
type Attachment struct {
	r       reading
	session *attach.Session
	plain   *io.SectionReader
}

// OpenAttachment opens the attachment that a value of a private document refers to. It fetches the first and the last
// block, and then the parts that are read, from the document's members and keepers. Fetched parts are kept like the
// node's own. The Attachment must be closed.
func (n *Node) OpenAttachment(ctx context.Context, b commit.Blob) (*Attachment, error) {
	err := n.life.Err()
	if _, valid := commit.BlobRoot(b.Root.Bytes()); err == nil && !valid {
		err = block.ErrUndefined
	}
	if err != nil {
		return nil, fmt.Errorf("open attachment: %w", err)
	}
	r := reading{handle: &handle{node: n.life}}
	ctx, r.handle.release = r.handle.bind(ctx)
	a := &Attachment{r: r, session: n.attachments.NewSession(ctx, b.Root)}
	r.onClose(a.session.Finish)
	r.onClose(n.store.Hold(b.Root))
	if n.watch != nil {
		n.watch(a.Progress)
	}
	if err := a.open(ctx, b); err != nil {
		return nil, r.abandon(fmt.Errorf("open attachment %s: %w", b.Root, err))
	}
	return a, nil
}

func (a *Attachment) open(ctx context.Context, b commit.Blob) error {
	a.session.FetchDAG(exchange.FetchOptions{OnDemand: true})
	f, err := unixfs.Open(ctx, a.session, b.Root)
	if err != nil {
		return err
	}
	a.r.onClose(func() { _ = f.Close() }) // it never fails
	f.LimitReadAhead(0)                   // the header does not predict the next read
	defer f.LimitReadAhead(f.Size())
	a.plain, err = agefile.Decrypt(f, b.Key, b.Size)
	return err
}

// Read reads from the current offset.
func (a *Attachment) Read(p []byte) (int, error) {
	return use(a.r, func() (int, error) { return a.plain.Read(p) })
}

// ReadAt reads len(p) bytes at offset, or returns io.EOF at the end.
func (a *Attachment) ReadAt(p []byte, offset int64) (int, error) {
	return use(a.r, func() (int, error) {
		if offset < 0 {
			return 0, fmt.Errorf("read attachment at offset %d: %w", offset, fs.ErrInvalid)
		}
		return a.plain.ReadAt(p, offset)
	})
}

// Seek sets the offset of the next Read.
func (a *Attachment) Seek(offset int64, whence int) (int64, error) {
	return use(a.r, func() (int64, error) { return a.plain.Seek(offset, whence) })
}

// Progress reports the progress of the network transfer.
func (a *Attachment) Progress() exchange.Progress { return a.session.Progress() }

// Close ends the fetch. Running and later calls fail with fs.ErrClosed; a second Close does nothing.
func (a *Attachment) Close() error { a.r.close(); return nil }

// AttachmentStatus describes the attachments of a document on this node.
type AttachmentStatus struct {
	// Complete has every root that the document's history lists. It is true for those that are stored in full.
	Complete map[cid.Cid]bool
	// FetchAll means that missing ones are fetched in the background, not only when they are read.
	FetchAll bool
	// Copied is true for the complete ones that another device has had in full: see [Node.ConfirmAttachments].
	Copied map[cid.Cid]bool
}

// Attachments returns the status of a document's attachments. It needs no key.
func (n *Node) Attachments(ctx context.Context, doc commit.ID) (status AttachmentStatus, _ error) {
	err := n.withDoc(ctx, "list attachments", doc, func(ctx context.Context, d *replica.Doc) error {
		roots, err := d.Attachments(ctx)
		status = AttachmentStatus{Complete: make(map[cid.Cid]bool), Copied: make(map[cid.Cid]bool), FetchAll: n.attachments.FetchesAll(doc)}
		for _, root := range roots {
			s := n.attachments.Status(ctx, root)
			status.Complete[root], status.Copied[root] = s.Complete, s.Copied
		}
		return err
	})
	return status, err
}

// PendingAttachments returns the roots that [Node.Attachments] shows as not complete, and the complete ones that it shows
// as not copied, in no order. Its cost does not depend on the others.
func (n *Node) PendingAttachments(ctx context.Context, doc commit.ID) (missing, uncopied []cid.Cid, _ error) {
	err := n.withDoc(ctx, "list attachments", doc, func(ctx context.Context, _ *replica.Doc) error {
		missing, uncopied = n.attachments.Pending(ctx, doc)
		return ctx.Err()
	})
	return missing, uncopied, err
}

// ConfirmAttachments asks a document's connected members and keepers which of this node's attachments they have in
// full, and records that for [Node.Attachments].
func (n *Node) ConfirmAttachments(ctx context.Context, doc commit.ID) error {
	return n.withDoc(ctx, "confirm attachments", doc, n.attachments.Confirm)
}

// hasUnsent is the node's replica.Options.HasUnsent.
func (n *Node) hasUnsent(ctx context.Context, d *replica.Doc) bool {
	isUnsent := func() bool {
		_, uncopied := n.attachments.Pending(context.WithoutCancel(ctx), d.ID()) // an interrupted read would count as missing
		return len(uncopied) > 0
	}
	if !isUnsent() {
		return false
	}
	_ = n.attachments.Confirm(ctx, d) // an attachment without an answer stays unsent
	return isUnsent()
}

// FetchAttachments fetches all attachments that a document's history lists, and returns when they are on disk. One
// that fails does not stop the others.
func (n *Node) FetchAttachments(ctx context.Context, doc commit.ID) error {
	return n.withDoc(ctx, "fetch attachments", doc, func(ctx context.Context, _ *replica.Doc) error {
		err := n.attachments.FetchAll(ctx, doc)
		if errors.Is(err, attach.ErrMalformed) {
			return fmt.Errorf("%w: %w", ErrAttachmentDamaged, err)
		}
		return err
	})
}

// SetFetchAttachments sets whether this node fetches all present and future attachments of a document in the
// background, or only those that are read, which is the default. The setting outlasts a restart.
func (n *Node) SetFetchAttachments(ctx context.Context, doc commit.ID, all bool) error {
	return n.withDoc(ctx, "set policy for attachments", doc, func(ctx context.Context, _ *replica.Doc) error {
		if n.readOnly {
			return ErrReadOnly
		}
		return n.attachments.SetFetchAll(ctx, doc, all)
	})
}

// ExportDoc writes a document's history and attachments as one archive. It first fetches the attachments that the node lacks.
// If one that the document shows stays missing, the archive has all the rest, and the error is [ErrAttachmentsMissing].
func (n *Node) ExportDoc(ctx context.Context, doc commit.ID, w io.Writer) error {
	return n.withDoc(ctx, "export document", doc, func(ctx context.Context, d *replica.Doc) error {
		n.gatherAttachments(ctx, d)
		roots, err := d.Attachments(ctx)
		if err != nil {
			return err
		}
		if len(roots) == 0 {
			return d.Export(ctx, w)
		}

		var history bytes.Buffer // its size precedes it
		if err := d.Export(ctx, &history); err != nil {
			return err
		}
		if roots, err = d.Attachments(ctx); err != nil { // an edit may have added one
			return err
		}
		missing := n.listMissing(ctx, d)

		w = ctxio.Writer(ctx, w)
		if err := archive.WriteBeforeAttachments(w, history.Bytes()); err != nil {
			return err
		}
		if err := n.attachments.Export(ctx, w, roots); err != nil {
			return err
		}
		return missingError(missing)
	})
}

// ImportDoc is [replica.Replica.Import], and then stores the attachments that [Node.ExportDoc] has written. If that fails, the
// document stays.
func (n *Node) ImportDoc(ctx context.Context, r io.Reader, name string) (d *replica.Doc, _ error) {
	err := n.admit(ctx, "import document", func(ctx context.Context) (err error) {
		d, err = n.importDoc(ctx, r, name)
		return err
	})
	return d, err
}

func (n *Node) importDoc(ctx context.Context, r io.Reader, name string) (*replica.Doc, error) {
	docs, err := n.Docs()
	if err != nil {
		return nil, err
	}
	history, attachments := archive.Split(ctxio.Reader(ctx, r))
	d, err := docs.Import(ctx, history, name)
	if err != nil {
		return nil, err
	}

	err = n.do(ctx, "store them", func(ctx context.Context) error {
		roots, err := d.Attachments(ctx)
		if err != nil {
			return err
		}
		return n.attachments.Import(ctx, attachments, roots)
	})
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, attach.ErrMalformed) {
		err = fmt.Errorf("%w: %w", archive.ErrIncomplete, err)
	}
	if err != nil {
		return nil, fmt.Errorf("document %s is imported, but not all its attachments: %w", d.ID(), err)
	}
	return d, nil
}

// withDoc runs f as a call of the node.
func (n *Node) withDoc(ctx context.Context, verb string, doc commit.ID, f func(context.Context, *replica.Doc) error) error {
	return n.do(ctx, verb, func(ctx context.Context) error {
		var d *replica.Doc
		docs, err := n.Docs()
		if err == nil {
			d, err = docs.Lookup(doc)
		}
		if err == nil {
			err = ctx.Err()
		}
		if err == nil {
			err = f(ctx, d)
		}
		return err
	})
}
