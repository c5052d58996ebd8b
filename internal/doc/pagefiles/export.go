package pagefiles

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/docitem"
	"github.com/p2pnode/p2pnode/internal/base/marks"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/doc/quill"
	"github.com/p2pnode/p2pnode/internal/fsio/filename"
)

const (
	// stemSizeMax and extensionSizeMax keep a file's name within the 255 bytes of most disks, even with a whole ID.
	stemSizeMax      = 120
	extensionSizeMax = 16
	// suffixSize is how many characters of an ID tell equal names apart.
	suffixSize = 8
)

// Extent says what an export does about pages and attachments that are not on the device.
type Extent int

// The extents.
const (
	Whole   Extent = iota // fetches them, and fails if one does not arrive
	Partial               // lists them as missing
)

// Export yields the files of a workspace, and its manifest last.
func Export[A io.ReadCloser](ctx context.Context, n Node[A], w *replica.Workspace, extent Extent) Files {
	return filesOf(func(send func(File) error) error {
		x := &exporter[A]{node: n, workspace: w, extent: extent, send: send, paths: make(map[string]bool), names: make(map[string]bool)}
		x.manifest = Manifest{Format: format, Pages: []Page{}, Attachments: make(map[string]string)}
		return x.run(ctx)
	})
}

// exporter is the state of one export.
type exporter[A io.ReadCloser] struct {
	node      Node[A]
	workspace *replica.Workspace
	extent    Extent
	send      func(File) error

	manifest Manifest
	merged   map[commit.ID][]commit.ID // the twins of each page
	paths    map[string]bool           // the files so far, as a disk compares them
	names    map[string]bool           // the pages so far, as a workspace compares them
}

func (x *exporter[A]) run(ctx context.Context) error {
	pages, err := x.pages(ctx)
	if err != nil {
		return err
	}
	if x.merged, err = x.workspace.MergedTwins(ctx); err != nil {
		return err
	}
	absent, err := x.absentPages(ctx)
	if err != nil {
		return err
	}

	for _, p := range pages {
		if absent[p.ID] {
			x.noteMissing(p, "")
			continue
		}
		if err := x.page(ctx, p); err != nil {
			return fmt.Errorf("export page %q: %w", cmp.Or(p.Name, p.ID.String()), err)
		}
	}
	return x.sendJSON(manifestPath, x.manifest)
}

// pages returns the listed pages, and the merged twins with edits that their page lacks.
func (x *exporter[A]) pages(ctx context.Context) ([]replica.WorkspaceDoc, error) {
	pages, err := x.workspace.Docs(ctx)
	if err != nil {
		return nil, err
	}
	twins, err := x.workspace.Twins(ctx)
	for _, twin := range twins {
		if !slices.ContainsFunc(pages, func(p replica.WorkspaceDoc) bool { return p.ID == twin.ID }) {
			pages = append(pages, replica.WorkspaceDoc{ID: twin.ID, Name: twin.Page.Name})
		}
	}
	return pages, err
}

// absentPages returns the pages that a partial export does not wait for.
func (x *exporter[A]) absentPages(ctx context.Context) (map[commit.ID]bool, error) {
	if x.extent == Whole {
		return nil, nil
	}
	pending, err := x.workspace.Pending(ctx)
	absent := make(map[commit.ID]bool)
	for _, p := range pending {
		if p.Need == replica.NeedFetch {
			absent[p.ID] = true
		}
	}
	return absent, err
}

func (x *exporter[A]) noteMissing(p replica.WorkspaceDoc, attachment string) {
	x.manifest.Missing = append(x.manifest.Missing, Missing{p.ID.String(), p.Name, attachment})
}

// page exports a page after its attachments.
func (x *exporter[A]) page(ctx context.Context, p replica.WorkspaceDoc) error {
	doc, err := x.workspace.Open(ctx, p.ID.String())
	if err != nil {
		return err
	}
	locked, err := doc.Locked(ctx)
	switch {
	case err != nil:
		return err
	case locked > 0 && x.extent == Whole:
		return fmt.Errorf("this device cannot read %d commits: %w", locked, crdt.ErrLocked)
	case locked > 0:
		x.noteMissing(p, "")
		return nil
	}

	root, cursorVersion, err := readWithCursors(ctx, doc)
	if err != nil {
		return err
	}
	if err := x.attachments(ctx, p, root); err != nil {
		return err
	}

	id := p.ID.String()
	entry := Page{ID: id, Name: x.uniqueName(p.Name, id), File: x.uniquePath(pagesFolder, p.Name, id, ".json"), Formats: make(marks.Formats)}
	entry.Version = cursorVersion
	for _, twin := range x.merged[p.ID] {
		entry.Aliases = append(entry.Aliases, twin.String())
	}
	value := root.RichJSON(func(text *docvalue.Node) any {
		declareScopes(entry.Formats, text)
		return quill.Content(text)
	})
	x.manifest.Pages = append(x.manifest.Pages, entry)
	return x.sendJSON(entry.File, value)
}

// readRoot returns a document's latest value, without the names of its members.
func readRoot(ctx context.Context, doc *replica.Doc) (*docvalue.Node, error) {
	trees, err := doctree.Open(ctx, doc, commit.Author{}) // only edits need the author
	if err != nil {
		return nil, err
	}
	defer trees.Close()
	latest, err := trees.At(ctx, "")
	return latest.Root.Carry(docitem.NamesKey, nil), err
}

// readWithCursors is readRoot with all stored cursors at one version, which is "" if there are none.
func readWithCursors(ctx context.Context, doc *replica.Doc) (root *docvalue.Node, version string, _ error) {
	trees, err := doctree.Open(ctx, doc, commit.Author{}) // only edits need the author
	if err != nil {
		return nil, "", err
	}
	defer trees.Close()
	latest, err := trees.At(ctx, "")
	if err != nil {
		return nil, "", err
	}

	root = withCursors(latest.Root, latest.Version, placeIn(ctx, trees, latest.Version))
	if root != latest.Root {
		version = latest.Version
	}
	return root.Carry(docitem.NamesKey, nil), version, ctx.Err()
}

// declareScopes declares those formats of a text that do not grow as Quill's do. A delta does not say how they grow.
func declareScopes(formats marks.Formats, text *docvalue.Node) {
	for _, m := range text.Marks().All() {
		grows := m.Growth == marks.AtEnd
		growsInQuill := marks.Formats(nil).ScopeOf(m.Name) == marks.Growing
		if m.Value == "" || m.IsEmpty() || grows == growsInQuill {
			continue
		}

		switch {
		case grows:
			formats[m.Name] = marks.Growing
		case formats[m.Name] != marks.Fixed && m.End.Pos == m.Start.Pos+1 && text.Part(m.Start.Pos, m.End.Pos) == "\n":
			formats[m.Name] = marks.Line
		default:
			formats[m.Name] = marks.Fixed
		}
	}
}

// attachments exports those attachments of a page that no earlier page has.
func (x *exporter[A]) attachments(ctx context.Context, p replica.WorkspaceDoc, root *docvalue.Node) (err error) {
	var absent map[cid.Cid]bool
	if x.extent == Partial {
		if absent, err = absentRoots(ctx, x.node, p.ID); err != nil {
			return err
		}
	}

	for blob := range root.Attachments() {
		if absent[blob.Root] {
			x.noteMissing(p, blob.Root.String())
			continue
		}
		if x.manifest.Attachments[blob.Root.String()] != "" {
			continue
		}
		if err := x.attachment(ctx, blob); err != nil {
			return fmt.Errorf("attachment %q: %w", blob.Name, err)
		}
	}
	return nil
}

func (x *exporter[A]) attachment(ctx context.Context, blob commit.Blob) error {
	content, err := x.node.OpenAttachment(ctx, blob)
	if err != nil {
		return err
	}
	defer content.Close()

	stem, extension := filename.Split(blob.Name)
	root := blob.Root.String()
	x.manifest.Attachments[root] = x.uniquePath(attachmentsFolder, stem, root, extension)
	return x.send(File{x.manifest.Attachments[root], blob.Size, content})
}

func (x *exporter[A]) sendJSON(path string, v any) error {
	f, err := jsonFile(path, v)
	if err != nil {
		return err
	}
	return x.send(f)
}

// uniqueName returns a name that an import can give. Members that were apart may have given one to several pages.
func (x *exporter[A]) uniqueName(name, id string) string {
	if name == "" {
		return ""
	}
	for _, candidate := range []string{name, name + "-" + id[len(id)-suffixSize:]} {
		if len(candidate) <= replica.NameSizeMax && !x.names[filename.Key(candidate)] {
			x.names[filename.Key(candidate)] = true
			return candidate
		}
	}
	return ""
}

// uniquePath returns a path that every system can store, whatever name a member has chosen. The part of the ID also keeps
// the name from being that of a device on Windows.
func (x *exporter[A]) uniquePath(folder, stem, id, extension string) string {
	stem = portable(stem, stemSizeMax)
	if stem != "" {
		stem += "-"
	}
	extension = portable(strings.TrimPrefix(extension, "."), extensionSizeMax)
	if extension != "" {
		extension = "." + strings.ReplaceAll(extension, "tar_", "tar.")
	}

	chosen := path.Join(folder, stem+id[len(id)-suffixSize:]+extension)
	if x.paths[filename.Fold(chosen)] {
		chosen = path.Join(folder, stem+id+extension)
	}
	x.paths[filename.Fold(chosen)] = true
	return chosen
}

// portable returns at most size bytes of a name, with "_" for all but letters, digits and hyphens.
func portable(name string, size int) string {
	var result strings.Builder
	for _, r := range filename.Key(name) {
		isPlain := unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark) || (r == '-' && result.Len() > 0)
		if !isPlain {
			r = '_'
		}
		if result.Len()+len(string(r)) > size {
			break
		}
		result.WriteRune(r)
	}
	return result.String()
}
