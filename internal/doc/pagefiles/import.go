package pagefiles

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/internal/doc/quill"
)

// filesMax bounds the files of an import, each of which costs memory until the end.
const filesMax = 1 << 20

// Import adds the pages of an export to a workspace, as new documents by this device, the author. A page whose name is
// taken gets the first free one of "NAME (2)", "NAME (3)" and so on. If all names are taken the import is probably a repeat, and
// the error is [replica.ErrName]. Once all files are checked, the end of ctx no longer stops it, and a page that
// fails does not stop the others. The result has the pages that were created, also after an error.
func Import[A io.ReadCloser](ctx context.Context, n Node[A], w *replica.Workspace, author commit.Author, files Files) ([]replica.WorkspaceDoc, error) {
	if err := checkRole(ctx, w, author); err != nil {
		return nil, err
	}
	im := &importer{workspace: w, author: author, json: make(map[string][]byte), blobs: make(map[string]commit.Blob)}
	if err := im.read(ctx, files, n.Attach); err != nil {
		return nil, fmt.Errorf("import pages: %w; nothing was changed", err)
	}
	if err := im.check(ctx); err != nil {
		return nil, fmt.Errorf("import pages: %w; nothing was changed", err)
	}
	return im.write(context.WithoutCancel(ctx))
}

// checkRole spares a reader the storing of attachments.
func checkRole(ctx context.Context, w *replica.Workspace, author commit.Author) error {
	devices, err := w.Index().Devices(ctx)
	for _, d := range devices {
		if d.Card.Device == author && d.Role >= commit.Write {
			return nil
		}
	}
	return cmp.Or(err, fmt.Errorf("import pages: only a writer adds documents to a workspace: %w", crdt.ErrRole))
}

// importer is the state of one import.
type importer struct {
	workspace *replica.Workspace
	author    commit.Author

	manifest Manifest
	json     map[string][]byte      // the manifest and the pages, by path
	blobs    map[string]commit.Blob // the stored attachments, by path
}

// read keeps the JSON files, and stores the attachments. Those become garbage unless a page names them.
func (im *importer) read(ctx context.Context, files Files, attach func(context.Context, io.Reader, string) (commit.Blob, error)) error {
	var room int64 = jsonSizeMax
	for f, err := range files {
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if len(im.json)+len(im.blobs) == filesMax {
			return fmt.Errorf("%w: it has more than %d files; import them in parts", ErrMalformed, filesMax)
		}

		if strings.HasPrefix(f.Path, attachmentsFolder+"/") {
			im.blobs[f.Path], err = attach(ctx, f.Content, path.Base(f.Path))
		} else {
			im.json[f.Path], err = readJSON(f, room)
			room -= f.Size
		}
		if err != nil {
			return err
		}
	}

	data, ok := im.json[manifestPath]
	if !ok {
		return fmt.Errorf("%w: it has no %s", ErrMalformed, manifestPath)
	}
	var err error
	im.manifest, err = parseManifest(data)
	return err
}

// check refuses whatever would make a page fail, as far as that shows before it is written.
func (im *importer) check(ctx context.Context) error {
	for _, p := range im.manifest.Pages {
		if err := replica.CheckName(p.Name); err != nil {
			return fmt.Errorf("page %.80q: %w", p.Name, err)
		}

		data, ok := im.json[p.File]
		if !ok {
			return fmt.Errorf("%w: it lacks the page %.200q", ErrMalformed, p.File)
		}
		root, err := im.decode(p, data, im.blobByOldRoot)
		if err == nil {
			err = rehearse(p, root)
		}
		if err != nil {
			return fmt.Errorf("%w: %s: %w", ErrMalformed, p.File, err)
		}
	}

	present, err := im.workspace.Docs(ctx)
	if err != nil {
		return err
	}
	return freeNames(im.manifest.Pages, present)
}

// rehearse writes a page into a document in memory, since only its edits show whether it exceeds a limit. The limits are
// the same in a public document, which needs far fewer signatures, but holds no attachments.
func rehearse(p Page, root *docvalue.Node) error {
	err := rehearseIn(newPublic, p, root)
	if errors.Is(err, crdt.ErrVersion) {
		return rehearseIn(newPrivate, p, root)
	}
	return err
}

func rehearseIn(create func(ed25519.PrivateKey) (*crdt.Doc, error), p Page, root *docvalue.Node) error {
	doc, err := create(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
	if err != nil {
		return err
	}
	version, _ := doc.Version()
	empty := docvalue.New(docvalue.Object)
	return doc.Transact(docvalue.Edit{Version: version, Base: empty, Draft: root, Now: empty, Formats: p.Formats}.Write)
}

func newPublic(key ed25519.PrivateKey) (*crdt.Doc, error) {
	first, head, err := crdt.Create(key, crdt.Genesis{})
	if err != nil {
		return nil, err
	}
	doc := crdt.New(head.ID, commit.AuthorOf(key), nil)
	_, err = doc.Apply([]block.Block{first}, []crdt.Head{head})
	return doc, err
}

func newPrivate(key ed25519.PrivateKey) (*crdt.Doc, error) {
	first, head, err := crdt.CreatePrivate(key, crdt.PrivateGenesis{Recovery: replica.NewRecoveryKey().Card()})
	if err != nil {
		return nil, err
	}
	doc := crdt.New(head.ID, commit.AuthorOf(key), nil)
	if _, err := doc.Apply([]block.Block{first}, []crdt.Head{head}); err != nil {
		return nil, err
	}
	_, _, err = doc.Rekey(key, 0)
	return doc, err
}

func (im *importer) blobByOldRoot(root, _ string) (commit.Blob, error) {
	blob, ok := im.blobs[im.manifest.Attachments[root]]
	if !ok {
		return blob, fmt.Errorf("attachment %.80q has no file; list one in %s, or replace the value with null", root, manifestPath)
	}
	return blob, nil
}

// decode returns the value of a page's file.
func (im *importer) decode(p Page, data []byte, attachment func(root, version string) (commit.Blob, error)) (*docvalue.Node, error) {
	if err := p.Formats.Check(); err != nil {
		return nil, err
	}
	richText := func(data []byte) (*docvalue.Node, error) {
		var delta quill.Delta
		if err := delta.UnmarshalJSON(data); err != nil {
			return nil, err
		}
		return quill.Editor{Formats: p.Formats}.Apply(nil, delta)
	}

	root, err := docvalue.Decoder{Tag: docvalue.TagOf(im.author), Attachment: attachment, Delta: richText}.Value(data)
	if err != nil {
		return nil, err
	}
	switch root.Type() {
	case docvalue.Object, docvalue.Map, docvalue.List, docvalue.Tree:
		return root, nil
	}
	return nil, fmt.Errorf("a page must be an object, not %s", root.Type())
}

// write creates all pages before it fills any, since their links need the new IDs.
func (im *importer) write(ctx context.Context) (created []replica.WorkspaceDoc, _ error) {
	docs := make([]*replica.Doc, len(im.manifest.Pages))
	var failures []error
	for i, p := range im.manifest.Pages {
		doc, err := im.workspace.Create(ctx, p.Name)
		if err != nil {
			failures = append(failures, fmt.Errorf("import %s: %w", p.File, err))
			continue
		}
		docs[i] = doc
		created = append(created, replica.WorkspaceDoc{ID: doc.ID(), Name: p.Name})
	}

	renew, blobByRoot := im.renewal(docs)
	for i, p := range im.manifest.Pages {
		if docs[i] == nil {
			continue
		}
		root, err := im.decode(p, []byte(renew.Replace(string(im.json[p.File]))), blobByRoot)
		if err == nil {
			err = im.fill(ctx, docs[i], p, root)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("import %s: %w", p.File, err))
		}
	}
	return created, errors.Join(failures...)
}

// renewal returns what replaces the exported IDs and roots with the new ones, and what finds an attachment afterwards.
// Links, embeds and formats hold them as plain strings. Only a CID is replaced, since no other text contains one by chance.
func (im *importer) renewal(docs []*replica.Doc) (*strings.Replacer, func(root, version string) (commit.Blob, error)) {
	var pairs []string
	for i, p := range im.manifest.Pages {
		if _, notID := replica.ParseID(p.ID); notID == nil && docs[i] != nil {
			pairs = append(pairs, p.ID, docs[i].ID().String())
		}
	}

	// The first pair for an ID counts, so a twin that is a page of its own keeps its links.
	for i, p := range im.manifest.Pages {
		for _, alias := range p.Aliases {
			if _, notID := replica.ParseID(alias); notID == nil && docs[i] != nil {
				pairs = append(pairs, alias, docs[i].ID().String())
			}
		}
	}

	byRoot := make(map[string]commit.Blob)
	for root, file := range im.manifest.Attachments {
		blob, ok := im.blobs[file]
		if !ok {
			continue
		}
		if _, notCID := cid.Decode(root); notCID == nil {
			pairs = append(pairs, root, blob.Root.String())
			root = blob.Root.String()
		}
		byRoot[root] = blob
	}

	return strings.NewReplacer(pairs...), func(root, _ string) (commit.Blob, error) { return byRoot[root], nil }
}

func (im *importer) fill(ctx context.Context, doc *replica.Doc, p Page, root *docvalue.Node) error {
	trees, err := doctree.Open(ctx, doc, im.author)
	if err != nil {
		return err
	}
	defer trees.Close()
	filled, err := trees.Edit(ctx, doctree.Edit{Formats: p.Formats, Func: func(*docvalue.Node) (*docvalue.Node, error) { return root, nil }})
	if err != nil {
		return fmt.Errorf("its page is empty: %w", err)
	}
	if p.Version == "" {
		return nil
	}
	if err := adoptCursors(ctx, trees, filled, func(c doctree.Cursor) (int, bool) { return c.Pos, c.Version == p.Version }); err != nil {
		return fmt.Errorf("its cursors have lost their places: %w", err)
	}
	return nil
}
