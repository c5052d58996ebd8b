package unixfs

import (
	"context"
	"errors"
	"io"
	"iter"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// List yields the entries of a plain or sharded directory in stored order. It prefetches each entry's first block for
// its type and size, except for raw leaves. An entry of another codec, such as dag-cbor, has TypeUnknown.
//
// An error yielded with a named link concerns only that entry, whose name is invalid or whose block was not found,
// and the listing continues. Any other error ends it.
func List(ctx context.Context, g block.Getter, c cid.Cid) iter.Seq2[Link, error] {
	return list(ctx, g, c, growStat)
}

// Names is like List, but does not fetch the entries: only Name, Cid and Tsize are set.
func Names(ctx context.Context, g block.Getter, c cid.Cid) iter.Seq2[Link, error] {
	return list(ctx, g, c, growName)
}

// list walks the directory c, whose blocks grow expands. The walk also yields the directory's own nodes, which have no
// name: they are skipped, and an error in one of them ends the listing.
func list(ctx context.Context, g block.Getter, c cid.Cid, grow func(place, block.Block) (grown, error)) iter.Seq2[Link, error] {
	return func(yield func(Link, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		o := WalkOptions{}.walk()
		o.grow = grow
		w := newWalk(ctx, g, rootPlace(c, kindEntry), o)
		defer w.wg.Wait()
		defer cancel()

		for {
			it, err := w.next()
			switch {
			case errors.Is(err, io.EOF):
				return
			case err != nil:
				yield(Link{}, err)
				return
			case it.place.link.Name != "":
				if !yield(it.entryLink(), it.err) {
					return
				}
			case it.err != nil:
				yield(Link{}, it.err)
				return
			}
		}
	}
}

// entryLink returns the link of an entry: completed from its block, or after an error as its parent has it.
func (it *item) entryLink() Link {
	if it.err != nil {
		return it.place.link
	}
	return it.grown.link
}

// growStat expands a directory for List. Only dag-pb entries are fetched, and of those only the first block.
func growStat(p place, b block.Block) (grown, error) { return growList(p, b, onlyStat) }

// onlyStat turns the place of an entry into one that yields only its Link.
func onlyStat(child *place) {
	child.kind = kindStat
	child.known = child.cid.Type() != cid.DagProtobuf
	if child.cid.Type() == cid.Raw {
		child.link.Type, child.link.Size = TypeFile, child.link.Tsize
		child.known = child.link.Tsize > 0 || isEmpty(child.cid) // a parent may leave the size out
	}
}

func isEmpty(c cid.Cid) bool {
	_, err := block.Verify(c, nil)
	return err == nil
}

// growName expands a directory for Names. No entry is fetched.
func growName(p place, b block.Block) (grown, error) {
	return growList(p, b, func(child *place) { child.known = true })
}

// growList is growUnixFS for a root that must be a directory. It applies change to the place of each entry.
func growList(p place, b block.Block, change func(entry *place)) (grown, error) {
	g, err := growUnixFS(p, b)
	if err != nil || p.kind == kindStat {
		return g, err
	}
	if p.kind == kindEntry && g.link.Type != TypeDir {
		return g, &NotDirError{Cid: p.cid, Path: "/ipfs/" + p.cid.String()}
	}

	next := g.next
	g.next = func() (place, error) {
		child, err := next()
		if child.kind == kindEntry {
			change(&child)
		}
		return child, err
	}
	return g, nil
}
