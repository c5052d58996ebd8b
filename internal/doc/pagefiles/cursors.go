package pagefiles

import (
	"context"
	"fmt"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// A stored cursor names commits of its document, which neither an export nor a copy has. So it is first moved to the version
// that is taken, and then given the version at which the new document has that content.

// The keys of a cursor, as packages app and control write it.
const (
	versionKey = "version"
	pathKey    = "path"
	posKey     = "pos"
	leftKey    = "left"
)

// cursorOf returns the cursor that a value is. A zero field may be absent.
func cursorOf(n *docvalue.Node) (c doctree.Cursor, ok bool) {
	if n.Type() != docvalue.Object {
		return c, false
	}
	c.Version, _ = n.Get(versionKey).Scalar().(string)
	if heads, _ := doctree.Heads(c.Version); len(heads) == 0 {
		return c, false
	}
	for _, element := range n.Get(pathKey).Elements() {
		key, isKey := element.Value.Scalar().(string)
		if !isKey {
			return c, false
		}
		c.Path = append(c.Path, key)
	}
	pos, _ := n.Get(posKey).Scalar().(int64)
	c.Pos = int(pos)
	c.Left, _ = n.Get(leftKey).Scalar().(bool)
	return c, len(c.Path) > 0
}

// withCursors returns a value in which each cursor for which place has a position is at that position of a version.
func withCursors(n *docvalue.Node, version string, place func(doctree.Cursor) (pos int, ok bool)) *docvalue.Node {
	if c, isCursor := cursorOf(n); isCursor {
		pos, ok := place(c)
		if !ok {
			return n
		}
		return n.With(versionKey, docvalue.NewScalar(version)).With(posKey, docvalue.NewScalar(int64(pos)))
	}

	result := n
	for key, child := range n.All() {
		if moved := withCursors(child, version, place); moved != child {
			result = result.With(key, moved)
		}
	}
	return result
}

// placeIn returns what finds a cursor in a version. It finds none of another document, or whose text is gone.
func placeIn(ctx context.Context, trees *doctree.Doc, version string) func(doctree.Cursor) (int, bool) {
	return func(c doctree.Cursor) (int, bool) {
		at, err := trees.Locate(ctx, c, version)
		return at.Runes, err == nil
	}
}

// adoptCursors gives the cursors of a new document its own version. It makes no edit if there are none.
func adoptCursors(ctx context.Context, trees *doctree.Doc, version string, place func(doctree.Cursor) (int, bool)) error {
	taken, err := trees.At(ctx, version)
	if err != nil {
		return err
	}
	draft := withCursors(taken.Root, taken.Version, place)
	if draft == taken.Root {
		return ctx.Err()
	}
	_, err = trees.Edit(ctx, doctree.Edit{Base: taken.Version, Func: func(root *docvalue.Node) (*docvalue.Node, error) {
		return withCursors(root, taken.Version, place), nil
	}})
	return err
}

// CopyWithCursors calls fork, which copies the latest version of a document, and then moves the stored cursors over. The author
// is this device.
func CopyWithCursors(ctx context.Context, from *replica.Doc, author commit.Author, fork func() (*replica.Doc, error)) (*replica.Doc, error) {
	source, err := doctree.Open(ctx, from, author)
	if err != nil {
		return nil, err
	}
	defer source.Close()
	before, err := source.At(ctx, "")
	if err != nil {
		return nil, err
	}
	doc, err := fork()
	if err != nil {
		return nil, err
	}

	// The copy exists now, and its caller must learn of it.
	ctx = context.WithoutCancel(ctx)
	if err := moveCursors(ctx, source, before, doc, author); err != nil {
		return nil, fmt.Errorf("move the cursors of %s to its copy %s: %w", from.ID(), doc.ID(), err)
	}
	return doc, nil
}

func moveCursors(ctx context.Context, source *doctree.Doc, before doctree.State, doc *replica.Doc, author commit.Author) error {
	trees, err := doctree.Open(ctx, doc, author)
	if err != nil {
		return err
	}
	defer trees.Close()
	copied, err := trees.At(ctx, "")
	if err != nil {
		return err
	}

	return adoptCursors(ctx, trees, copied.Version, func(c doctree.Cursor) (int, bool) {
		// An edit may have arrived just before the fork. The text then shows that the copy has a later version.
		version := before.Version
		old, _ := before.Root.Find(c.Path...)
		if text, _ := copied.Root.Find(c.Path...); text.Type() == docvalue.Text && text.String() != old.String() {
			version = ""
		}
		return placeIn(ctx, source, version)(c)
	})
}
