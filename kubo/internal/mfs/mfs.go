// Package mfs implements MFS, the mutable folder of Kubo's files API, over a node. The same calls give the same CIDs
// as in Kubo, unless Kubo's result has the wrong bytes.
//
// The tree is immutable (tree.go), so a reader works on the root that it found. An edit copies the folders on its
// path. Then it stores them and swaps the root, or leaves them in memory for a later flush (draft.go). Edits take
// turns, but none waits for a client or a peer in its turn.
//
// Invariant: by default a change is on disk when its call returns. A call that fails changes nothing. A returned CID
// is stored. No private block is read.
package mfs

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/node"
)

// pathSizeMax bounds a path in bytes, as Linux does, and with it the depth of an edit.
const pathSizeMax = 4096

// FS is the MFS of a node. Its methods are safe for concurrent use. Paths begin with a slash. Errors have Kubo's words
// where clients compare them; a missing path is fs.ErrNotExist.
type FS struct {
	node    *node.Node // the public view
	offline bool
	noFlush bool
	*shared
}

type shared struct {
	recent recent
	turn   chan struct{} // full while an edit runs; guards the following field
	last   lastEdit

	mu      sync.Mutex               // guards the following fields
	draft   *draft                   // nil if all changes are flushed
	writing map[string]chan struct{} // by path; closed when the running Write ends
}

// New returns the MFS of n.
func New(n *node.Node) *FS {
	return &FS{node: n.Public(), shared: &shared{turn: make(chan struct{}, 1), writing: make(map[string]chan struct{})}}
}

// Offline returns the same MFS for calls that ask no peer.
func (f *FS) Offline() *FS {
	return &FS{node: f.node, offline: true, noFlush: f.noFlush, shared: f.shared}
}

// Flushing returns the same MFS for calls that flush or not. An unflushed change is visible at once, and survives
// collection and the node's Close, but not a crash. Only one MFS of a node may leave changes unflushed.
func (f *FS) Flushing(flush bool) *FS {
	return &FS{node: f.node, offline: f.offline, noFlush: !flush, shared: f.shared}
}

// session returns the reader of a call.
func (f *FS) session(ctx context.Context) *node.Session {
	if f.offline {
		return f.node.Local().(*node.Session)
	}
	return f.node.Session(ctx)
}

// clean returns the shortest form of a path, without a slash at its end.
func clean(p string) (string, error) {
	switch {
	case p == "":
		return "", errors.New("paths must not be empty")
	case p[0] != '/':
		return "", errors.New("paths must start with a leading slash")
	case len(p) > pathSizeMax:
		return "", fmt.Errorf("path of %d bytes exceeds the limit of %d", len(p), pathSizeMax)
	}
	return path.Clean(p), nil
}

// target cleans a destination. One that ends in a slash is a folder, and gets the name of the source.
func target(dst, name string) (string, error) {
	if strings.HasSuffix(dst, "/") {
		dst += name
	}
	return clean(dst)
}

// hold protects the stored blocks below c from collection until release is called.
func (f *FS) hold(c cid.Cid) (release func()) { return f.node.Local().(*node.Session).Hold(c) }

// snapshot returns the stored state, whose blocks stay until release is called.
func (f *FS) snapshot(ctx context.Context) (_ adapter.MFSRoot, release func(), _ error) {
	root, err := adapter.Of(f.node).MFSRoot(ctx)
	for err == nil {
		// A collection may have passed between the reading and the holding.
		held := root.Cid
		release = f.hold(held)
		root, err = adapter.Of(f.node).MFSRoot(ctx)
		if err == nil && root.Cid == held {
			return root, release, nil
		}
		release()
	}
	return root, nil, err
}

// lockPath waits for the running Write of a path.
func (l *shared) lockPath(ctx context.Context, p string) (unlock func(), _ error) {
	for {
		l.mu.Lock()
		ended, running := l.writing[p]
		if !running {
			ended = make(chan struct{})
			l.writing[p] = ended
		}
		l.mu.Unlock()
		if !running {
			return func() {
				l.mu.Lock()
				defer l.mu.Unlock()
				delete(l.writing, p)
				close(ended)
			}, nil
		}
		if !notify.Wait(ctx, ended) {
			return nil, context.Cause(ctx)
		}
	}
}
