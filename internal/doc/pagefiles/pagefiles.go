// Package pagefiles exports a workspace as plain files, and imports such files into another:
//
//	workspace.json          the [Manifest], which names all other files
//	pages/NAME-ID.json      a page's value in the JSON form of package docvalue, with formatted texts as Quill deltas
//	attachments/NAME-ID.EXT an attachment's plaintext
//
// export.go and import.go work on a sequence of files. folder.go and tar.go carry it, so that a daemon never opens a path
// for its client. fetch.go prepares the copy of one page, and cursors.go carries stored cursors over. History, members and
// keys stay behind.
//
// Invariant: an export has every page and attachment, or its manifest lists what it lacks. An import changes nothing
// before it has read and checked all files.
package pagefiles

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/fsio/textfile"
)

const (
	manifestPath      = "workspace.json"
	pagesFolder       = "pages"
	attachmentsFolder = "attachments"

	// format is the version of the layout. An import refuses a later one.
	format = 1
	// jsonSizeMax bounds the manifest and the pages of one import together, which wait in memory until all are checked.
	jsonSizeMax = 1 << 30
)

// ErrMalformed means that files are not a whole export.
var ErrMalformed = errors.New("not a valid export of a workspace")

// Manifest describes an export. Its paths are relative to its folder, and have slashes.
type Manifest struct {
	Format int    `json:"format"`
	Pages  []Page `json:"pages"`
	// Attachments has the file of each root that a page names.
	Attachments map[string]string `json:"attachments,omitempty"`
	// Missing lists what a partial export lacks.
	Missing []Missing `json:"missing,omitempty"`
}

// Page is a document in a Manifest.
type Page struct {
	ID   string `json:"id,omitempty"` // an import replaces it in all pages, so that links still lead to the page
	Name string `json:"name,omitempty"`
	File string `json:"file"`
	// Aliases has the IDs of the twins that were merged into the page. An import replaces them as it does ID.
	Aliases []string `json:"aliases,omitempty"`
	// Version is that of the page's stored cursors, if it has any. An import gives those the version of the new page.
	Version string `json:"version,omitempty"`
	// Formats has the scopes of the formats that differ from Quill's.
	Formats marks.Formats `json:"formats,omitempty"`
}

// Missing is a page, or one of its attachments, that was not on the device.
type Missing struct {
	ID         string `json:"id"`
	Name       string `json:"name,omitempty"`
	Attachment string `json:"attachment,omitempty"` // its root
}

// File is a file of an export. Its content is valid until the next one is yielded.
type File struct {
	Path    string
	Size    int64
	Content io.Reader
}

// Files is the files of an export, in any order. An error comes last.
type Files = iter.Seq2[File, error]

// Node stores attachments, which it opens as an A. Package node implements it.
type Node[A io.ReadCloser] interface {
	Attach(ctx context.Context, r io.Reader, name string) (commit.Blob, error)
	OpenAttachment(context.Context, commit.Blob) (A, error)
	PendingAttachments(ctx context.Context, doc commit.ID) (missing, uncopied []cid.Cid, _ error)
}

// errEnough ends a producer whose consumer has left its loop.
var errEnough = errors.New("enough files")

// filesOf returns the files that produce passes to send.
func filesOf(produce func(send func(File) error) error) Files {
	return func(yield func(File, error) bool) {
		err := produce(func(f File) error {
			if !yield(f, nil) {
				return errEnough
			}
			return nil
		})
		if err != nil && !errors.Is(err, errEnough) {
			yield(File{}, err)
		}
	}
}

// jsonFile returns a value as a file for people to read.
func jsonFile(path string, v any) (File, error) {
	var data bytes.Buffer
	encoder := json.NewEncoder(&data)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(v); err != nil {
		return File{}, fmt.Errorf("encode %s: %w", path, err)
	}
	return File{path, int64(data.Len()), &data}, nil
}

// readJSON reads a file of at most limit bytes, as any editor has saved it.
func readJSON(f File, limit int64) ([]byte, error) {
	if f.Size > limit {
		return nil, fmt.Errorf("%w: with %s the pages exceed %d MiB; import them in parts", ErrMalformed, f.Path, jsonSizeMax>>20)
	}

	text := textfile.NewReader(io.LimitReader(f.Content, f.Size))
	if f.Path != manifestPath {
		text = io.TeeReader(text, new(pageMeter))
	}
	data, err := io.ReadAll(text)
	if errors.Is(err, errPageSize) {
		return nil, fmt.Errorf("%w: %s: %w", ErrMalformed, f.Path, err)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", f.Path, err)
	}
	return data, nil
}

func parseManifest(data []byte) (Manifest, error) {
	var m Manifest
	err := json.Unmarshal(data, &m)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return m, fmt.Errorf("%w: in %s, %q takes no %s; write it as an export does", ErrMalformed, manifestPath, wrong.Field, wrong.Value)
	}
	if err != nil {
		return m, fmt.Errorf("%w: %s is not JSON in UTF-8: %w", ErrMalformed, manifestPath, err)
	}
	if m.Format != format {
		return m, fmt.Errorf("%w: %s has format %d, and this release reads format %d", ErrMalformed, manifestPath, m.Format, format)
	}
	return m, nil
}
