package control

import (
	"context"
	"encoding/json"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// The methods in this file see a document as package crdt/app does: a path consists of keys and item IDs, and a version
// of "" is the latest. docs/control-api.md defines the JSON of values and operations.

// Snapshot is a value at one version.
type Snapshot struct {
	Value   json.RawMessage `json:"value"`
	Version string          `json:"version"`
	Locked  int             `json:"locked,omitempty"` // as in Doc
}

// ReadOptions configure ReadDoc. The zero value reads the latest version, with the tags of its types.
type ReadOptions struct {
	Version string
	Plain   bool // omit the tags
}

// ReadDoc returns a value with its version.
func (c *Client) ReadDoc(ctx context.Context, at DocPath, o ReadOptions) (Snapshot, error) {
	q := at.query()
	q.Set("version", o.Version)
	q.Set("plain", strconv.FormatBool(o.Plain))
	return get[Snapshot](ctx, c, "doc/read", q)
}

// EditOptions configure EditDoc. The zero value edits the latest version, without an undo history.
type EditOptions struct {
	Base     string // the version that the operations were made against
	Origin   string // labels the change, and names the undo history
	Unit     string // of positions in texts: "runes" (the default), "utf16" or "bytes"
	NewGroup bool   // start a new group of undo, however soon the edit follows the previous one
}

// Applied is the result of an edit, an undo or a redo.
type Applied struct {
	// Version is the first that has the edit. It also has all others that had arrived by then.
	Version string   `json:"version"`
	Changed bool     `json:"changed"`       // the operations changed the base version
	IDs     []string `json:"ids,omitempty"` // of the item of each insertion
	Undo    int      `json:"undo"`          // groups that the origin can undo
	Redo    int      `json:"redo"`
	// Replaced is "map" or "list" if a text has taken the place of one.
	Replaced string `json:"replaced,omitempty"`
}

// EditDoc applies a JSON array of operations atomically. Edits that have arrived since o.Base merge with them as
// concurrent ones do.
func (c *Client) EditDoc(ctx context.Context, doc string, ops io.Reader, o EditOptions) (Applied, error) {
	var a Applied
	q := url.Values{"doc": {doc}, "base": {o.Base}, "origin": {o.Origin}, "unit": {o.Unit}, "new-group": {strconv.FormatBool(o.NewGroup)}}
	err := c.upload(ctx, "doc/edit", q, readerBody(ops), "application/json", nil, &a)
	return a, err
}

// UndoDoc reverts the latest group of an origin's edits.
func (c *Client) UndoDoc(ctx context.Context, doc, origin string) (Applied, error) {
	return post[Applied](ctx, c, "doc/undo", url.Values{"doc": {doc}, "origin": {origin}})
}

// RedoDoc reverts the latest UndoDoc, unless the origin has made an edit since.
func (c *Client) RedoDoc(ctx context.Context, doc, origin string) (Applied, error) {
	return post[Applied](ctx, c, "doc/redo", url.Values{"doc": {doc}, "origin": {origin}})
}

// Change is the step from one version to the next.
type Change struct {
	From    string          `json:"from"`
	To      string          `json:"to"`
	Ops     json.RawMessage `json:"ops"`               // as EditDoc takes them
	Authors []string        `json:"authors,omitempty"` // devices
	Local   bool            `json:"local,omitempty"`   // this device has made it
	Origin  string          `json:"origin,omitempty"`
}

// DocChanges yields the changes after a version until ctx ends. If after is "", the first change sets the whole
// document. unit is as in EditOptions.
func (c *Client) DocChanges(ctx context.Context, doc, after, unit string) iter.Seq2[Change, error] {
	return items[Change](ctx, c, "doc/changes", url.Values{"doc": {doc}, "after": {after}, "unit": {unit}})
}

// Cursor is a position in a text that keeps its place under edits. Its JSON is that of package crdt/app.
type Cursor struct {
	Version string   `json:"version"`
	Path    []string `json:"path"`
	Pos     int      `json:"pos"`            // in code points
	Left    bool     `json:"left,omitempty"` // it follows the preceding character instead of the next
}

// DocCursor returns a cursor at a position of a text in a version. unit is as in EditOptions.
func (c *Client) DocCursor(ctx context.Context, at DocPath, version string, pos int, unit string) (Cursor, error) {
	q := url.Values{"doc": {at.Doc}, "path": {at.Path}, "version": {version}, "pos": {strconv.Itoa(pos)}, "unit": {unit}}
	r, err := get[cursorResult](ctx, c, "doc/cursor", q)
	return r.Cursor, err
}

// Position is a position in a text at one version, in every unit.
type Position struct {
	Version string `json:"version"`
	Runes   int    `json:"runes"`
	UTF16   int    `json:"utf16"`
	Bytes   int    `json:"bytes"`
}

// LocateCursor returns a cursor's position in a version.
func (c *Client) LocateCursor(ctx context.Context, doc string, cursor Cursor, version string) (Position, error) {
	data, _ := json.Marshal(cursor) // it has only strings and numbers
	return get[Position](ctx, c, "doc/locate", url.Values{"doc": {doc}, "cursor": {string(data)}, "version": {version}})
}

// The events that WaitDoc waits for.
const (
	UntilSynced   = "synced"   // another device has the version on disk, or the document has no other member
	UntilKept     = "kept"     // a keeper has it, with the attachments
	UntilReceived = "received" // this node has it
)

// WaitDoc waits until a version is synced, kept or received. A timeout of 0 means no limit.
func (c *Client) WaitDoc(ctx context.Context, doc, version, until string, timeout time.Duration) error {
	q := url.Values{"doc": {doc}, "version": {version}, "until": {until}}
	return c.call(ctx, http.MethodPost, "doc/wait", withTimeout(q, timeout), nil, nil)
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
