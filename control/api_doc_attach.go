package control

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/doc/doccache"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Attachment describes a file that is attached to a private document. Its key never leaves the node.
type Attachment struct {
	Root   string `json:"root"`           // CID of the ciphertext
	Path   string `json:"path,omitempty"` // as returned by Pointer; "" if no visible value refers to it
	Name   string `json:"name,omitempty"`
	Size   int64  `json:"size"`   // bytes; 0 without a path
	Stored bool   `json:"stored"` // all of it is on this node
}

// Attached is the result of attaching a file.
type Attached struct {
	Edited
	Attachment
}

// Attachments lists the attachments of a document.
type Attachments struct {
	Policy      string       `json:"policy"` // PolicyAll or PolicyOnDemand
	Attachments []Attachment `json:"attachments"`
	// Keeper means that the node only keeps the document for others. It knows no paths, and fetches within its quota.
	Keeper bool `json:"keeper,omitempty"`
}

// MissingAttachment is an attachment that a backup or an export would lack.
type MissingAttachment struct {
	Doc string `json:"doc"` // NAME, WORKSPACE/NAME or the ID
	Attachment
	Earlier bool `json:"earlier,omitempty"` // the document no longer shows it, so it fails no copy
}

// The policies by which a node fetches a document's attachments.
const (
	PolicyOnDemand = "on-demand" // the parts that are read
	PolicyAll      = "all"       // all, in the background
)

// CatOptions select a part of an attachment. The zero value selects all of it.
type CatOptions struct {
	Offset  int64         // bytes to skip
	Length  *int64        // bytes to return; nil reads to the end
	Timeout time.Duration // 0: until the search ends
	ID      string        // if not empty, lets Watch follow the fetch
}

func (o CatOptions) addTo(q url.Values) url.Values {
	q.Set("id", o.ID)
	q.Set("offset", strconv.FormatInt(o.Offset, 10))
	if o.Length != nil {
		q.Set("length", strconv.FormatInt(*o.Length, 10))
	}
	return withTimeout(q, o.Timeout)
}

// Attach encrypts and stores a file, and sets a path of a private document to it. The name may be empty.
func (c *Client) Attach(ctx context.Context, at DocPath, name string, file io.Reader) (Attached, error) {
	q := at.query()
	q.Set("name", name)
	return postBody[Attached](ctx, c, "doc/attach", q, file, "application/octet-stream")
}

// CatAttachment returns the plaintext of an attachment.
func (c *Client) CatAttachment(ctx context.Context, at DocPath, o CatOptions) (*Data, error) {
	return c.data(ctx, "doc/cat", o.addTo(at.query()))
}

// Attachments lists a document's attachments.
func (c *Client) Attachments(ctx context.Context, doc string) (Attachments, error) {
	return get[Attachments](ctx, c, "doc/attachments", url.Values{"doc": {doc}})
}

// MissingAttachments yields the attachments that the node lacks of a document, or with doc "" of all.
func (c *Client) MissingAttachments(ctx context.Context, doc string) iter.Seq2[MissingAttachment, error] {
	return items[MissingAttachment](ctx, c, "doc/attachments/missing", url.Values{"doc": {doc}})
}

// FetchAttachments returns when all attachments of a document are on the node. A timeout of 0 means no limit.
func (c *Client) FetchAttachments(ctx context.Context, doc string, timeout time.Duration) error {
	return c.command(ctx, "doc/attachments/fetch", withTimeout(url.Values{"doc": {doc}}, timeout))
}

// SetAttachmentPolicy sets PolicyAll or PolicyOnDemand for a document on the node.
func (c *Client) SetAttachmentPolicy(ctx context.Context, doc, policy string) error {
	return c.command(ctx, "doc/attachments/policy", url.Values{"doc": {doc}, "policy": {policy}})
}

// UploadAttachment encrypts and stores a file, and returns the JSON value that EditDoc can put into the document.
func (c *Client) UploadAttachment(ctx context.Context, doc, name string, file io.Reader) (json.RawMessage, error) {
	var v struct{ Value json.RawMessage }
	err := c.upload(ctx, "doc/upload", url.Values{"doc": {doc}, "name": {name}}, readerBody(file), "application/octet-stream", nil, &v)
	return v.Value, err
}

// DownloadAttachment returns the plaintext of the attachment with a root, which the version must hold.
func (c *Client) DownloadAttachment(ctx context.Context, doc, root, version string, o CatOptions) (*Data, error) {
	return c.data(ctx, "doc/download", o.addTo(url.Values{"doc": {doc}, "root": {root}, "version": {version}}))
}

// docAttach encrypts and stores the body, and sets a path to it.
func (s *server) docAttach(ctx context.Context, r *request, d *replica.Doc, path []string) (any, error) {
	if err := checkAttach(ctx, d, path); err != nil {
		return nil, err
	}
	blob, err := s.node.Attach(ctx, r.http.Body, r.text("name"))
	if err != nil {
		return nil, err
	}
	edited, err := s.setValue(ctx, d, path, 0, constant(docvalue.NewScalar(blob)))
	return Attached{edited, attachmentOf(path, blob, true)}, err
}

// checkAttach refuses an edit that cannot succeed, before a file is stored for it.
func checkAttach(ctx context.Context, d *replica.Doc, path []string) error {
	if !d.Private() {
		return &Error{Code: CodeUsage, Message: "attach file: only private documents hold attachments", cause: crdt.ErrVersion,
			Hint: "make a private copy: p2pnode doc fork --private NAME NEW"}
	}
	_, err := d.Update(ctx, func(tx *crdt.Tx) error { _, err := targetOf(ctx, d, tx, path); return err })
	return err
}

func attachmentOf(path []string, b commit.Blob, stored bool) Attachment {
	return Attachment{Root: b.Root.String(), Path: Pointer(path), Name: b.Name, Size: b.Size, Stored: stored}
}

// docCat answers with the plaintext of an attachment: length bytes from offset, or all.
func (s *server) docCat(ctx context.Context, r *request, w *dataWriter) error {
	path, offset, length := r.place(), r.size("offset", 0), r.size("length", -1)
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return err
	}
	blob, err := s.blobAt(ctx, d, path)
	if err != nil {
		return err
	}
	return s.sendAttachment(ctx, r, w, blob, offset, length)
}

func (s *server) sendAttachment(ctx context.Context, r *request, w *dataWriter, blob commit.Blob, offset, length int64) error {
	n, unwatch := s.watched(r)
	defer unwatch()
	f, err := n.OpenAttachment(ctx, blob)
	if err != nil {
		return err
	}
	defer f.Close()
	rest := w.setRange(blob.Size, offset, length)
	if rest == 0 {
		return nil
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{w}, io.NewSectionReader(f, offset, rest), make([]byte, min(rest, bufferSize)))
	return err
}

// blobAt returns the attachment at a path, whose last key may be an index in a list or set.
func (s *server) blobAt(ctx context.Context, d *replica.Doc, path []string) (commit.Blob, error) {
	locked, err := d.Locked(ctx) // before Get, as in docGet
	if err != nil {
		return commit.Blob{}, err
	}

	v, ok, err := d.Get(ctx, path...)
	if i, notIndex := strconv.Atoi(path[len(path)-1]); err == nil && !ok && notIndex == nil {
		v, _, err = d.Get(ctx, path[:len(path)-1]...)
		if list, _ := docvalue.PlainView(v).([]any); i >= 0 && i < len(list) {
			v, ok = list[i], true
		}
	}

	blob, isBlob := v.(commit.Blob)
	switch {
	case err != nil:
		return blob, err
	case !ok && locked > 0:
		return blob, s.lockedError(ctx, d, locked)
	case !ok:
		return blob, &Error{Code: CodeNotFound, Message: fmt.Sprintf("no value at %s", Pointer(path))}
	case !isBlob:
		return blob, &Error{Code: CodeUsage, Message: fmt.Sprintf("the value at %s is not an attachment", Pointer(path)),
			Hint: "print it with p2pnode doc get"}
	}
	return blob, nil
}

// docAttachments lists the visible attachments by path, and then the other roots that the history lists.
func (s *server) docAttachments(ctx context.Context, r *request, d *replica.Doc) (any, error) {
	if err := refuseWorkspace(r, d, "list the attachments of"); err != nil {
		return nil, err
	}
	status, err := s.node.Attachments(ctx, d.ID())
	if err != nil {
		return nil, err
	}
	list := Attachments{Policy: PolicyOnDemand, Attachments: []Attachment{}, Keeper: d.IsKeeper()}
	if status.FetchAll {
		list.Policy = PolicyAll
	}
	var view map[string]any
	if len(status.Complete) > 0 && !list.Keeper {
		if view, err = d.View(ctx); err != nil {
			return nil, err
		}
	}

	// Complete has a key for every root in the history. Those that the view does not show remain in hidden.
	hidden := maps.Clone(status.Complete)
	adapter.Of(s.node).EachAttachment(view, func(path []string, blob commit.Blob) {
		list.Attachments = append(list.Attachments, attachmentOf(path, blob, status.Complete[blob.Root]))
		delete(hidden, blob.Root)
	})
	visible := len(list.Attachments)
	for root, stored := range hidden {
		list.Attachments = append(list.Attachments, Attachment{Root: root.String(), Stored: stored})
	}
	slices.SortFunc(list.Attachments[visible:], func(a, b Attachment) int { return strings.Compare(a.Root, b.Root) })
	return list, nil
}

// docMissingAttachments lists what a copy of one document, or of all, would lack.
func (s *server) docMissingAttachments(ctx context.Context, r *request) (any, error) {
	var chosen []commit.ID
	if r.text("doc") != "" {
		d, err := s.openDoc(ctx, r)
		if err != nil {
			return nil, err
		}
		chosen = append(chosen, d.ID())
	}

	missing, err := s.node.MissingAttachments(ctx, chosen...)
	if err != nil {
		return nil, err
	}
	for _, m := range missing {
		file := Attachment{Root: m.Root.String(), Path: Pointer(m.Path), Name: m.Name, Size: m.Size}
		if err := r.out.item(MissingAttachment{Doc: m.DocName, Attachment: file, Earlier: m.Earlier}); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (s *server) docFetchAttachments(ctx context.Context, r *request, d *replica.Doc) (any, error) {
	if err := refuseWorkspace(r, d, "fetch the attachments of"); err != nil {
		return nil, err
	}
	return nil, s.node.FetchAttachments(ctx, d.ID())
}

func (s *server) docAttachmentPolicy(ctx context.Context, r *request) (any, error) {
	policy := r.text("policy")
	if policy != PolicyAll && policy != PolicyOnDemand {
		r.fail("policy", errors.New("use all or on-demand"))
	}
	d, err := s.openDoc(ctx, r)
	if err != nil {
		return nil, err
	}
	if err := refuseWorkspace(r, d, "set the policy for the attachments of"); err != nil {
		return nil, err
	}
	return nil, s.node.SetFetchAttachments(ctx, d.ID(), policy == PolicyAll)
}

// docUpload encrypts and stores the body, and answers with the value that an edit can put into the document.
func (s *server) docUpload(ctx context.Context, r *request, d *doccache.Doc) (any, error) {
	if err := checkAttach(ctx, d.Replica, []string{"any"}); err != nil {
		return nil, err
	}
	blob, err := s.node.Attach(ctx, r.http.Body, r.text("name"))
	if err != nil {
		return nil, err
	}
	d.AddUpload(blob)
	data, err := json.Marshal(docvalue.NewScalar(blob).JSON())
	return Value{Value: json.RawMessage(data)}, err
}

// docDownload is docCat for the attachment with a root.
func (s *server) docDownload(ctx context.Context, r *request, w *dataWriter) error {
	_, err := s.onCachedDoc(func(ctx context.Context, r *request, d *doccache.Doc) (any, error) {
		version, offset, length := r.version("version"), r.size("offset", 0), r.size("length", -1)
		if r.err != nil {
			return nil, r.err
		}
		finder := attachmentFinder{doc: d}
		blob, err := finder.find(ctx, r.text("root"), version)
		if err != nil {
			return nil, err
		}
		return nil, s.sendAttachment(ctx, r, w, blob, offset, length)
	})(ctx, r)
	return err
}

// An attachmentFinder finds the keys of the attachments that one request names. It looks only in one document and its
// uploads, so a root is of no use elsewhere.
type attachmentFinder struct {
	doc      *doccache.Doc
	base     string // the version to search by default
	uploads  map[string]commit.Blob
	versions map[string]map[string]commit.Blob
}

// versionsMax bounds the versions that a request searches, each of which may have to be computed.
const versionsMax = 16

// find returns the attachment with a root, including the key that decrypts it, so that a client can name one by its
// root alone. It searches the document's uploads, and then the given version, by default f.base.
func (f *attachmentFinder) find(ctx context.Context, root, version string) (commit.Blob, error) {
	if f.uploads == nil {
		f.uploads = byRoot(slices.Values(f.doc.Uploads()))
		f.versions = make(map[string]map[string]commit.Blob)
	}
	if b, ok := f.uploads[root]; ok {
		return b, nil
	}
	version = cmp.Or(version, f.base)
	if f.versions[version] == nil {
		if len(f.versions) == versionsMax {
			return commit.Blob{}, fmt.Errorf("%w: the attachments of an edit name at most %d versions", docvalue.ErrValue, versionsMax)
		}
		state, err := f.doc.At(ctx, version)
		if err != nil {
			return commit.Blob{}, err
		}
		f.versions[version] = byRoot(state.Root.Attachments())
	}
	b, ok := f.versions[version][root]
	if !ok {
		return b, fmt.Errorf("attachment %.80q: %w; name a version that holds it, or upload it again", root, docvalue.ErrNotFound)
	}
	return b, nil
}

func byRoot(blobs iter.Seq[commit.Blob]) map[string]commit.Blob {
	m := make(map[string]commit.Blob)
	for b := range blobs {
		m[b.Root.String()] = b
	}
	return m
}
