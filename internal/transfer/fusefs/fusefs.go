// Package fusefs shows content as a read-only folder, through FUSE. Read mount.go first, which mounts and follows the
// versions; tree.go answers the kernel's questions about names, and chunks.go its reads.
//
// The file system runs in the process of the user who mounts it, and asks a [Source], which may be a daemon. So a path
// gives a daemon no access, and a mount outlasts its restart.
//
// Invariants: an open file has the bytes of one CID, or fails. No request waits for content longer than the timeout. No
// symbolic link leads out of the mount.
package fusefs

import (
	"context"
	"errors"
	"io"
	"iter"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/unixfs"
)

// TimeoutDefault is that of Options.Timeout.
const TimeoutDefault = 30 * time.Second

// Errors of Mount.
var (
	// ErrNoFUSE means that this system cannot mount. The whole error says what to install.
	ErrNoFUSE = errors.New("FUSE is not available")
	// ErrNotEmpty means that the mount would hide files, or another mount.
	ErrNotEmpty = errors.New("not an empty folder")
)

// Options configure a mount. The zero value works.
type Options struct {
	// Timeout is how long a read or a listing waits for its next piece, before it fails with EIO. Default: 30 s.
	Timeout time.Duration
	// OnVersion is called once the folder shows a root: the first, and each later version. Default: none.
	OnVersion func(root cid.Cid)
	// OnError gets the cause of each failed request, since the reader learns only a number. It is called concurrently.
	// Default: none.
	OnError func(error)
}

// A Source is a node, as a mount uses it. Its calls wait for a lost sender as long as their context's patience says.
type Source interface {
	Content
	Roots
}

// Content reads below a root.
type Content interface {
	// Stat describes an entry. If there is none, the error is from NoEntry.
	Stat(ctx context.Context, p unixfs.Path) (unixfs.Link, error)
	List(ctx context.Context, p unixfs.Path) iter.Seq2[unixfs.Link, error]
	ReadLink(ctx context.Context, p unixfs.Path) (string, error)
	// Read returns up to length bytes of a file, and fetches no others.
	Read(ctx context.Context, p unixfs.Path, offset, length int64) (io.ReadCloser, error)
}

// Roots finds and keeps the roots of a reference.
type Roots interface {
	// OpenTicket returns the newest root of a ticket.
	OpenTicket(ctx context.Context, ticket string) (cid.Cid, error)
	// Newest returns that of a name.
	Newest(ctx context.Context, name string) (cid.Cid, error)
	// Follow yields the roots of a live ticket or a name, until an error.
	Follow(ctx context.Context, ref string) iter.Seq2[cid.Cid, error]
	// Hold keeps the stored blocks below root from garbage collection, but not from eviction, until ctx ends.
	Hold(ctx context.Context, root cid.Cid)
}

// NoEntry marks the error for a path that its tree does not have, as opposed to one whose blocks cannot be had.
func NoEntry(err error) error { return noEntryError{err} }

type noEntryError struct{ error }

func (e noEntryError) Unwrap() error { return e.error }
