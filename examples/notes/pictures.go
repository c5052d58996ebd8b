package main

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/p2pnode/p2pnode/crdt/app"
)

const (
	// pictureSizeMax is in bytes, and has room for any photo.
	pictureSizeMax = 64 << 20
	// sniffSize is how many bytes decide a file's type.
	sniffSize = 512
)

// pictures stores and serves the note's pictures. An embed only names one: the Blob in Note.Pictures has its key, and
// keeps its content on all devices. It stays after the embed's deletion, since an undo or a paste may bring that back.
type pictures struct{ doc *app.Doc[Note] }

// add answers with the Blob's JSON, which the page inserts as an embed.
func (p pictures) add(w http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	blob, err := p.doc.Attach(ctx, http.MaxBytesReader(w, r.Body, pictureSizeMax), r.URL.Query().Get("name"))
	if err == nil {
		_, err = p.doc.Update(ctx, func(n *Note) error {
			n.Pictures.Set(blob.Root.String(), blob)
			return nil
		})
	}
	if err != nil {
		http.Error(w, "add picture: "+err.Error(), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(blob) // the page may be gone
}

func (p pictures) serve(w http.ResponseWriter, r *http.Request) {
	note, err := p.doc.Read(r.Context())
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	blob, ok := note.Value.Pictures.Get(r.PathValue("root"))
	if !ok {
		http.NotFound(w, r)
		return
	}
	file, err := p.doc.OpenAttachment(r.Context(), blob)
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	defer file.Close()

	// A member can attach anything. A page from this address would run with the editor's rights.
	head, err := io.ReadAll(io.LimitReader(file, sniffSize))
	if err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	kind := http.DetectContentType(head)
	if !strings.HasPrefix(kind, "image/") {
		http.Error(w, "the attachment is no picture", http.StatusUnsupportedMediaType)
		return
	}
	w.Header().Set("Content-Type", kind)
	http.ServeContent(w, r, "", time.Time{}, file)
}
