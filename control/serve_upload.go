package control

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/doc/mirrorcache"
)

// docUpload encrypts and stores the body, and answers with the value that an edit can put into the document.
func (s *server) docUpload(ctx context.Context, p *params, d *mirrorcache.Doc, r *http.Request) (any, error) {
	if err := checkAttach(ctx, d.Replica, []string{"any"}); err != nil {
		return nil, err
	}
	blob, err := s.node.Attach(ctx, r.Body, p.text("name"))
	if err != nil {
		return nil, err
	}
	d.AddUpload(blob)
	data, err := json.Marshal(docvalue.NewScalar(blob).JSON())
	return result(Value{Value: json.RawMessage(data)}, err)
}

// docDownload is docCat for the attachment with a root.
func (s *server) docDownload(ctx context.Context, p *params, w *dataWriter) error {
	_, err := s.mirrored(func(ctx context.Context, p *params, d *mirrorcache.Doc, _ *stream) (any, error) {
		version, offset, length := p.version("version"), p.size("offset", 0), p.size("length", -1)
		if p.err != nil {
			return nil, p.err
		}
		finder := attachmentFinder{doc: d}
		blob, err := finder.find(ctx, p.text("root"), version)
		if err != nil {
			return nil, err
		}
		return nil, s.sendAttachment(ctx, p, w, blob, offset, length)
	})(ctx, p, nil)
	return err
}

// An attachmentFinder finds the keys of the attachments that one request names. It looks only in one document and its
// uploads, so a root is of no use elsewhere.
type attachmentFinder struct {
	doc      *mirrorcache.Doc
	base     string // the version to search by default
	uploads  map[string]commit.Blob
	versions map[string]map[string]commit.Blob
}

// versionsMax bounds the versions that a request searches, each of which may have to be computed.
const versionsMax = 16

func (f *attachmentFinder) find(ctx context.Context, root, version string) (commit.Blob, error) {
	if f.uploads == nil {
		f.uploads, f.versions = byRoot(slices.Values(f.doc.Uploads())), make(map[string]map[string]commit.Blob)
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
