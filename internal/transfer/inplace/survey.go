package inplace

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
)

// Empty reports whether the store is known to have no references.
func (s *Store) Empty() bool {
	t, err := s.totals()
	return t.Paths == 0 && err == nil
}

// Count returns the number of paths that hold leaves, and the bytes of the distinct leaves.
func (s *Store) Count() (files int, bytes int64) {
	t, _ := s.totals() // only statistics
	return int(t.Paths), t.Bytes
}

func (s *Store) totals() (t totals, _ error) {
	err := s.view(func() error {
		t = totals{s.saved.Paths + s.unsaved.Paths - s.both.Paths, s.saved.Bytes + s.unsaved.Bytes - s.both.Bytes}
		return nil
	})
	return t, err
}

// Uncopied reports whether c has a reference and no copy.
func (s *Store) Uncopied(ctx context.Context, c cid.Cid) bool {
	return s.Refers(c) && s.LacksCopy(ctx, c)
}

// LacksCopy reports whether c is known to have no copy.
func (s *Store) LacksCopy(ctx context.Context, c cid.Cid) bool {
	_, err := s.o.Copies.Size(ctx, c)
	return errors.Is(err, block.ErrNotFound)
}

// HasCopy reports whether c has a copy.
func (s *Store) HasCopy(ctx context.Context, c cid.Cid) (bool, error) {
	_, err := s.o.Copies.Size(ctx, c)
	if errors.Is(err, block.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// Known returns a view whose Size counts a reference as present while its file is away. Access control needs that:
// a private block that lost its label would be public when its disk came back.
func (s *Store) Known() blockstore.Store { return known{s} }

type known struct{ *Store }

// Size asks for a copy first. That index is cached while it is read heavily, and the one of the references is not.
func (k known) Size(ctx context.Context, c cid.Cid) (int, error) {
	size, copyErr := k.o.Copies.Size(ctx, c)
	if copyErr == nil {
		return size, nil
	}

	r, err := k.anyRef(c)
	if err != nil {
		return 0, err
	}
	if r != nil {
		return r.blockSize(), ctx.Err()
	}
	return 0, copyErr
}

// Survey describes the files on which some blocks depend. The zero value is empty.
type Survey struct {
	Path     string       // of the one file, or of the folder that holds all
	Bytes    int64        // of the leaves
	Files    int          // paths
	Copied   int64        // bytes of further leaves, which have both a reference and a copy
	Problems []*FileError // one for each file that lacks a leaf

	seen   map[string]bool  // paths; true if among Problems
	broken map[string]error // by the file's ID
}

// CountCopy adds a block with a reference and a copy to v.
func (s *Store) CountCopy(v *Survey, c cid.Cid) {
	if r, _ := s.anyRef(c); r != nil {
		v.Copied += int64(r.size)
	}
}

// Inspect adds a block with a reference to v. It reads only files whose attributes have changed since they were added.
func (s *Store) Inspect(v *Survey, c cid.Cid) {
	if v.seen == nil {
		v.seen, v.broken = make(map[string]bool), make(map[string]error)
	}

	// Find a file that holds the leaf. If none does, the first that was tried stands for it, with its problem. A file
	// that has failed once is not checked again.
	var best *ref
	var problem *FileError
	err := s.try(c, block.ErrNotFound, func(r *ref) error {
		err := v.broken[r.file.id]
		if err == nil {
			err = r.check()
		}
		if err == nil {
			best, problem = r, nil
			return nil
		}
		v.broken[r.file.id] = err
		if best == nil {
			best = r
			errors.As(err, &problem)
		}
		return err
	})
	if best == nil {
		// The references could not be read, so the path is unknown, and the CID takes its place.
		if !errors.Is(err, block.ErrNotFound) && len(v.Problems) == 0 {
			v.Problems = append(v.Problems, &FileError{Path: c.String(), Cause: err})
		}
		return
	}

	// Each path is counted once, and reported once.
	path := best.file.Path()
	reported, seen := v.seen[path]
	v.Bytes += int64(best.size)
	if !seen {
		v.Files++
		v.Path = commonPath(v.Path, path)
	}
	v.seen[path] = reported || problem != nil
	if !reported && problem != nil {
		v.Problems = append(v.Problems, problem)
	}
}

// commonPath returns the longest path that is, or holds, both a and b. An empty a does not count.
func commonPath(a, b string) string {
	if a == "" {
		return b
	}
	for !within(b, a) && a != filepath.Dir(a) {
		a = filepath.Dir(a)
	}
	return a
}

// within reports whether path is dir, or lies below it.
func within(path, dir string) bool {
	const sep = string(filepath.Separator)
	rest, ok := strings.CutPrefix(path, strings.TrimSuffix(dir, sep))
	return ok && (rest == "" || strings.HasPrefix(rest, sep))
}
