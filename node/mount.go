package node

import (
	"context"
	"errors"
	"io"
	"iter"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/transfer/fusefs"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Errors of Mount.
var (
	// ErrNoFUSE means that this system cannot mount. The whole error says what to install.
	ErrNoFUSE = fusefs.ErrNoFUSE
	// ErrNotEmpty means that a mount would hide files.
	ErrNotEmpty = fusefs.ErrNotEmpty
)

// MountOptions configure a mount: its Timeout for each piece of a read (default 30 s), and the functions OnVersion and
// OnError. The zero value works.
type MountOptions = fusefs.Options

// Mount shows ref as a read-only folder at dir, which must be empty or missing, on Linux or macOS. ref is a CID, a ticket
// or /ipns/NAME, each with an optional path. Only this process's user can read the folder, and only what is read is fetched.
// The mount of a live ticket or a name moves to each new version, while an open file keeps its own.
//
// It unmounts and returns when ctx or a live ticket ends, and returns nil if another program unmounts. The fetched blocks
// are safe from garbage collection until then, but a full storage evicts them.
//
// Read the folder from other processes: Go may deadlock when it maps or runs a file of its own mount. [Node.FS] serves this one.
func (n *Node) Mount(ctx context.Context, ref, dir string, o MountOptions) (err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return opError("mount", err)
	}
	defer call.End(&err)

	if onVersion := o.OnVersion; onVersion != nil {
		o.OnVersion = func(root cid.Cid) { call.Aside(func() { onVersion(root) }) }
	}
	return fusefs.Mount(ctx, mountSource{n}, ref, dir, o)
}

// mountSource is a node as a fusefs.Source.
type mountSource struct{ *Node }

func (s mountSource) Stat(ctx context.Context, path unixfs.Path) (unixfs.Link, error) {
	l, err := s.Node.Stat(ctx, path)
	if errors.As(err, new(*unixfs.NoLinkError)) || errors.As(err, new(*unixfs.NotDirError)) {
		err = fusefs.NoEntry(err)
	}
	return l, err
}

func (s mountSource) ReadLink(ctx context.Context, path unixfs.Path) (string, error) {
	return adapterAPI(s).ReadLink(ctx, path)
}

func (s mountSource) Read(ctx context.Context, path unixfs.Path, offset, length int64) (io.ReadCloser, error) {
	f, err := adapterAPI(s).OpenAsCache(ctx, path)
	if err != nil {
		return nil, err
	}
	if _, err := f.Seek(offset, io.SeekStart); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	f.ReadAheadUntil(offset + length)
	return struct {
		io.Reader
		io.Closer
	}{io.LimitReader(f, length), f}, nil
}

func (s mountSource) OpenTicket(ctx context.Context, ticket string) (cid.Cid, error) {
	share, err := s.Node.OpenTicket(ctx, ticket)
	return share.Cid, err
}

func (s mountSource) Newest(ctx context.Context, name string) (cid.Cid, error) {
	v, err := s.Node.Newest(ctx, name)
	return v.Cid, err
}

func (s mountSource) Follow(ctx context.Context, ref string) iter.Seq2[cid.Cid, error] {
	return func(yield func(cid.Cid, error) bool) {
		adapterAPI(s).FollowUnheld(ctx, ref)(func(v Version, err error) bool { return yield(v.Cid, err) })
	}
}

func (s mountSource) Hold(ctx context.Context, root cid.Cid) {
	defer adapterAPI(s).HoldAsCache(root)()
	<-ctx.Done()
}

// HoldAsCache keeps the stored blocks below root from garbage collection until release is called. A full storage still
// evicts their leaves.
func (n adapterAPI) HoldAsCache(root cid.Cid) (release func()) {
	return n.store.Stream(root, retain.StreamOptions{Cache: true}).Close
}

// FollowUnheld is Follow for a caller that holds the versions itself.
func (n adapterAPI) FollowUnheld(ctx context.Context, ref string) iter.Seq2[Version, error] {
	return admitSeq(ctx, n.Node, func(ctx context.Context, yield func(Version, error) bool) {
		if err := n.follow(ctx, ref, func(v Version) bool { return yield(v, nil) }); err != nil {
			yield(Version{}, opError("follow", err))
		}
	})
}
