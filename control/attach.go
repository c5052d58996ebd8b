package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/node"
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
}

// The policies by which a node fetches a document's attachments.
const (
	PolicyOnDemand = "on-demand" // the parts that are read
	PolicyAll      = "all"       // all, in the background
)

// routeAttach adds the routes for attachments.
func (s *server) routeAttach(mux *http.ServeMux) {
	mux.HandleFunc("POST /api/v1/doc/attach", s.upload(s.docAttach))
	mux.HandleFunc("GET /api/v1/doc/cat", s.data(s.docCat))
	mux.HandleFunc("GET /api/v1/doc/attachments", s.events(s.docAttachments))
	mux.HandleFunc("POST /api/v1/doc/attachments/fetch", s.events(s.docFetchAttachments))
	mux.HandleFunc("POST /api/v1/doc/attachments/policy", s.events(s.docAttachmentPolicy))
}

// attachClasses returns the rows of classes for attachments.
func attachClasses() []class {
	return []class{
		{CodeCorrupt, "ask its author to attach the file again", false, is(node.ErrAttachmentDamaged)},
		{CodeNotFound, "try again when its author, a keeper or a member who has fetched it is online", true, is(node.ErrAttachmentUnavailable)},
	}
}

// docAttach encrypts and stores the body, and sets a path to it.
func (s *server) docAttach(ctx context.Context, p *params, r *http.Request, _ *stream) (any, error) {
	path := p.place()
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	if err := checkAttach(ctx, d, path); err != nil {
		return nil, err
	}
	blob, err := s.node.Attach(ctx, r.Body, p.text("name"))
	if err != nil {
		return nil, err
	}
	edited, err := s.setValue(ctx, d, path, constant(docvalue.NewScalar(blob)))
	return result(Attached{edited, attachmentOf(path, blob, true)}, err)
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
func (s *server) docCat(ctx context.Context, p *params, w *dataWriter) error {
	path, offset, length := p.place(), p.size("offset", 0), p.size("length", -1)
	d, err := s.doc(ctx, p)
	if err != nil {
		return err
	}
	blob, err := blobAt(ctx, d, path)
	if err != nil {
		return err
	}
	return s.sendAttachment(ctx, p, w, blob, offset, length)
}

func (s *server) sendAttachment(ctx context.Context, p *params, w *dataWriter, blob commit.Blob, offset, length int64) error {
	f, err := s.node.OpenAttachment(ctx, blob)
	if err != nil {
		return err
	}
	defer f.Close()
	defer s.fetches.begin(p.text("id"), func() Progress { return progressOf(f.Progress()) })()
	rest := max(0, blob.Size-offset)
	if length >= 0 {
		rest = min(rest, length)
	}
	w.w.Header().Set(sizeHeader, strconv.FormatInt(rest, 10))
	if rest == 0 {
		return nil
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{w}, io.NewSectionReader(f, offset, rest), make([]byte, min(rest, bufferSize)))
	return err
}

// blobAt returns the attachment at a path, whose last key may be an index in a list or set.
func blobAt(ctx context.Context, d *replica.Doc, path []string) (commit.Blob, error) {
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
	case !ok:
		return blob, &Error{Code: CodeNotFound, Message: fmt.Sprintf("no value at %s", Pointer(path))}
	case !isBlob:
		return blob, &Error{Code: CodeUsage, Message: fmt.Sprintf("the value at %s is not an attachment", Pointer(path)),
			Hint: "print it with p2pnode doc get"}
	}
	return blob, nil
}

// docAttachments lists the visible attachments by path, and then the other roots that the history lists.
func (s *server) docAttachments(ctx context.Context, p *params, _ *stream) (any, error) {
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	view, err := d.View(ctx)
	if err != nil {
		return nil, err
	}
	status, err := s.node.Attachments(ctx, d.ID())
	list := Attachments{Policy: PolicyOnDemand, Attachments: []Attachment{}}
	if status.FetchAll {
		list.Policy = PolicyAll
	}
	hidden := maps.Clone(status.Complete)
	eachBlob(nil, docvalue.PlainView(view), func(path []string, blob commit.Blob) {
		list.Attachments = append(list.Attachments, attachmentOf(path, blob, status.Complete[blob.Root]))
		delete(hidden, blob.Root)
	})
	visible := len(list.Attachments)
	for root, stored := range hidden {
		list.Attachments = append(list.Attachments, Attachment{Root: root.String(), Stored: stored})
	}
	slices.SortFunc(list.Attachments[visible:], func(a, b Attachment) int { return strings.Compare(a.Root, b.Root) })
	return result(list, err)
}

// eachBlob visits the attachments in a view, in order. An index is a key.
func eachBlob(path []string, view any, visit func([]string, commit.Blob)) {
	switch v := view.(type) {
	case commit.Blob:
		visit(path, v)
	case []any:
		for i, element := range v {
			eachBlob(append(path, strconv.Itoa(i)), element, visit)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			eachBlob(append(path, key), v[key], visit)
		}
	}
}

func (s *server) docFetchAttachments(ctx context.Context, p *params, _ *stream) (any, error) {
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	return nil, s.node.FetchAttachments(ctx, d.ID())
}

func (s *server) docAttachmentPolicy(ctx context.Context, p *params, _ *stream) (any, error) {
	policy := p.text("policy")
	if policy != PolicyAll && policy != PolicyOnDemand {
		p.fail("policy", errors.New("use all or on-demand"))
	}
	d, err := s.doc(ctx, p)
	if err != nil {
		return nil, err
	}
	return nil, s.node.SetFetchAttachments(ctx, d.ID(), policy == PolicyAll)
}

// Attach encrypts and stores a file, and sets a path of a private document to it. The name may be empty.
func (c *Client) Attach(ctx context.Context, at DocPath, name string, file io.Reader) (Attached, error) {
	var a Attached
	q := at.query()
	q.Set("name", name)
	err := c.upload(ctx, "doc/attach", q, readerBody(file), "application/octet-stream", nil, &a)
	return a, err
}

// CatOptions select a part of an attachment. The zero value selects all of it.
type CatOptions struct {
	Offset  int64         // bytes to skip
	Length  *int64        // bytes to return; nil reads to the end
	Timeout time.Duration // 0: until the search ends
	ID      string        // if not empty, lets Watch follow the fetch
}

// CatAttachment returns the plaintext of an attachment.
func (c *Client) CatAttachment(ctx context.Context, at DocPath, o CatOptions) (*Data, error) {
	return c.data(ctx, "doc/cat", o.addTo(at.query()))
}

func (o CatOptions) addTo(q url.Values) url.Values {
	q.Set("id", o.ID)
	q.Set("offset", strconv.FormatInt(o.Offset, 10))
	if o.Length != nil {
		q.Set("length", strconv.FormatInt(*o.Length, 10))
	}
	return withTimeout(q, o.Timeout)
}

// Attachments lists a document's attachments.
func (c *Client) Attachments(ctx context.Context, doc string) (Attachments, error) {
	return get[Attachments](ctx, c, "doc/attachments", url.Values{"doc": {doc}})
}

// FetchAttachments returns when all attachments of a document are on the node. A timeout of 0 means no limit.
func (c *Client) FetchAttachments(ctx context.Context, doc string, timeout time.Duration) error {
	return c.call(ctx, http.MethodPost, "doc/attachments/fetch", withTimeout(url.Values{"doc": {doc}}, timeout), nil, nil)
}

// SetAttachmentPolicy sets PolicyAll or PolicyOnDemand for a document on the node.
func (c *Client) SetAttachmentPolicy(ctx context.Context, doc, policy string) error {
	return c.call(ctx, http.MethodPost, "doc/attachments/policy", url.Values{"doc": {doc}, "policy": {policy}}, nil, nil)
}

func withTimeout(q url.Values, timeout time.Duration) url.Values {
	if timeout > 0 {
		q.Set("timeout", timeout.String())
	}
	return q
}
