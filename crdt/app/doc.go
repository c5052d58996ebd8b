package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"time"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// Version names one state of a document, on every device that has received it and across restarts. As an argument, ""
// means the latest. Recent versions are in memory; an older one is computed from the history.
type Version string

// Doc is a document that reads as a T. It is safe for concurrent use.
//
// An open Doc holds the content in memory. The document syncs whether or not it is open.
type Doc[T any] struct {
	app      *App
	doc      *replica.Doc
	trees    *doctree.Doc
	codec    *codec
	recovery string
	blobs    *docvalue.AttachmentIndex
}

// Create creates a private document, which this device owns. The name is local, and may be "".
func Create[T any](ctx context.Context, a *App, name string) (*Doc[T], error) {
	c, err := compileRoot[T](a)
	if err != nil {
		return nil, err
	}
	o, secret := a.privateOptions()
	doc, err := a.docs.CreatePrivate(ctx, name, o)
	if err != nil {
		return nil, err
	}
	return adopt(ctx, a, doc, c, secret, (*Doc[T]).begin)
}

// adopt opens and prepares a new document with its recovery key. It forgets one that fails, since no caller gets that key.
func adopt[T any](ctx context.Context, a *App, doc *replica.Doc, c *codec, secret string, prepare func(*Doc[T], context.Context) error) (*Doc[T], error) {
	d, err := open[T](ctx, a, doc, c)
	if err == nil {
		d.recovery, err = secret, prepare(d, ctx)
	}
	if err != nil {
		return nil, errors.Join(err, a.docs.Forget(context.WithoutCancel(ctx), doc.ID().String()))
	}
	return d, nil
}

// begin writes the empty texts and collections of a new document, and adds its keepers.
func (d *Doc[T]) begin(ctx context.Context) error {
	_, err := d.trees.Edit(ctx, doctree.Edit{Func: func(*docvalue.Node) (*docvalue.Node, error) {
		return d.codec.firstRoot(), nil
	}})
	if err != nil {
		return err
	}
	return d.addKeepers(ctx)
}

// addKeepers adds those of Options.Keepers.
func (d *Doc[T]) addKeepers(ctx context.Context) error {
	brief, cancel := briefly(ctx)
	defer cancel()
	for _, keeper := range d.app.keepers {
		err := d.doc.AddKeeper(brief, keeper)
		refused := errors.Is(err, ErrNoKeeper) || errors.Is(err, replica.ErrNotServed) || errors.Is(err, replica.ErrQuota)
		if err != nil && !refused {
			err = d.doc.AddKeeperLater(ctx, keeper)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// answerTime is how long a call that works offline waits for a peer, while its user waits.
const answerTime = 3 * time.Second

// briefly returns the context for such a wait. It leaves the caller half of its time.
func briefly(ctx context.Context) (context.Context, context.CancelFunc) {
	limit := answerTime
	if end, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(end)/2)
	}
	return context.WithTimeout(ctx, limit)
}

// Load opens a document of this device by its name or ID. The error is [ErrUnknown] if there is none.
func Load[T any](ctx context.Context, a *App, nameOrID string) (*Doc[T], error) {
	c, err := compileRoot[T](a)
	if err != nil {
		return nil, err
	}
	var doc *replica.Doc
	if id, notID := replica.ParseID(nameOrID); notID == nil {
		doc, err = a.docs.Lookup(id) // Open would search the network for it
	} else {
		doc, err = a.docs.Open(ctx, nameOrID)
	}
	if err != nil {
		return nil, err
	}
	return open[T](ctx, a, doc, c)
}

// Join redeems a ticket from [Doc.Invite] or [Doc.InviteCard], and fetches the document. The name is local, and may
// be "". Repeating a Join opens the document, even while the issuer is away, and keeps its first name.
func Join[T any](ctx context.Context, a *App, ticket, name string) (*Doc[T], error) {
	c, err := compileRoot[T](a)
	if err != nil {
		return nil, err
	}
	t, err := replica.ParseTicket(ticket)
	if err != nil {
		return nil, err
	}
	doc, err := a.docs.Lookup(t.Doc)
	if err == nil && doc.Redeemed(ctx, t) {
		err = a.rejoin(ctx, doc, t)
	} else {
		doc, err = a.node.JoinDoc(ctx, t, name)
	}
	if err != nil {
		return nil, err
	}
	return open[T](ctx, a, doc, c)
}

// rejoin presents a ticket that seems to be redeemed, since the role may have come from another.
func (a *App) rejoin(ctx context.Context, doc *replica.Doc, t replica.Ticket) error {
	brief, cancel := briefly(ctx)
	defer cancel()
	_, err := a.node.JoinDoc(brief, t, "")
	if errors.Is(err, ErrRedeemed) {
		_ = doc.Sync(brief) // shows whether the ticket has only expired, or this device was removed
	}
	if doc.Redeemed(ctx, t) {
		return nil
	}
	return err
}

func compileRoot[T any](a *App) (*codec, error) {
	t, author := reflect.TypeFor[T](), a.docs.Author()
	c, err := compile(t, docvalue.TagOf(author))
	if err != nil {
		return nil, err
	}
	if c.form != formStruct && c.form != formMap && (c.form != formHandle || c.of == docvalue.Text) {
		return nil, unsupported(t, "document", "it must be a struct, a map or a collection")
	}

	if declarer, ok := any(new(T)).(interface{ Formats() Formats }); ok {
		formats := maps.Clone(declarer.Formats())
		if err := formats.Check(); err != nil {
			return nil, unsupported(t, "Formats", err.Error())
		}
		c.declare(&formats)
	}
	if c.docType, err = docTypeOf[T](c); err != nil {
		return nil, err
	}
	return c, nil
}

func open[T any](ctx context.Context, a *App, doc *replica.Doc, c *codec) (*Doc[T], error) {
	trees, err := doctree.Open(ctx, doc, a.docs.Author())
	if err != nil {
		return nil, err
	}
	latest, err := trees.At(ctx, "")
	if err == nil && !c.isTypeOf(latest.Root) {
		err = fmt.Errorf("open %s as %q: %w, %q", doc.ID(), c.docType, ErrOtherType, typeOf(latest.Root))
	}
	if err != nil {
		trees.Close()
		return nil, err
	}
	return &Doc[T]{app: a, doc: doc, trees: trees, codec: c, blobs: new(docvalue.AttachmentIndex)}, nil
}

// Close frees the Doc's memory, and ends its Changes. Closing the node does so too.
func (d *Doc[T]) Close() { d.trees.Close() }

// ID returns the document's ID, which is the same on all devices.
func (d *Doc[T]) ID() string { return d.doc.ID().String() }

// RecoveryKey returns the secret that replaces a lost owner, with "p2pnode doc recover". It is stored nowhere: only the
// Doc that [Create] returned has it, so have the user keep it offline. It is "" with Options.Recovery.
func (d *Doc[T]) RecoveryKey() string { return d.recovery }

// Replica returns the stored document, for history, compaction, export and everything else that this package omits.
func (d *Doc[T]) Replica() *replica.Doc { return d.doc }

// Snapshot is a document at one version. It never changes, and changing its Value does not change the document.
type Snapshot[T any] struct {
	Value   T       `json:"value"`
	Version Version `json:"version"`

	root  *docvalue.Node
	codec *codec
}

func (d *Doc[T]) snapshot(s doctree.State) Snapshot[T] {
	s.Root = withoutNames(s.Root)
	snapshot := Snapshot[T]{Version: Version(s.Version), root: s.Root, codec: d.codec}
	d.codec.decode(s.Root, reflect.ValueOf(&snapshot.Value).Elem())
	return snapshot
}

// Check reports up to 16 values that read as zero because a member has stored another type, or that a value under
// another key of their field hides. The errors match [ErrMismatch]. It reads the whole document.
func (s Snapshot[T]) Check() error {
	if s.codec == nil {
		return nil
	}
	return errors.Join(s.codec.check(nil, s.root, nil)...)
}

// Read returns the latest version that is on disk.
func (d *Doc[T]) Read(ctx context.Context) (Snapshot[T], error) { return d.ReadAt(ctx, "") }

// ReadAt returns a version.
func (d *Doc[T]) ReadAt(ctx context.Context, v Version) (Snapshot[T], error) {
	s, err := d.trees.At(ctx, string(v))
	if err != nil {
		return Snapshot[T]{}, fmt.Errorf("read %s: %w", d.doc.ID(), err)
	}
	return d.snapshot(s), nil
}

// Edit calls f with the value at the version base, and writes the changes that f makes. Edits that have arrived since
// base merge with it as concurrent ones do. It returns the first version that has the edit, once that is on disk. That
// version includes those other edits, so show it before naming it as the next base.
//
// An edit is atomic: after an error nothing has changed, and no member ever sees a part of it. f runs with the
// document locked, and may run more than once. It must not edit the document or wait for it.
func (d *Doc[T]) Edit(ctx context.Context, base Version, f func(*T) error) (Version, error) {
	return d.edit(ctx, doctree.Edit{Base: string(base)}, f)
}

// Update is Edit for the latest version. No other edit comes between reading and writing it on this device.
func (d *Doc[T]) Update(ctx context.Context, f func(*T) error) (Version, error) {
	return d.Edit(ctx, "", f)
}

func (d *Doc[T]) edit(ctx context.Context, e doctree.Edit, f func(*T) error) (Version, error) {
	if f == nil {
		return "", fmt.Errorf("edit %s: the function is nil", d.doc.ID())
	}
	latest, err := d.trees.At(ctx, "")
	if err != nil {
		return "", err
	}

	e.Formats = declared(d.codec.formats)
	e.Func = func(root *docvalue.Node) (*docvalue.Node, error) { return editedBehind(d.codec, root, latest.Root, f) }
	v, err := d.trees.Edit(ctx, e)
	return Version(v), err
}

// edited returns the copy of a root that has the changes of f.
func edited[T any](c *codec, root *docvalue.Node, f func(*T) error) (*docvalue.Node, error) {
	return editedBehind(c, root, root, f)
}

// editedBehind is edited for a root that may be older than the latest.
func editedBehind[T any](c *codec, root, latest *docvalue.Node, f func(*T) error) (*docvalue.Node, error) {
	shown := withoutNames(root)
	v := c.value(shown)
	if err := f(v.Addr().Interface().(*T)); err != nil {
		return nil, err
	}
	draft, err := docvalue.WithKeys(shown, encode(c, shown, v), latest)
	if err != nil {
		return nil, err
	}
	return withNames(draft, root)
}

// Wait waits until this device has received a version, such as one that another member has sent along with a message.
func (d *Doc[T]) Wait(ctx context.Context, v Version) error {
	heads, err := doctree.Heads(string(v))
	if err != nil || len(heads) == 0 {
		return err
	}
	return d.trees.Wait(ctx, heads)
}

// WaitDelivered waits until another device has a version on disk, so that losing this one would not lose it. Without other
// members or keepers it returns at once. Attachments travel separately: see [Doc.Status].
func (d *Doc[T]) WaitDelivered(ctx context.Context, v Version) error {
	heads, err := doctree.Heads(string(v))
	if err != nil {
		return err
	}
	return d.doc.WaitDelivered(ctx, heads...)
}

// WaitKept is like WaitDelivered, but waits for a keeper, and for the attachments too. Members then receive them
// while this device is away.
func (d *Doc[T]) WaitKept(ctx context.Context, v Version) error {
	heads, err := doctree.Heads(string(v))
	if err != nil {
		return err
	}
	return d.doc.WaitKept(ctx, heads...)
}

// Blob refers to an attachment, and has its Name and Size. The zero value is none.
//
// JSON omits its key. An edit gives an unmarshaled Blob the key of the attachment with the same root in its base version,
// or else fails with [ErrValue].
type Blob = commit.Blob

// Attach encrypts and stores a file. Put the Blob into the document within a day: members can then fetch it, and it is
// kept as long as the document refers to it.
func (d *Doc[T]) Attach(ctx context.Context, r io.Reader, name string) (Blob, error) {
	return d.app.node.Attach(ctx, r, name)
}

// OpenAttachment opens an attachment. It fetches the parts that are read from members and keepers. A Blob that
// stems from JSON or from an embed must be stored in the latest version, or the error is [ErrNotFound].
func (d *Doc[T]) OpenAttachment(ctx context.Context, b Blob) (_ io.ReadSeekCloser, err error) {
	if docvalue.LacksKey(b) {
		if b, err = d.storedAttachment(ctx, b); err != nil {
			return nil, fmt.Errorf("open attachment %s: %w", b.Root, err)
		}
	}
	f, err := d.app.node.OpenAttachment(ctx, b)
	if err != nil {
		return nil, err
	}
	return f, nil
}

// storedAttachment returns the attachment of the latest version that has the root of b.
func (d *Doc[T]) storedAttachment(ctx context.Context, b Blob) (Blob, error) {
	latest, err := d.trees.At(ctx, "")
	if err != nil {
		return b, err
	}
	if stored := d.blobs.Find(latest.Root, b.Root); len(stored) > 0 {
		return stored[0], nil
	}
	return b, fmt.Errorf("%w in the document, and the Blob lacks its key", ErrNotFound)
}
