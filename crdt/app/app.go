// Package app is the one import of a collaborative app.
//
// [Open] starts a node. [Create], [Load] and [Join] return a [Doc], and [Doc.Invite] returns the ticket for Join.
// [Doc.Read] reads a document, [Doc.Update] edits it, and [Doc.Watch] follows it. A [Workspace] shares many documents
// with one invitation, and a [View] lists them.
//
// A document is a private Go value, which members edit online or offline, and which merges without a server:
//
//	type Board struct {
//		Cards app.List[Card]
//		Notes app.Text
//	}
//
// # Versions
//
// [Doc.Read] returns a value with its [Version]. [Doc.Edit] takes the version that the user was looking at, so
// positions and deletions refer to the content that the user saw, and edits that have arrived meanwhile stay intact.
// [Doc.Changes] yields the steps from one version to the next, and [Doc.Watch] just the latest value.
//
// # Values
//
// A document is a struct or a map, of these types, nested up to 32 levels deep:
//
//	Go type                              concurrent edits
//	bool, numbers, string, []byte, Blob  one wins
//	time.Time and other TextMarshalers   one wins
//	Counter                              add up
//	Text, or a string tagged ",text"     merge by character
//	struct, pointer, any                 merge by field
//	map, Map                             merge by key; a deletion wins over edits inside the entry
//	slice, array, List, Tree             merge by element; see List and Tree
//
// A collection of non-scalar values counts as three levels. Every read and edit copies Go maps and slices, while
// [List], [Tree] and [Map] cost only as much as the items that are used.
//
// A field's key is its name, unless a tag `doc:"key"`, or else `json:"key"`, gives another. `doc:"-"` skips a field.
// `doc:",was=old"` names an earlier key. The elements of a slice are recognized by their content; a field
// tagged `doc:",id"` identifies them exactly.
//
// Members may run different versions of an app. An edit keeps the fields that its type lacks. A value of the wrong type
// reads as zero, and stays until the field is set: see [Snapshot.Check]. [Doc.Migrate] moves data.
//
// # How it works
//
// This package and the control API share one layer above crdt/replica. Read doc.go first, then codec.go.
//
//  1. [replica.Doc.FollowPacked] passes the deltas of each step to internal/doc/doctree, which applies them to an immutable
//     tree (internal/doc/docvalue). Versions share their unchanged nodes, so up to a thousand stay in memory.
//     decode.go reads a tree as a Go value.
//  2. An edit is a changed copy of one version's tree. encode.go makes it from the Go value, as docvalue.Patch does
//     from the control API's operations. Both reuse every node that they do not change.
//  3. docvalue.Edit.Write compares the two trees, skipping shared nodes, and writes the difference.
//     [crdt.Text.SpliceAt] carries positions to the present. The same comparison of consecutive versions gives the
//     changes.
//  4. A collection is stored as ordinary maps and registers: each item has a mark of existence, a position and a
//     value.
package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/lifetime"
	"github.com/p2pnode/p2pnode/internal/doc/doctree"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
	"github.com/p2pnode/p2pnode/node"
)

// Errors to test for with [errors.Is].
var (
	// ErrType means that a document cannot hold a Go type.
	ErrType = errors.New("unsupported type")
	// ErrMismatch means that a stored value does not read as its field's type.
	ErrMismatch = errors.New("wrong type")
	// ErrValue means that a document cannot hold a value, such as NaN or a string that is not UTF-8.
	ErrValue = docvalue.ErrValue
	// ErrNotFound means that there is no such item or text.
	ErrNotFound = docvalue.ErrNotFound
	// ErrPosition means that an index or position is out of range.
	ErrPosition = crdt.ErrPosition
	// ErrCycle means that a move would put an item below itself.
	ErrCycle = docvalue.ErrCycle
	// ErrTooLarge means that an edit exceeds [EditSizeMax].
	ErrTooLarge = crdt.ErrFull
	// ErrVersion means that a version is malformed, has not arrived yet, was compacted away, or is partly void after a
	// member's removal.
	ErrVersion = doctree.ErrVersion
	// ErrNoUndo means that there is nothing to undo or redo.
	ErrNoUndo = doctree.ErrNoUndo
	// ErrRole means that this device's role does not permit a call.
	ErrRole = crdt.ErrRole
	// ErrUnknown means that this device has no such document.
	ErrUnknown = replica.ErrUnknown
	// ErrName means that a document's name is taken or invalid.
	ErrName = replica.ErrName
	// ErrTicket means that a text is not a valid ticket.
	ErrTicket = replica.ErrTicket
	// ErrRedeemed means that a ticket is used, expired or withdrawn.
	ErrRedeemed = replica.ErrRedeemed
	// ErrRemoved accompanies ErrRole on a device that was removed from the document.
	ErrRemoved = replica.ErrRemoved
	// ErrCut means that a role would restore edits that a removal with a cut has voided.
	ErrCut = replica.ErrCut
	// ErrOffline means that a call needs the network.
	ErrOffline = replica.ErrOffline
	// ErrNoKeeper means that a document has no keeper, or that a peer is none.
	ErrNoKeeper = replica.ErrNoKeeper
	// ErrPresenceLimit means that a session's state is too large, or that the device has too many sessions.
	ErrPresenceLimit = replica.ErrPresenceLimit
	// ErrClosed means that the App or Doc is closed.
	ErrClosed = replica.ErrClosed
)

// Limits, in bytes.
const (
	// EditSizeMax limits one edit. Each value that it writes counts about 40 bytes besides its key and content.
	EditSizeMax = crdt.TransactionSizeMax
	// ScalarSizeMax limits a string or []byte. Use a [Text] or an attachment for more.
	ScalarSizeMax = docvalue.ScalarSizeMax
)

// Options configure an App. With the zero value, members meet on a local network or at a public address. For the other
// settings of a node, open it yourself and call [On].
type Options struct {
	// Network is a name that all members must share. Default: "p2pnode".
	Network string
	// Listen holds the multiaddrs to listen on. Default: TCP and QUIC on all interfaces.
	Listen []string
	// Bootstrap holds the multiaddrs, with /p2p/ID, of the network's bootstrap peers and relays.
	Bootstrap []string
	// NoMDNS disables peer discovery on the local network.
	NoMDNS bool
	// Internet makes members behind NAT meet through the public IPFS network, which learns nothing of the content.
	Internet bool
	// Keepers holds the multiaddrs, with /p2p/ID, of always-on peers that store and forward each new document without
	// reading it. [Create] fails if one refuses; an unreachable one is added when it answers. See also [Doc.AddKeeper].
	Keepers []string
	// FetchAttachments fetches every attachment in the background, so that it opens while its author is away. Default:
	// only the parts that are read.
	FetchAttachments bool
	// AutoCompact drops the old history of documents, with its versions and authors, 30 days after all writers have
	// agreed. Set it on every device, and see [Status] for what holds it up. Default: all history stays.
	AutoCompact bool
	// Recovery is the card of the recovery key for new documents, from "p2pnode doc recovery-key". Default: a new key
	// for each, which [Doc.RecoveryKey] returns.
	Recovery string
	// Logger receives the node's log. Default: discarded.
	Logger *slog.Logger
}

// App is one device with its documents. It is safe for concurrent use.
type App struct {
	node     *node.Node
	docs     *replica.Replica
	owned    bool   // Close closes the node
	unserve  func() // ends the answers to commands; nil without them
	internet bool
	keepers  []peer.AddrInfo
	recovery *commit.Card
	build    string // see ViewOptions.Version
}

// Open starts a node that keeps its key and documents in the folder dir, or in memory for "". The App must be closed.
//
// While it is open, the user's p2pnode commands that only read work on dir, such as doctor and workspace status: see
// [control.ServeApp]. An app that wants none opens the node itself, and calls [On].
func Open(ctx context.Context, dir string, o Options) (_ *App, err error) {
	a := &App{owned: true, internet: o.Internet, build: identifyBuild()}
	for _, addr := range o.Keepers {
		keeper, err := parsePeer("keeper address", addr)
		if err != nil {
			return nil, err
		}
		a.keepers = append(a.keepers, keeper)
	}
	if o.Recovery != "" {
		card, err := commit.ParseCard(o.Recovery)
		if err != nil {
			return nil, fmt.Errorf("read Options.Recovery: %w", err)
		}
		a.recovery = &card
	}
	a.node, err = node.Open(ctx, node.Options{
		Repo: dir, Network: o.Network, Listen: o.Listen, Bootstrap: o.Bootstrap, NoMDNS: o.NoMDNS, Internet: o.Internet,
		FetchAttachments: o.FetchAttachments, FreeAttachments: true, AutoCompact: o.AutoCompact, Logger: o.Logger,
	})
	if err != nil {
		return nil, err
	}
	if a.docs, err = a.node.Docs(); err != nil {
		return nil, errors.Join(err, a.node.Close())
	}
	if dir == "" {
		return a, nil
	}

	// The app works without its socket, which a sandbox may forbid.
	a.unserve, err = control.ServeApp(a.node, dir)
	if err != nil && o.Logger != nil {
		o.Logger.Info("commands cannot read this repo while the app runs", "err", err)
	}
	return a, nil
}

// On returns an App on a node that the caller has opened and will close. Set its node.Options.FreeAttachments, or an
// emptied trash frees its space only in a garbage collection.
func On(n *node.Node) (*App, error) {
	if n == nil {
		return nil, lifetime.ErrZero
	}
	docs, err := n.Docs()
	if err != nil {
		return nil, err
	}
	return &App{node: n, docs: docs, build: identifyBuild()}, nil
}

// Close closes the node that Open has started, with all its documents. Edits that have returned are on disk.
func (a *App) Close() error {
	if !a.owned {
		return nil
	}
	if a.unserve != nil {
		a.unserve()
	}
	return a.node.Close()
}

// Node returns the node, for files, gossip and everything else that this package omits.
func (a *App) Node() *node.Node { return a.node }

// SetOnline stops or resumes the sync of all documents and their attachments. Edits work either way.
func (a *App) SetOnline(online bool) { a.docs.SetOnline(online) }

// Online reports whether documents sync.
func (a *App) Online() bool { return a.docs.Online() }

// Device returns this device's key, as in [Member], [Change] and [Presence].
func (a *App) Device() string { return a.docs.Author().String() }

// Card returns this device's contact card, for [Doc.InviteCard]. It holds no secret.
func (a *App) Card() string { return a.docs.Card().String() }

// Docs returns the names of this device's documents, or the ID of one without a name. [Load] takes either. The
// documents of a workspace have their names only there.
func (a *App) Docs() (names []string) { return namesOf(a.loadable()) }

// loadable returns the documents without the indexes of workspaces.
func (a *App) loadable() []*replica.Doc {
	return slices.DeleteFunc(a.docs.Docs(), (*replica.Doc).IsWorkspace)
}

func namesOf(docs []*replica.Doc) (names []string) {
	for _, d := range docs {
		if !d.IsKeeper() {
			names = append(names, cmp.Or(d.Name(), d.ID().String()))
		}
	}
	return names
}

// Forget deletes a document from this device, with any edits that no other has received.
func (a *App) Forget(ctx context.Context, nameOrID string) error { return a.docs.Forget(ctx, nameOrID) }

// ForgetIfSent is [App.Forget], but fails with an [UnsentError] if the document has other members or keepers, and none is
// known to have this device's edits and attachments.
func (a *App) ForgetIfSent(ctx context.Context, nameOrID string) error {
	return a.docs.ForgetIfSent(ctx, nameOrID)
}

// LinkDevice returns a ticket for [App.JoinDevice] on another device of the same person. From then on, both get each
// other's documents. The ticket is secret, and valid for 15 minutes.
func (a *App) LinkDevice(ctx context.Context) (ticket string, err error) {
	t, err := a.node.Link(ctx, node.LinkOptions{Internet: a.internet})
	if err != nil {
		return "", err
	}
	return t.String(), nil
}

// JoinDevice redeems a ticket from [App.LinkDevice]. The name describes this device to the others.
func (a *App) JoinDevice(ctx context.Context, ticket, name string) error {
	t, err := replica.ParseTicket(ticket)
	if err != nil {
		return err
	}
	return a.node.JoinLink(ctx, t, name)
}

// Device is one of a person's linked devices.
type Device struct {
	ID   string // its key, as [App.Device] returns it there
	Name string // from [App.JoinDevice]
}

// Devices returns the linked devices, this one included, sorted by ID.
func (a *App) Devices(ctx context.Context) (devices []Device, err error) {
	linked, err := a.docs.Linked(ctx)
	for _, d := range linked {
		devices = append(devices, Device{d.Device.String(), d.Name})
	}
	return devices, err
}

// Unlinked is the outcome of [App.Unlink]. It names documents as [App.Docs] does.
type Unlinked struct {
	Removed []string // the device was removed from these
	Remains []string // a higher role must remove it from these: see [Doc.Revoke]
	Missing []Blob   // as in [Revoked]
}

// Unlink ends the link with a device, such as a lost one. It gets no further documents, and is removed from those in
// which this device has a higher role. With its own ID, this device leaves the others and keeps its documents.
func (a *App) Unlink(ctx context.Context, device string) (Unlinked, error) {
	who, err := parseMember(device)
	if err != nil {
		return Unlinked{}, err
	}
	u, err := a.docs.Unlink(ctx, who)
	return Unlinked{namesOf(u.Removed), namesOf(u.Remains), u.Missing}, err
}
