// Package unixfs reads UnixFS files and directories from a block.Getter.
//
// Use [Open] to read a file, [List] to list a directory, [NewWalker] to read a whole tree, and [Fetch] to get every
// block of a DAG. [Resolve] follows a [Path], and [Diff] compares two trees. Package unixfs/build creates the DAGs.
//
// All readers share one ordered parallel walk (walk.go), which prefetches blocks across files and directories and
// delivers them in depth-first order. Its goroutines end with Close or the context. The package reads no clock.
// internal/unixfs/codec decodes single blocks, and internal/unixfs/shard locates HAMT entries.
//
// Invariant: no untrusted DAG causes unbounded allocation, an endless loop, or output that differs from what its
// nodes declare. Every count, size, depth and name is checked on arrival, and a violation is a *codec.FormatError
// that names the block.
//
// Sources: the UnixFS specification (https://specs.ipfs.tech/unixfs/).
package unixfs

import (
	"io/fs"
	"strings"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// Limits that apply to every DAG.
const (
	// FileDepthMax is the most levels of nodes in a file. Width 2 at depth 64 already overflows a size.
	FileDepthMax = 64
	// DirDepthMax is the deepest nesting of directories.
	DirDepthMax = 1024
	// PathSizeMax is the longest path in bytes from the root of a walk.
	PathSizeMax = 64 << 10
)

// Type is the kind of a Link's target.
type Type uint8

// The types. TypeDir covers plain and sharded directories.
const (
	TypeUnknown Type = iota
	TypeFile
	TypeDir
	TypeSymlink
)

// String returns the type as one lower-case word.
func (t Type) String() string {
	switch t {
	case TypeFile:
		return "file"
	case TypeDir:
		return "directory"
	case TypeSymlink:
		return "symlink"
	default:
		return "unknown"
	}
}

// Link describes a directory entry or a root.
type Link struct {
	Name    string      // "" for a root
	Cid     cid.Cid     //
	Tsize   uint64      // bytes of all blocks below, as the parent claims
	Size    uint64      // bytes of the file, or of the target of a symlink; 0 for directories
	Type    Type        //
	Mode    fs.FileMode // permission bits; 0 means not recorded
	ModTime time.Time   // zero means not recorded
}

// The block of an empty directory, and its SHA-256 digest.
const (
	emptyDir       = "\x0a\x02\x08\x01"
	emptyDirDigest = "\x59\x94\x84\x39\x06\x5f\x29\x61\x9e\xf4\x12\x80\xcb\xb9\x32\xbe\x52\xc5\x6d\x99\xc5\x96\x6b\x65\xe0\x11\x12\x39\xf0\x98\xbb\xef"
)

// EmptyDir returns the empty directory, QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn, if c has its multihash. Clients
// and health checks expect every IPFS node to have that block.
func EmptyDir(c cid.Cid) (block.Block, bool) {
	if !strings.HasSuffix(c.KeyString(), emptyDirDigest) {
		return block.Block{}, false
	}
	b, err := block.Verify(c, []byte(emptyDir))
	return b, err == nil
}
