package bridge

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
)

// sniffSize is how many bytes decide a file's type.
const sniffSize = 512

// Files are a document's attachments. They travel by HTTP, since images and downloads need an address.
type Files struct {
	SizeMax int64 // of an upload, in bytes
	// Add stores a file, and makes the edit that puts it into the document. e lacks only its Func.
	Add func(ctx context.Context, e doctree.Edit, file io.Reader, name string, args json.RawMessage) (commit.Blob, error)
	// Open opens an attachment of the latest version.
	Open func(ctx context.Context, root cid.Cid) (io.ReadSeekCloser, error)
}

// withFiles admits a request by the ID of an open editor, which only a page with the token can have opened. The token
// itself thus stays out of the browser's list of downloads.
func (s *Server) withFiles(serve func(http.ResponseWriter, *http.Request, *editor) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		e, err := s.editor(r.PathValue("editor"))
		if err != nil || e.doc.Files == nil {
			http.Error(w, "use attachment: its document is not open; reload the page", http.StatusForbidden)
			return
		}
		if err := serve(w, r, e); err != nil {
			http.Error(w, s.options.Explain(err), http.StatusBadRequest)
		}
	}
}

// upload answers with the JSON of the new attachment, which lacks its key.
func upload(w http.ResponseWriter, r *http.Request, e *editor) error {
	query := r.URL.Query()
	edit := doctree.Edit{Origin: e.history}
	if query.Get("undoable") == "true" {
		edit.Undoer = e.doc.Undoer(e.history)
		edit.Undoer.EndGroup()
		defer edit.Undoer.EndGroup()
	}

	file := http.MaxBytesReader(w, r.Body, e.doc.Files.SizeMax)
	blob, err := e.doc.Files.Add(r.Context(), edit, file, query.Get("name"), json.RawMessage(query.Get("args")))
	if err != nil {
		return fmt.Errorf("attach %.80q: %w", query.Get("name"), err)
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(blob) // the page may be gone
	return nil
}

// download shows a bitmap, and has the browser save anything else. A member can attach a page, and from this address
// that would run with the editor's rights.
func download(w http.ResponseWriter, r *http.Request, e *editor) error {
	root, err := cid.Decode(r.PathValue("root"))
	if err != nil {
		return fmt.Errorf("open attachment: %w", err)
	}
	file, err := e.doc.Files.Open(r.Context(), root)
	if err != nil {
		return err
	}
	defer file.Close()
	head, err := io.ReadAll(io.LimitReader(file, sniffSize))
	if err != nil {
		return fmt.Errorf("read attachment %s: %w; a member who has it must be online", root, err)
	}

	kind := http.DetectContentType(head)
	if !strings.HasPrefix(kind, "image/") {
		kind = "application/octet-stream"
		w.Header().Set("Content-Disposition", "attachment")
	}
	w.Header().Set("Content-Type", kind)
	w.Header().Set("Content-Security-Policy", "sandbox; default-src 'none'")
	http.ServeContent(w, r, "", time.Time{}, file)
	return nil
}
