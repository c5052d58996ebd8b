// Package build turns files and directories into UnixFS DAGs.
//
// Use [File] for one file and [Tree] for a directory. File splits its input into chunks, hashes them on all cores,
// and builds a balanced tree. A directory too large for one block is sharded into a HAMT. A [Profile] holds every
// parameter that affects the CID.
//
// Blocks go to a block.Putter in batches. The package reads no clock, and waits for its goroutines before returning;
// an unfinished Tree must be aborted.
//
// Invariant: the same Profile and content give the same root CID as Kubo. Package unixfs can read every DAG built
// here.
//
// Sources: the UnixFS specification (https://specs.ipfs.tech/unixfs/), IPIP-499 for the profiles.
package build

import (
	"context"
	"fmt"
	"io/fs"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Options configure a build. The zero value works.
type Options struct {
	Profile  Profile         // default V1_2025
	Mode     fs.FileMode     // permission bits to record; default 0, none
	ModTime  time.Time       // to record; default zero, none
	Progress func(bytes int) // called with each count of bytes read; default nil
	// BatchSize is the bytes of blocks that are collected for one Put; default 8 MiB.
	BatchSize int
	// NewChunk returns Profile.ChunkSize bytes of any content, into which a file is read. A raw leaf keeps them as its
	// data, so a caller who knows when its Putter is done with a leaf can reuse them. Default: new memory.
	NewChunk func() []byte
}

// Symlink stores a symbolic link to target. As in Kubo, only its modification time is recorded.
func Symlink(ctx context.Context, p block.Putter, target string, o Options) (unixfs.Link, error) {
	out := newBatch(p, o)
	l, err := buildSymlink(ctx, out, target, o)
	if err != nil {
		return unixfs.Link{}, err
	}
	if err := out.flush(ctx); err != nil {
		return unixfs.Link{}, fmt.Errorf("put symlink: %w", err)
	}
	return l, nil
}

func buildSymlink(ctx context.Context, out *batch, target string, o Options) (unixfs.Link, error) {
	n := codec.Node{Type: codec.TypeSymlink, Data: []byte(target), ModTime: o.ModTime}
	b, err := block.New(n.Encode(), o.Profile.orDefault().node())
	if err != nil {
		return unixfs.Link{}, err
	}
	l := unixfs.Link{
		Cid: b.Cid(), Tsize: uint64(b.Size()), Size: uint64(len(target)),
		Type: unixfs.TypeSymlink, ModTime: codec.RecordedTime(o.ModTime),
	}
	return l, out.add(ctx, b)
}
