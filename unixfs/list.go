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

// A Describer returns the type, size, mode and time of those entries that it can describe without their blocks.
// It must be safe for concurrent use.
type Describer func(ctx context.Context, entries []Link) map[cid.Cid]Link

// ListDescribed is like List, but fetches only the entries that describe leaves out.
func ListDescribed(ctx context.Context, g block.Getter, c cid.Cid, describe Describer) iter.Seq2[Link, error] {
	return func(yield func(Link, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		grow := func(p place, b block.Block) (grown, error) {
			described := describe(ctx, unknownEntries(p, b))
			return growList(p, b, func(child *place) {
				onlyStat(child)
				if l, ok := described[child.cid]; ok {
					l.Name = child.link.Name
					child.link, child.known = l, true
				}
			})
		}
		for l, err := range list(ctx, g, c, grow) {
			if !yield(l, err) {
				cancel() // the walk waits for describe
				return
			}
		}
	}
}

// unknownEntries returns the entries in a directory's block that List would fetch.
func unknownEntries(p place, b block.Block) (entries []Link) {
	if p.kind == kindStat {
		return nil
	}
	g, err := growStat(p, b)
	if err != nil {
		return nil // the listing reports it
	}
	for range g.links {
		if child, err := g.next(); err == nil && child.kind == kindStat && !child.known {
			entries = append(entries, child.link)
		}
	}
	return entries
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
				l := it.place.link
				if it.err == nil {
					l = it.grown.link
				}
				if !yield(l, it.err) {
					return
				}
			case it.err != nil:
				yield(Link{}, it.err)
				return
			}
		}
	}
}

// growStat expands a directory for List. Only dag-pb entries are fetched, and of those only the first block.
func growStat(p place, b block.Block) (grown, error) { return growList(p, b, onlyStat) }

// onlyStat turns the place of an entry into one that yields only its Link.
func onlyStat(child *place) {
	child.kind = kindStat
	child.known = child.cid.Type() != cid.DagProtobuf
	if child.cid.Type() == cid.Raw {
		child.link.Type, child.link.Size = TypeFile, child.link.Tsize
	}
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
