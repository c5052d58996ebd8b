package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

// fileProblemsMax bounds the answer of InPlace when a whole disk is away.
const fileProblemsMax = 1000

// openFiles puts the references into users' files on top of the blocks that are stored by value.
func (n *Node) openFiles(ctx context.Context, copies blockstore.Store) (err error) {
	n.files, err = inplace.Open(ctx, inplace.Options{Copies: copies, State: n.state, Indexes: n.indexes, Logger: n.log,
		Stored: func(c cid.Cid) { n.neighbours.Stored(c) },
		BeforeSave: func(context.Context) error {
			if n.readOnly {
				return ErrReadOnly
			}
			return nil
		}})
	return err
}

// fileInPlace is File for an add in place: the repo records where the leaves lie in the user's file, instead of copying
// them. r must therefore be an open file.
func (a *Adder) fileInPlace(ctx context.Context, path string, r io.Reader, mode fs.FileMode, mtime time.Time) (link unixfs.Link, err error) {
	ctx, end, err := a.begin(ctx)
	if err != nil {
		return link, fmt.Errorf("add file: %w", err)
	}
	defer end(&err)
	f, ok := r.(*os.File)
	if !ok || f == nil {
		return link, errors.New("add file in place: the reader is not an open file")
	}
	o := a.build
	o.Mode, o.ModTime = mode, mtime
	err = a.batch.files.File(f, func(to block.Putter, r io.Reader) (err error) {
		link, err = build.File(ctx, to, r, o)
		return err
	})
	if err == nil && path != "" {
		if err = a.tree.Add(path, link); err == nil {
			link, _ = a.tree.Find(path) // with its name
		}
	}
	if err != nil {
		return unixfs.Link{}, err
	}
	return link, nil
}

// InPlaceFiles describes the user's files that hold blocks of which the repo has no copy.
type InPlaceFiles struct {
	Path     string        `json:"path,omitempty"` // of the one file, or of the folder that holds all
	Files    int           `json:"files"`
	Bytes    int64         `json:"bytes"` // of those blocks
	Problems []FileProblem `json:"problems,omitempty"`

	// Copied counts the bytes that are both in such a file and in the repo. They are not among Bytes.
	Copied int64 `json:"copied,omitempty"`
}

// FileProblem is an in-place file that was changed or moved, or cannot be read.
type FileProblem struct {
	Path  string `json:"path"`
	Error string `json:"error"`
}

// InPlace describes the files on which the DAG below root depends, and lists up to 1,000 that cannot be served. It
// reads only files whose size or times have changed; Verify reads all.
func (n *Node) InPlace(ctx context.Context, root cid.Cid) (_ InPlaceFiles, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return InPlaceFiles{}, fmt.Errorf("check in-place files: %w", err)
	}
	defer call.End(&err)
	if !root.Defined() {
		return InPlaceFiles{}, fmt.Errorf("check in-place files: %w", block.ErrUndefined)
	}
	v, err := n.collector.FilesBelow(ctx, root)
	files := InPlaceFiles{Path: v.Path, Files: v.Files, Bytes: v.Bytes, Copied: v.Copied}
	for _, p := range v.Problems[:min(len(v.Problems), fileProblemsMax)] {
		files.Problems = append(files.Problems, FileProblem{Path: p.Path, Error: p.Cause.Error()})
	}
	return files, err
}

// CheckRoom fails with disk.ErrFull if a copy of size bytes cannot fit into the repo, even after eviction. samples, if
// any, are blocks spread evenly over those bytes: the share of them that the repo has is taken to need no space.
func (n *Node) CheckRoom(ctx context.Context, size int64, samples ...cid.Cid) error {
	return n.do(ctx, "store a copy", func(ctx context.Context) error { return n.collector.CheckRoom(ctx, size, samples) })
}
