// Package linked keeps a person's private documents on all of that person's devices, without an invitation for each.
//
// The devices share a hidden private document, the index, which lists the devices and their documents. Each device
// grants the others its own role in the documents that it has, and fetches the listed ones that it lacks. Devices that
// joined a document separately become one person in it by ordinary grants. The person's keepers keep the index too.
//
// Read index.go first, for the content of the index. link.go links and unlinks devices, sync.go runs the background
// passes, and share.go makes the grants.
//
// Invariant: an index is hidden before it is stored, so it is never listed or shared as a document.
package linked

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/lock"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/notify"
)

// hiddenMax is how many indexes a device keeps. A former index points a device that was offline to the current one.
const hiddenMax = 8

// ErrLinked means that this device is linked to others already.
var ErrLinked = errors.New("this device is already linked")

// Doc is a stored document: an index, or one that the devices share.
type Doc interface {
	ID() commit.ID
	Name() string
	Content
	Membership
}

// Content reads and writes a document.
type Content interface {
	// Read calls f with the document locked. After a panic f runs again.
	Read(ctx context.Context, f func(*crdt.Doc, store.Tip)) error
	// Copy opens the document from disk, for the caller alone.
	Copy(context.Context) (*crdt.Doc, error)
	Update(context.Context, func(*crdt.Tx) error) (commit.ID, error)
	Forget(context.Context) error
}

// Membership checks and changes the members of a private document.
type Membership interface {
	// CheckMember fails unless this device has a role.
	CheckMember(context.Context) error
	// CheckRemoved fails once a member has proven this device's removal. It does not load the document.
	CheckRemoved() error
	// ChangeMembers calls f with the document locked, and writes the amendments that f makes.
	ChangeMembers(ctx context.Context, f func(core *crdt.Doc, amend func(crdt.Amendment) error) error) error
	// Expel syncs, and removes one device. The error is crdt.ErrRole unless this device has a higher role.
	Expel(context.Context, commit.Author) error
	// Vouch asks the connected managers among members for grants, and reports whether all were made.
	Vouch(ctx context.Context, members roster.List, grants []commit.Grant) bool
}

// Library holds the device's documents.
type Library interface {
	// Find returns a document, or nil.
	Find(commit.ID) Doc
	// List returns the private documents, without the indexes.
	List() []Doc
	// Ensure returns a document, and adds it with the history if there is none.
	Ensure(context.Context, commit.ID, store.History) (d Doc, created bool, err error)
	// Fetch gets a private document from a peer, under the name or a free one like it. It fails unless this device is a
	// member, and refuses a new, compacted document that lacks one of the amendments.
	Fetch(ctx context.Context, id commit.ID, name string, from peer.ID, amendments []commit.ID) error
	// FetchWork precedes the removal of a device from any document. It logs the documents whose work has not arrived.
	FetchWork(context.Context, commit.Author) error
	// Knows reports whether a device is a member of any private document.
	Knows(commit.Author) bool
}

// Options describe this device. All but Host are required.
type Options struct {
	Key         ed25519.PrivateKey
	Host        host.Host // nil if Run is never called
	Store       *store.Store
	Docs        Library
	Logger      *slog.Logger
	NameSizeMax int // of a device's name, in bytes
}

// Device is this device's part in its person. It is safe for concurrent use. Its locks are taken in the order turn, a
// document's, mu; so the methods without a context may be called under a document's lock.
type Device struct {
	o    Options
	self commit.Author
	turn lock.Mutex    // held while the link changes, and while documents are shared or fetched
	wake chan struct{} // a token when touched has grown

	mu      sync.Mutex // guards the following
	own     store.Link
	all     map[commit.Author]store.Link // with those of other keys, which a restore brings
	touched map[commit.ID]bool           // private documents that have changed since the last pass
}

// Open reads the device's link. It uses no document yet.
func Open(ctx context.Context, o Options) (*Device, error) {
	all, err := o.Store.Links(ctx)
	self := commit.AuthorOf(o.Key)
	return &Device{
		o: o, self: self, wake: make(chan struct{}, 1),
		own: all[self], all: all, touched: make(map[commit.ID]bool),
	}, err
}

// Person returns the label of this device's person; zero for a device that was never linked.
func (l *Device) Person() commit.Person { return l.get().Person }

// IsLinked reports whether this device has an index.
func (l *Device) IsLinked() bool { return l.get().Index != commit.ID{} }

// Wake makes Run repeat a failed pass now.
func (l *Device) Wake() { notify.Send(l.wake) }

// Touch notes that a document is new, or has new commits. It does not block.
func (l *Device) Touch(doc commit.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.own.Index != (commit.ID{}) {
		l.touched[doc] = true
		l.Wake()
	}
}

// inTurn calls f while it holds the turn.
func (l *Device) inTurn(ctx context.Context, f func() error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := l.turn.Take(ctx); err != nil {
		return err
	}
	defer l.turn.Unlock()
	return f()
}

// withIndex calls f with the turn and the index, which is nil if this device is not linked.
func (l *Device) withIndex(ctx context.Context, f func(*index) error) error {
	return l.inTurn(ctx, func() error {
		x, err := l.index(ctx)
		if err != nil {
			return err
		}
		return f(x)
	})
}

// IsIndex reports whether the document is an index.
func (l *Device) IsIndex(id commit.ID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, link := range l.all {
		if slices.Contains(link.Hidden, id) {
			return true
		}
	}
	return false
}

func (l *Device) get() store.Link {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.own
}

// putLink replaces a device's link. The caller holds the turn.
func (l *Device) putLink(ctx context.Context, device commit.Author, link store.Link) error {
	if err := l.o.Store.PutLink(context.WithoutCancel(ctx), device, link); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all[device] = link
	l.own = l.all[l.self]
	notify.Send(l.wake)
	return nil
}

// hide makes an index hidden before it is stored, and forgets the oldest one beyond the limit.
func (l *Device) hide(ctx context.Context, id commit.ID) error {
	link := l.get()
	if slices.Contains(link.Hidden, id) {
		return nil
	}
	// Failed attempts to link leave IDs without documents.
	link.Hidden = slices.DeleteFunc(slices.Clone(link.Hidden), func(id commit.ID) bool { return l.o.Docs.Find(id) == nil })
	if len(link.Hidden) >= hiddenMax {
		oldest := slices.IndexFunc(link.Hidden, func(id commit.ID) bool { return id != link.Index })
		if err := l.forgetID(ctx, link.Hidden[oldest]); err != nil {
			return err
		}
		link.Hidden = slices.Delete(link.Hidden, oldest, oldest+1)
	}
	link.Hidden = append(link.Hidden, id)
	return l.putLink(ctx, l.self, link)
}

func (l *Device) forgetID(ctx context.Context, id commit.ID) error {
	if d := l.o.Docs.Find(id); d != nil {
		return d.Forget(ctx)
	}
	return nil
}

// adopt makes a hidden document this device's index.
func (l *Device) adopt(ctx context.Context, index commit.ID, person commit.Person) error {
	link := l.get()
	link.Index, link.Person = index, person
	return l.putLink(ctx, l.self, link)
}
