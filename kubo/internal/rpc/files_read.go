package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/uri"
	"github.com/p2pnode/p2pnode/kubo/internal/mfs"
	"github.com/p2pnode/p2pnode/unixfs"
)

// filesSource resolves an argument that names content, such as /ipfs/CID/a. For a path in MFS it returns cid.Undef.
// As in Kubo, /ipfs/notes is such a path, since it has no CID.
func (s *server) filesSource(ctx context.Context, arg string) (cid.Cid, error) {
	namePath := strings.HasPrefix(arg, "/ipns/") && arg != "/ipns/"
	named := namePath || uri.Has(arg, "ipns")
	if !named && !strings.HasPrefix(arg, "/ipfs/") && !strings.HasPrefix(arg, "/ipld/") && !uri.Has(arg, "ipfs") {
		return cid.Undef, nil
	}
	p, err := s.parsePath(ctx, arg)
	if err != nil && !named && arg[0] == '/' {
		return cid.Undef, nil
	}
	if err != nil {
		return cid.Undef, err
	}
	return unixfs.Follow(ctx, s.node.Session(ctx), p)
}

// pathOrRoot returns the optional argument of a call.
func pathOrRoot(c *call) string {
	if len(c.args) == 0 {
		return "/"
	}
	return c.args[0]
}

// filesEntry is an entry of files/ls. Its Type is 0 for a file, unlike that of ls, and 1 for a folder.
type filesEntry struct {
	Name string
	Type int
	Size uint64
	Hash string
}

func (s *server) filesLs(ctx context.Context, c *call) error {
	long := c.bool("long", false)
	entries, err := s.filesOf(c).List(ctx, pathOrRoot(c), long)
	if err != nil {
		return err
	}
	var out struct{ Entries []filesEntry }
	for _, e := range entries {
		entry := filesEntry{Name: e.Name}
		if long {
			entry.Size, entry.Hash = e.Size, c.spell(e.Cid)
		}
		if e.Folder {
			entry.Type = 1
		}
		out.Entries = append(out.Entries, entry)
	}
	return c.reply(out)
}

type filesStatus struct {
	Hash           string
	Size           uint64
	CumulativeSize uint64
	Blocks         int
	Type           string
	WithLocality   bool   `json:",omitempty"`
	Local          bool   `json:",omitempty"`
	SizeLocal      uint64 `json:",omitempty"`
	Mtime          int64  `json:",omitempty"`
	MtimeNsecs     int    `json:",omitempty"`
	Mode           string `json:",omitempty"`
}

func (s *server) filesStat(ctx context.Context, c *call) error {
	var e mfs.Entry
	root, err := s.filesSource(ctx, c.args[0])
	if err == nil && root.Defined() {
		e, err = s.filesOf(c).StatCid(ctx, root)
	} else if err == nil {
		e, err = s.filesOf(c).Stat(ctx, c.args[0])
	}
	if err != nil {
		return err
	}
	out := filesStatus{Hash: c.spell(e.Cid), Size: e.Size, CumulativeSize: e.DAGSize, Blocks: e.Links, Type: "file"}
	if e.Folder {
		out.Type = "directory"
	}
	if e.Mode != 0 {
		out.Mode = fmt.Sprintf("%04o", uint32(e.Mode))
	}
	if !e.ModTime.IsZero() {
		out.Mtime, out.MtimeNsecs = e.ModTime.Unix(), e.ModTime.Nanosecond()
	}
	out.WithLocality = c.bool("with-local", false)
	if out.WithLocality {
		if out.SizeLocal, out.Local, err = s.files.Stored(ctx, e.Cid); err != nil {
			return err
		}
	}
	return c.reply(out)
}

func (s *server) filesRead(ctx context.Context, c *call) error {
	if c.int("count", 0) < 0 {
		return errors.New("cannot specify negative 'count'")
	}
	err := s.filesOf(c).Read(ctx, c.args[0], c.int("offset", 0), c.int("count", -1), func(r io.Reader, size int64) error {
		_, err := io.Copy(c.stream("text/plain", size), r)
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w", c.args[0], err)
	}
	return err
}

func (s *server) filesFlush(ctx context.Context, c *call) error {
	root, err := s.filesOf(c).Flush(ctx, pathOrRoot(c))
	if err != nil {
		return err
	}
	return c.reply(struct{ Cid string }{c.spell(root)})
}
