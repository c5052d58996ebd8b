package unixfs

import (
	"fmt"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// malformed returns the error for a block that is invalid, or contradicts its parent's description.
func malformed(c cid.Cid, format string, args ...any) error {
	return &codec.FormatError{Cid: c, What: fmt.Sprintf(format, args...)}
}

// LimitError reports a well-formed DAG that exceeds the caller's limit.
type LimitError struct {
	What string // the limited quantity
	Max  uint64
}

func (e *LimitError) Error() string { return fmt.Sprintf("walk: more than %d %s", e.Max, e.What) }

// PathError reports an invalid content path.
type PathError struct{ Path, What string }

func (e *PathError) Error() string { return fmt.Sprintf("parse path %q: %s", e.Path, e.What) }

// NoLinkError reports a directory or record that lacks a link named in a path.
type NoLinkError struct {
	Cid  cid.Cid // the directory or record
	Name string  // the entry that is missing
	Path string  // the path up to and including it
}

func (e *NoLinkError) Error() string {
	return fmt.Sprintf("resolve %s: no link named %q under %s", e.Path, e.Name, e.Cid)
}

// NotDirError reports a path through, or a listing of, a node that is not a directory.
type NotDirError struct {
	Cid  cid.Cid
	Path string
}

func (e *NotDirError) Error() string { return fmt.Sprintf("%s (%s) is not a directory", e.Path, e.Cid) }

// NotFileError means that a directory or a symlink was opened as a file.
type NotFileError struct {
	Cid  cid.Cid
	Type Type
}

func (e *NotFileError) Error() string {
	return fmt.Sprintf("open %s: it is a %s, not a file", e.Cid, e.Type)
}
