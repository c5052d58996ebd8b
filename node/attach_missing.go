package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/ipfs/go-cid"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/node/internal/backup"
)

const (
	// gatheringsMax is how many documents have their attachments fetched at once. A search for absent members takes seconds.
	gatheringsMax = 16
	// fruitlessMax is the number of documents in a row without a new attachment after which the rest are not tried.
	fruitlessMax = 64
	// namedMissingMax is how many attachments an error names. Its text must fit an HTTP trailer.
	namedMissingMax = 3
)

// ErrAttachmentsMissing means that a backup or an export is written to its end, but lacks attachments that the node could not
// fetch. [Node.MissingAttachments] lists them.
var ErrAttachmentsMissing = backup.ErrAttachmentsMissing

// MissingAttachment is an attachment of which the node lacks at least a part.
type MissingAttachment struct {
	Doc     commit.ID
	DocName string // as [replica.Replica.Open] takes it: NAME, WORKSPACE/NAME or the ID
	Root    cid.Cid
	// Earlier means that the document's present value does not show it. Path, Name and Size are then unknown, as they are
	// if the document cannot be read in full.
	Earlier bool
	Path    []string // keys, and indexes in lists
	Name    string
	Size    int64 // bytes
}

// MissingAttachments lists what a backup or an export would lack of some documents, by default of all. It fetches nothing.
// Documents that the node only keeps for others are left out, since its quota decides what it stores of those.
func (n *Node) MissingAttachments(ctx context.Context, docs ...commit.ID) ([]MissingAttachment, error) {
	return admitCall(ctx, n, "list missing attachments", func(ctx context.Context) ([]MissingAttachment, error) {
		all, err := n.Docs()
		if err != nil {
			return nil, err
		}
		chosen := make([]*replica.Doc, len(docs))
		for i, id := range docs {
			if chosen[i], err = all.Lookup(id); err != nil {
				return nil, err
			}
		}
		if len(docs) == 0 {
			chosen = all.Docs()
		}
		return n.listMissing(ctx, chosen...), ctx.Err()
	})
}

// missingRoots returns the attachments that a copy of a document should have, and that are not stored in full.
func (n *Node) missingRoots(ctx context.Context, d *replica.Doc) []cid.Cid {
	roots, _ := n.attachments.Pending(ctx, d.ID())
	if len(roots) == 0 || d.IsKeeper() {
		return nil
	}
	return roots
}

// gatherAttachments fetches the missing attachments of documents that are about to be copied, as far as peers have them.
func (n *Node) gatherAttachments(ctx context.Context, docs ...*replica.Doc) {
	if n.host == nil {
		return
	}

	var gatherings errgroup.Group
	gatherings.SetLimit(gatheringsMax)
	var fruitless atomic.Int32
	for _, i := range rand.Perm(len(docs)) { // so that lost attachments starve no others
		gatherings.Go(func() error {
			before := len(n.missingRoots(ctx, docs[i]))
			if before == 0 || fruitless.Load() >= fruitlessMax {
				return nil
			}

			_ = n.attachments.FetchAll(ctx, docs[i].ID()) // listMissing names what has failed
			if len(n.missingRoots(ctx, docs[i])) < before {
				fruitless.Store(0)
			} else {
				fruitless.Add(1)
			}
			return nil
		})
	}
	_ = gatherings.Wait() // none fails
}

// listMissing lists, for each document, the missing attachments that it shows, by path, and then the others.
func (n *Node) listMissing(ctx context.Context, docs ...*replica.Doc) (list []MissingAttachment) {
	for _, d := range docs {
		roots := n.missingRoots(ctx, d)
		if len(roots) == 0 {
			continue
		}

		isShown := make(map[cid.Cid]bool) // has a key for each missing root
		for _, root := range roots {
			isShown[root] = false
		}
		view, viewErr := d.View(ctx)
		locked, lockedErr := d.Locked(ctx)
		isWhole := viewErr == nil && lockedErr == nil && locked == 0 // otherwise the view may omit present values
		name := docName(ctx, d)
		adapterAPI{n}.EachAttachment(view, func(path []string, b commit.Blob) {
			if _, isMissing := isShown[b.Root]; isMissing {
				isShown[b.Root] = true
				list = append(list, MissingAttachment{Doc: d.ID(), DocName: name, Root: b.Root, Path: slices.Clone(path), Name: b.Name, Size: b.Size})
			}
		})

		slices.SortFunc(roots, func(a, b cid.Cid) int { return strings.Compare(a.KeyString(), b.KeyString()) })
		for _, root := range roots {
			if !isShown[root] {
				list = append(list, MissingAttachment{Doc: d.ID(), DocName: name, Root: root, Earlier: isWhole})
			}
		}
	}
	return list
}

// docName returns the name by which a user knows an opened document.
func docName(ctx context.Context, d *replica.Doc) string {
	w := d.Workspace()
	if w == nil {
		return cmp.Or(d.Name(), d.ID().String())
	}
	pages, _ := w.Docs(ctx) // the ID will do
	i := slices.IndexFunc(pages, func(page replica.WorkspaceDoc) bool { return page.ID == d.ID() })
	if i < 0 || pages[i].Name == "" {
		return d.ID().String()
	}
	return cmp.Or(w.Index().Name(), w.Index().ID().String()) + "/" + pages[i].Name
}

// missingError returns the ErrAttachmentsMissing of a copy, or nil. Earlier attachments do not count: nobody could replace a
// lost one of those, so every later copy would fail too.
func missingError(missing []MissingAttachment) error {
	var names []string
	for _, m := range missing {
		if !m.Earlier {
			names = append(names, fmt.Sprintf("%.60q of %.60q", cmp.Or(m.Name, m.Root.String()), m.DocName))
		}
	}
	if len(names) == 0 {
		return nil
	}
	if more := len(names) - namedMissingMax; more > 0 {
		names = append(names[:namedMissingMax], fmt.Sprintf("and %d more", more))
	}
	return fmt.Errorf("%w: %s", ErrAttachmentsMissing, strings.Join(names, ", "))
}

// EachAttachment visits the attachments in a document's view, in order. An index is a key. The path is valid during the visit.
func (adapterAPI) EachAttachment(view map[string]any, visit func(path []string, b commit.Blob)) {
	eachBlob(nil, docvalue.PlainView(view), visit)
}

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
