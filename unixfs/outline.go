package unixfs

import (
	"context"
	"errors"
	"io"
	"iter"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// Piece is a block of a tree, as [Outline] finds it.
type Piece struct {
	Entry *Entry // that begins with this block; nil if the block continues a file
	Cid   cid.Cid
	Tsize uint64 // as its parent claims; 0 means not known
	// Unread means that the block was not fetched. Inside a file, its parent declares Size for it and all below it.
	// Of an unread entry only the path, name, CID and Tsize are known.
	Unread bool
	Size   uint64 // bytes of the file that come next
	Data   []byte // those bytes, or a symlink's target, unless Unread
}

// Outline yields the blocks of the tree below c in depth-first order, and fetches as few leaves as it can: no raw
// block but the root, no part of a file that is about as large as its content, and no entry for which skip is true.
// skip is called by one goroutine at a time. An error ends the sequence.
func Outline(ctx context.Context, g block.Getter, c cid.Cid, skip func(Entry) bool) iter.Seq2[Piece, error] {
	return OutlineWith(ctx, g, c, skip, WalkOptions{})
}

// OutlineWith is Outline with options.
func OutlineWith(ctx context.Context, g block.Getter, c cid.Cid, skip func(Entry) bool, options WalkOptions) iter.Seq2[Piece, error] {
	return func(yield func(Piece, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		o := options.walk()
		o.grow = growOutline(o.grow, skip)
		w := newWalk(ctx, g, rootPlace(c, kindEntry), o)
		defer w.wg.Wait()
		defer cancel()

		for {
			it, err := w.next()
			if errors.Is(err, io.EOF) {
				return
			}
			if err == nil {
				err = it.err
			}
			if err != nil {
				yield(Piece{}, err)
				return
			}
			if it.kind != kindShard && !yield(pieceOf(it), nil) {
				return
			}
		}
	}
}

func pieceOf(it *item) Piece {
	p := Piece{Cid: it.place.cid, Tsize: it.place.link.Tsize, Unread: it.place.known, Size: it.place.size}
	if !p.Unread {
		p.Size, p.Data = uint64(len(it.grown.data)), it.grown.data
	}
	if it.kind == kindEntry {
		p.Entry = &Entry{Path: it.place.path, Link: it.grown.link}
	}
	return p
}

// growOutline is grow, except that leaves and skipped entries count as known, so the walk does not fetch them.
func growOutline(grow func(place, block.Block) (grown, error), skip func(Entry) bool) func(place, block.Block) (grown, error) {
	return func(p place, b block.Block) (grown, error) {
		g, err := grow(p, b)
		next := g.next
		g.next = func() (place, error) {
			child, err := next()
			if err == nil {
				child.known = !child.mayBranch()
				if !child.known && child.kind == kindEntry {
					child.known = skip(Entry{Path: child.path, Link: child.link})
				}
			}
			return child, err
		}
		return g, err
	}
}
