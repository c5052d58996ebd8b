package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/kubo/internal/mfs"
)

// filesCommands are the calls of MFS. As in Kubo, all take the option flush.
func (s *server) filesCommands() map[string]command {
	const version, parents = "cid-version|cid-ver", "parents|p"
	commands := map[string]command{
		"files/ls":    {run: s.filesLs, arg: "path", argsMax: 1, bools: "long|l"},
		"files/stat":  {run: s.filesStat, arg: "path", argsMin: 1, argsMax: 1, bools: "with-local"},
		"files/read":  {run: s.filesRead, arg: "path", argsMin: 1, argsMax: 1, ints: "offset|o count|n"},
		"files/flush": {run: s.filesFlush, arg: "path", argsMax: 1},

		"files/write": {run: s.filesWrite, arg: "path", argsMin: 1, argsMax: 1, body: bodyFiles,
			bools: parents + " create|e truncate|t raw-leaves", ints: version + " offset|o count|n", texts: "hash"},
		"files/mkdir":  {run: s.filesMkdir, arg: "path", argsMin: 1, argsMax: 1, bools: parents, ints: version, texts: "hash"},
		"files/cp":     {run: s.filesCp, arg: "dest", argsMin: 2, argsMax: 2, bools: parents + " force"},
		"files/mv":     {run: s.filesMv, arg: "dest", argsMin: 2, argsMax: 2},
		"files/rm":     {run: s.filesRm, arg: "path", argsMin: 1, argsMax: many, bools: "recursive|r force"},
		"files/chcid":  {run: s.filesChcid, arg: "path", argsMin: 1, argsMax: 1, ints: version, texts: "hash"},
		"files/chmod":  {run: s.filesChmod, arg: "path", argsMin: 2, argsMax: 2},
		"files/touch":  {run: s.filesTouch, arg: "path", argsMin: 1, argsMax: 1, ints: "mtime mtime-nsecs"},
		"files/chroot": {run: s.filesChroot, arg: "cid", argsMax: 1, bools: "confirm"},
	}
	for name, cmd := range commands {
		cmd.bools += " flush|f"
		commands[name] = cmd
	}
	return commands
}

// filesOf returns MFS for a call. With the option offline it asks no peer.
func (s *server) filesOf(c *call) *mfs.FS {
	files := s.files.Flushing(c.bool("flush", true))
	if c.bool("offline", false) {
		return files.Offline()
	}
	return files
}

// filesFormat reads the options cid-version and hash. It returns nil if there is neither.
func filesFormat(c *call) (*cid.Prefix, error) {
	if !c.has("cid-version") && !c.has("hash") {
		return nil, nil
	}
	version, name := c.int("cid-version", 0), c.text("hash", "sha2-256")
	if version != 0 && version != 1 {
		return nil, fmt.Errorf("unknown CID version: %d", version)
	}
	if c.has("hash") {
		version = 1
	}
	code, known := multihash.Names[strings.ToLower(name)]
	if !known {
		return nil, fmt.Errorf("unrecognized hash function: %q", name)
	}
	if _, err := block.New(nil, block.Prefix{Codec: cid.DagProtobuf, Hash: code}); err != nil {
		return nil, err
	}
	return &cid.Prefix{Version: uint64(version), Codec: cid.DagProtobuf, MhType: code, MhLength: -1}, nil
}

func (s *server) filesWrite(ctx context.Context, c *call) (err error) {
	o := mfs.WriteOptions{Offset: c.int("offset", 0), Create: c.bool("create", false), Parents: c.bool("parents", false), Truncate: c.bool("truncate", false)}
	if o.Format, err = filesFormat(c); err != nil {
		return err
	}
	if c.has("raw-leaves") {
		o.RawLeaves = new(c.bool("raw-leaves", false))
	}
	if c.int("count", 0) < 0 {
		return errors.New("cannot have negative byte count")
	}
	r, err := c.firstFile()
	if err != nil {
		return err
	}
	if c.has("count") {
		r = io.LimitReader(r, c.int("count", 0))
	}
	return s.filesOf(c).Write(ctx, c.args[0], r, o)
}

func (s *server) filesMkdir(ctx context.Context, c *call) error {
	format, err := filesFormat(c)
	if err != nil {
		return err
	}
	return s.filesOf(c).Mkdir(ctx, c.args[0], c.bool("parents", false), format)
}

func (s *server) filesCp(ctx context.Context, c *call) error {
	src, dst, o := c.args[0], c.args[1], mfs.CopyOptions{Parents: c.bool("parents", false), Force: c.bool("force", false)}
	root, err := s.filesSource(ctx, src)
	switch {
	case err != nil:
		err = fmt.Errorf("cannot get node from path %s: %w", src, err)
	case root.Defined():
		err = s.filesOf(c).Link(ctx, root, path.Base(src), dst, o)
	default:
		err = s.filesOf(c).Copy(ctx, src, dst, o)
	}
	if err != nil {
		return fmt.Errorf("cp: %w", err)
	}
	return nil
}

// filesPut links the root of an add into MFS, for its option to-files. A dst that is empty or ends in a slash is
// a folder, in which the entry gets the upload's name. The caller keeps the blocks from collection until it returns.
func (s *server) filesPut(ctx context.Context, dst, name string, root cid.Cid) error {
	if name == "" {
		return errors.New("to-files: cannot add unnamed files to MFS")
	}
	if dst == "" {
		dst = "/"
	}
	if err := s.files.Link(ctx, root, path.Base(name), dst, mfs.CopyOptions{}); err != nil {
		return fmt.Errorf("to-files: %w", err)
	}
	return nil
}

func (s *server) filesMv(ctx context.Context, c *call) error {
	return s.filesOf(c).Move(ctx, c.args[0], c.args[1])
}

// filesRm continues after a path that fails. Its error names them all, whereas Kubo streams them before a late error.
func (s *server) filesRm(ctx context.Context, c *call) error {
	how := mfs.FileOnly
	if c.bool("force", false) {
		how = mfs.Forced
	} else if c.bool("recursive", false) {
		how = mfs.Recursive
	}
	var failed []error
	for _, p := range c.args {
		if err := s.filesOf(c).Remove(ctx, p, how); err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", p, err))
		}
	}
	return errors.Join(failed...)
}

func (s *server) filesChcid(ctx context.Context, c *call) error {
	format, err := filesFormat(c)
	if err != nil {
		return err
	}
	return s.filesOf(c).SetFormat(ctx, c.args[0], format)
}

func (s *server) filesChmod(ctx context.Context, c *call) error {
	mode, err := strconv.ParseUint(c.args[0], 8, 31)
	if err != nil {
		return fmt.Errorf("read the mode %.20q: it must be octal, such as 0644", c.args[0])
	}
	return s.filesOf(c).Chmod(ctx, c.args[1], fs.FileMode(mode))
}

func (s *server) filesTouch(ctx context.Context, c *call) error {
	mtime, nanos := time.Now(), c.int("mtime-nsecs", 0)
	if nanos < 0 {
		return errors.New("cannot have negative nanoseconds")
	}
	if seconds := c.int("mtime", 0); seconds != 0 {
		mtime = time.Unix(seconds, nanos)
	}
	return s.filesOf(c).Touch(ctx, c.args[0], mtime.UTC())
}

// filesChroot has no counterpart in Kubo's RPC: there the command needs a stopped daemon.
func (s *server) filesChroot(ctx context.Context, c *call) (err error) {
	if !c.bool("confirm", false) {
		return errors.New("files/chroot replaces all of MFS; add the option confirm")
	}
	root := cid.Undef
	if len(c.args) > 0 {
		if root, err = cid.Decode(c.args[0]); err != nil {
			return fmt.Errorf("invalid CID %.100q: %w", c.args[0], err)
		}
	}
	old, err := s.files.Chroot(ctx, root)
	if err != nil {
		return err
	}
	return c.reply(struct{ Message string }{fmt.Sprintf("The old root %s will be garbage collected unless pinned.\n", c.spell(old))})
}
