package rpc

import (
	"archive/tar"
	"bufio"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"io/fs"
	"math"
	"path"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/transfer/archive"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// archiveBufferSize joins the headers and small files of a tar into fewer chunks of the answer.
const archiveBufferSize = 64 << 10

func (s *server) readCommands() map[string]command {
	const arg = "ipfs-path"
	return map[string]command{
		"cat": {run: s.cat, arg: arg, argsMin: 1, argsMax: many, body: bodyArgs, ints: "offset|o length|l"},
		"get": {run: s.get, arg: arg, argsMin: 1, argsMax: 1, body: bodyArgs, bools: "archive|a compress|C", ints: "compression-level|l"},
		"ls":  {run: s.ls, arg: arg, argsMin: 1, argsMax: many, body: bodyArgs, bools: "resolve-type size stream|s"},
		"refs": {run: s.refs, arg: arg, argsMin: 1, argsMax: many, body: bodyArgs,
			bools: "edges|e unique|u recursive|r", ints: "max-depth", texts: "format"},
		"refs/local": {run: s.refsLocal},
		"resolve":    {run: s.resolvePath, arg: "name", argsMin: 1, argsMax: 1, body: bodyArgs, bools: "recursive|r"},
	}
}

// span is a part of a file.
type span struct {
	file           unixfs.Link
	from           block.Getter
	options        unixfs.FileOptions
	offset, length int64
}

// cat sends a range of the files' concatenation. Its type is never sniffed: a page must not run at this origin.
func (s *server) cat(ctx context.Context, c *call) error {
	offset, left := c.int("offset", 0), c.int("length", math.MaxInt64)
	if offset < 0 {
		return errors.New("cannot specify negative offset")
	}
	if left < 0 {
		return errors.New("cannot specify negative length")
	}

	// All files are resolved before the first byte is sent. So the header has the total length, and a bad argument
	// still gets an error status.
	g := s.node.Session(ctx)
	var spans []span
	var total int64
	for _, arg := range c.args {
		at, err := s.resolve(ctx, g, arg)
		if err != nil {
			return err
		}
		from, options, release := adapter.Of(s.node).ReadOnce(g, at.cid)
		defer release()
		if len(c.args) == 1 {
			g.Stream(at.cid, offset == 0 && !c.has("length"))
		}
		file, err := unixfs.Stat(ctx, g, at.cid)
		if err != nil {
			return err
		}
		if file.Type == unixfs.TypeDir {
			return errors.New("this dag node is a directory")
		}

		// The file uses up its part of the offset and of the length, and the rest applies to the next files.
		skip := min(offset, int64(file.Size))
		take := min(left, int64(file.Size)-skip)
		spans, offset, left, total = append(spans, span{file, from, options, skip, take}), offset-skip, left-take, total+take
	}

	w := c.stream("text/plain", total)
	for _, part := range spans {
		if err := part.copy(ctx, w); err != nil {
			return err
		}
	}
	return nil
}

// copy writes the span's bytes to w, for cat. The content of a symlink is its target.
func (s span) copy(ctx context.Context, w io.Writer) error {
	if s.length == 0 {
		return nil
	}
	if s.file.Type == unixfs.TypeSymlink {
		target, err := symlinkTarget(ctx, s.from, s.file)
		if err == nil {
			_, err = io.WriteString(w, target[s.offset:][:s.length])
		}
		return err
	}
	f, err := unixfs.OpenWith(ctx, s.from, s.file.Cid, s.options)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.Seek(s.offset, io.SeekStart); err != nil {
		return err
	}
	if s.offset+s.length == int64(s.file.Size) {
		_, err = f.WriteTo(w) // hands over whole blocks
		return err
	}
	f.ReadAheadUntil(s.offset + s.length)
	_, err = io.CopyN(w, f, s.length)
	return err
}

func symlinkTarget(ctx context.Context, g block.Getter, l unixfs.Link) (string, error) {
	b, err := g.Get(ctx, l.Cid)
	if err != nil {
		return "", err
	}
	n, err := codec.Decode(b)
	return string(n.Data), err
}

// get sends a tar whose top has the last name of the path. With compress and without archive, it sends one file.
func (s *server) get(ctx context.Context, c *call) error {
	compress, level := c.bool("compress", false), c.int("compression-level", gzip.DefaultCompression)
	if compress && c.has("compression-level") && (level < 1 || level > 9) {
		return errors.New("compression level must be between 1 and 9")
	}

	p, err := s.parsePath(ctx, c.args[0])
	if err != nil {
		return err
	}
	tree, err := s.node.Get(ctx, p)
	if err != nil {
		return err
	}
	defer tree.Close()
	top, err := tree.Next()
	if err != nil {
		return err
	}

	// The size is for the client's progress bar. It is that of the content, not that of the answer.
	name, size := path.Base(path.Clean(c.args[0])), int64(top.Size)
	if top.Type == unixfs.TypeDir {
		size = s.sizeBelow(ctx, top.Link)
	}

	if !compress {
		out := bufio.NewWriterSize(c.stream("application/x-tar", size), archiveBufferSize)
		if err := writeTar(out, tree, top, name); err != nil {
			return err
		}
		return out.Flush()
	}

	out, _ := gzip.NewWriterLevel(c.stream("application/gzip", size), int(level)) // the level was checked
	switch {
	case c.bool("archive", false):
		err = writeTar(out, tree, top, name)
	case top.Type == unixfs.TypeDir:
		err = errors.New("file is not regular")
	default:
		_, err = tree.WriteTo(out)
	}
	if err != nil {
		return err
	}
	return out.Close()
}

// sizeBelow returns the bytes of a folder's blocks as it claims them, for a progress bar; -1 if unknown.
func (s *server) sizeBelow(ctx context.Context, dir unixfs.Link) int64 {
	if b, err := s.node.Local().Get(ctx, dir.Cid); err == nil {
		if n, err := codec.Decode(b); err == nil {
			return int64(n.Tsize(b.Size()))
		}
	}
	return -1
}

// writeTar writes root and the entries after it, with Kubo's names, modes and times.
func writeTar(w io.Writer, tree *node.Tree, root *unixfs.Entry, top string) error {
	now := time.Now().Truncate(time.Second)
	return archive.WriteTar(w, tree, root, func(e archive.Entry, h *tar.Header) error {
		h.Name, h.Mode = path.Join(top, e.Path), cmp.Or(unixMode(e.Mode), int64(e.UsualMode()))
		if e.Type == unixfs.TypeSymlink {
			h.Mode = 0o777
		}
		if e.ModTime.IsZero() {
			h.ModTime = now
		}
		return nil
	})
}

func unixMode(mode fs.FileMode) int64 {
	bits := int64(mode.Perm())
	for i, flag := range []fs.FileMode{fs.ModeSticky, fs.ModeSetgid, fs.ModeSetuid} {
		if mode&flag != 0 {
			bits |= 0o1000 << i
		}
	}
	return bits
}
