package rpc

import (
	"context"
	"errors"
	"io/fs"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/unixfs"
)

type lsLink struct {
	Name, Hash string
	Size       uint64
	Type       codec.Type // 0 if unknown
	Target     string
	Mode       fs.FileMode
	ModTime    time.Time
}

type lsObject struct {
	Hash  string // the argument
	Links []lsLink
}

type lsOutput struct{ Objects []lsObject }

// ls lists the entries below each argument. With the option stream it sends each entry as an object of its own.
// Otherwise it collects up to resultsMax entries, and sends one object with each argument's entries sorted by name.
func (s *server) ls(ctx context.Context, c *call) error {
	g, stream := s.node.Session(ctx), c.bool("stream", false)
	var out lsOutput
	count := 0
	for _, arg := range c.args {
		at, err := s.resolve(ctx, g, arg)
		if err != nil {
			return err
		}
		defer g.Hold(at.cid)()

		object := lsObject{Hash: arg, Links: []lsLink{}}
		for entry, err := range entries(ctx, g, at.cid, c.bool("resolve-type", true) || c.bool("size", true)) {
			var l lsLink
			if err == nil {
				l, err = describe(ctx, g, c, entry)
			}
			switch count++; {
			case err != nil:
			case stream:
				err = c.emit(lsOutput{[]lsObject{{arg, []lsLink{l}}}})
			case count > resultsMax:
				err = errors.New("the listing is too long for one object; use the option stream")
			default:
				object.Links = append(object.Links, l)
			}
			if err != nil {
				return err
			}
		}

		slices.SortStableFunc(object.Links, func(a, b lsLink) int { return strings.Compare(a.Name, b.Name) })
		out.Objects = append(out.Objects, object)
	}

	if stream {
		return nil
	}
	return c.reply(out)
}

// entries yields the entries of a folder, and the links of any other block. With stat, it gets the first block of each.
func entries(ctx context.Context, g block.Getter, root cid.Cid, stat bool) iter.Seq2[unixfs.Link, error] {
	return func(yield func(unixfs.Link, error) bool) {
		b, err := g.Get(ctx, root)
		if err != nil {
			yield(unixfs.Link{}, err)
			return
		}

		list := unixfs.Names
		if stat {
			list = unixfs.List
		}
		if n, err := codec.Decode(b); err == nil && (n.Type == codec.TypeDir || n.Type == codec.TypeShard) {
			list(ctx, g, root)(yield)
			return
		}

		// The block is no folder. Of its children, only dag-pb nodes are read for stat.
		links, err := codec.Links(b)
		if err != nil {
			yield(unixfs.Link{}, err)
		}
		for _, l := range links {
			entry := unixfs.Link{Cid: l.Cid}
			if stat && l.Cid.Type() == cid.DagProtobuf {
				entry, err = unixfs.Stat(ctx, g, l.Cid)
			}
			entry.Name, entry.Tsize = l.Name, l.Tsize
			if !yield(entry, err) {
				return
			}
		}
	}
}

func describe(ctx context.Context, g block.Getter, c *call, entry unixfs.Link) (l lsLink, err error) {
	l = lsLink{Name: entry.Name, Hash: c.spell(entry.Cid), Size: entry.Size, ModTime: entry.ModTime}
	var kind fs.FileMode
	switch {
	case entry.Cid.Type() == cid.Raw:
		l.Type, l.Size = codec.TypeFile, entry.Tsize
	case entry.Type == unixfs.TypeFile:
		l.Type = codec.TypeFile
	case entry.Type == unixfs.TypeDir:
		l.Type, kind = codec.TypeDir, fs.ModeDir
	case entry.Type == unixfs.TypeSymlink:
		l.Type, kind = codec.TypeSymlink, fs.ModeSymlink
		l.Target, err = symlinkTarget(ctx, g, entry)
	}
	if entry.Mode != 0 {
		l.Mode = entry.Mode | kind
	}
	return l, err
}
