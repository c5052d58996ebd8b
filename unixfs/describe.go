package unixfs

import (
	"context"
	"errors"
	"io"
	"iter"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
)

// A Describer returns the type, size, mode and time of those entries that it can describe without their blocks.
// It must be safe for concurrent use.
type Describer func(ctx context.Context, entries []Link) map[cid.Cid]Link

// ListDescribed is like List, but fetches only the entries that describe leaves out.
func ListDescribed(ctx context.Context, g block.Getter, c cid.Cid, describe Describer) iter.Seq2[Link, error] {
	return func(yield func(Link, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		grow := func(p place, b block.Block) (grown, error) { return growList(p, b, describe.entriesOf(ctx, p, b)) }
		for l, err := range list(ctx, g, c, grow) {
			if !yield(l, err) {
				cancel() // the walk waits for describe
				return
			}
		}
	}
}

// ListTree is ListDescribed for all entries below the directory c, in depth-first order. An error without a path ends
// the listing.
func ListTree(ctx context.Context, g block.Getter, c cid.Cid, describe Describer) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		o := WalkOptions{}.walk()
		o.grow = func(p place, b block.Block) (grown, error) {
			if g, err := growUnixFS(p, b); err != nil || (g.link.Type != TypeDir && p.path != "") {
				return grown{link: g.link}, err
			}
			settle := describe.entriesOf(ctx, p, b)
			return growList(p, b, func(child *place) {
				settle(child)
				child.kind = kindEntry // so that a directory is expanded
			})
		}
		w := newWalk(ctx, g, rootPlace(c, kindEntry), o)
		defer w.wg.Wait()
		defer cancel()

		for {
			it, err := w.next()
			switch {
			case errors.Is(err, io.EOF):
				return
			case err != nil:
				yield(Entry{}, err)
				return
			case it.place.link.Name != "":
				if !yield(Entry{Path: it.place.path, Link: it.entryLink()}, it.err) {
					return
				}
			case it.err != nil:
				yield(Entry{}, it.err)
				return
			}
		}
	}
}

// entriesOf describes the entries in a directory's block. It returns onlyStat for them, which spares the blocks of the
// described ones.
func (describe Describer) entriesOf(ctx context.Context, p place, b block.Block) func(entry *place) {
	described := describe(ctx, unknownEntries(p, b))
	return func(child *place) {
		onlyStat(child)
		if l, ok := described[child.cid]; ok {
			l.Name = child.link.Name
			child.link, child.known = l, true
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

// ResolveDescribed is like Resolve, but describes the target as ListDescribed would.
func ResolveDescribed(ctx context.Context, g block.Getter, p Path, describe Describer) (Link, error) {
	l, err := follow(ctx, g, p)
	if err != nil {
		return Link{}, err
	}
	at := place{cid: l.Cid, link: l}
	onlyStat(&at)
	if at.known {
		return at.link, nil
	}
	if described, ok := describe(ctx, []Link{l})[l.Cid]; ok {
		described.Name = l.Name
		return described, nil
	}
	return stat(ctx, g, l, p.String())
}
