package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

// Limits of symbolic links, as on Linux.
const (
	symlinksMax   = 40   // followed for one name
	targetSizeMax = 4096 // bytes
)

var (
	errSymlinkLoop = errors.New("too many levels of symbolic links")
	errOutsideRoot = fmt.Errorf("a symbolic link leads out of the root: %w", fs.ErrNotExist)
	errNotDir      = errors.New("not a directory")
)

// lastLink says whether lookUp follows a symbolic link that is the last element of the name.
type lastLink bool

const (
	followLast lastLink = true
	keepLast   lastLink = false
)

// lookUp resolves an io/fs name below root as a kernel does: a link's target is relative to the
// link's directory, and ".." is the parent of the directory that was reached, not of the name.
func lookUp(ctx context.Context, g block.Getter, root cid.Cid, name string, last lastLink) (unixfs.Link, error) {
	if !fs.ValidPath(name) {
		return unixfs.Link{}, fs.ErrInvalid
	}
	at, err := resolveStep(ctx, g, unixfs.Path{Root: root}, name != ".")
	if err != nil {
		return unixfs.Link{}, err
	}

	// rest holds the names that are still to be resolved, and parents the directories that lead to at.
	var parents []unixfs.Link
	rest := strings.Split(name, "/")
	for followed := 0; name != "." && len(rest) > 0; {
		step := rest[:stepLength(ctx, g, at.Cid, rest)]
		segment := step[0]
		rest = rest[len(step):]
		switch {
		case at.Type != unixfs.TypeDir:
			return unixfs.Link{}, errors.Join(fs.ErrNotExist, &unixfs.NotDirError{Cid: at.Cid, Path: at.Name})
		case segment == "" || segment == ".":
			continue
		case segment == ".." && len(parents) == 0:
			return unixfs.Link{}, errOutsideRoot
		case segment == "..":
			at, parents = parents[len(parents)-1], parents[:len(parents)-1]
			continue
		}

		next, err := resolveStep(ctx, g, unixfs.Path{Root: at.Cid, Segments: step}, len(rest) > 0)
		if errors.As(err, new(*unixfs.NoLinkError)) {
			err = errors.Join(fs.ErrNotExist, err)
		}
		if err != nil {
			return unixfs.Link{}, err
		}
		keepsLink := len(rest) == 0 && last == keepLast
		if next.Type != unixfs.TypeSymlink || keepsLink {
			at, parents = next, append(parents, at)
			continue
		}

		// The names of a symlink's target take the place of the link, and at stays its directory.
		followed++
		if followed > symlinksMax {
			return unixfs.Link{}, errSymlinkLoop
		}
		target, err := readTarget(ctx, g, next)
		if err != nil {
			return unixfs.Link{}, err
		}
		if target == "" || path.IsAbs(target) {
			return unixfs.Link{}, errOutsideRoot
		}
		rest = append(strings.Split(target, "/"), rest...)
	}

	at.Name = path.Base(name)
	return at, nil
}

// stepLength returns how many of names lead from c to the next block: one in a directory, and
// possibly more in a dag-cbor or dag-json record. Errors are left to resolveStep.
func stepLength(ctx context.Context, g block.Getter, c cid.Cid, names []string) int {
	if !codec.IsRecord(c) {
		return 1
	}
	b, err := g.Get(ctx, c)
	if err != nil {
		return 1
	}
	_, used, _ := codec.Follow(b, names)
	return max(1, used)
}

// resolveStep is unixfs.Resolve, but takes a record for a directory if more names follow.
func resolveStep(ctx context.Context, g block.Getter, p unixfs.Path, more bool) (unixfs.Link, error) {
	link, err := unixfs.Resolve(ctx, g, p)
	if e, ok := errors.AsType[*codec.CodecError](err); ok && more && codec.IsRecord(e.Cid) {
		return unixfs.Link{Cid: e.Cid, Type: unixfs.TypeDir}, nil
	}
	return link, err
}

// readTarget returns the target of a symbolic link.
func readTarget(ctx context.Context, g block.Getter, link unixfs.Link) (string, error) {
	if link.Type != unixfs.TypeSymlink {
		return "", fs.ErrInvalid
	}
	if link.Size > targetSizeMax {
		return "", fmt.Errorf("symbolic link with a target of %d bytes (limit %d)", link.Size, targetSizeMax)
	}
	w := unixfs.NewWalker(ctx, g, link.Cid, unixfs.WalkOptions{})
	defer w.Close()
	if _, err := w.Next(); err != nil {
		return "", err
	}
	target, err := io.ReadAll(w)
	return string(target), err
}
