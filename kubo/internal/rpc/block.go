package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

func (s *server) blockCommands() map[string]command {
	return map[string]command{
		"block/get":  {run: s.blockGet, arg: "cid", argsMin: 1, argsMax: 1, body: bodyArgs},
		"block/stat": {run: s.blockStat, arg: "cid", argsMin: 1, argsMax: 1, body: bodyArgs},
		"block/put":  {run: s.blockPut, argsMax: many, body: bodyFiles, bools: "pin", ints: "mhlen", texts: "cid-codec mhtype format|f"},
		"block/rm":   {run: s.blockRm, arg: "cid", argsMin: 1, argsMax: many, bools: "force|f quiet|q"},
	}
}

type blockStat struct {
	Key  string
	Size int
}

// blockAt returns the block at which a path ends.
func (s *server) blockAt(ctx context.Context, text string) (block.Block, error) {
	g := s.node.Session(ctx)
	at, err := s.resolve(ctx, g, text)
	if err != nil {
		return block.Block{}, err
	}
	return g.Get(ctx, at.cid)
}

func (s *server) blockGet(ctx context.Context, c *call) error {
	b, err := s.blockAt(ctx, c.args[0])
	if err == nil {
		_, err = c.stream("application/vnd.ipld.raw", -1).Write(b.RawData())
	}
	return err
}

func (s *server) blockStat(ctx context.Context, c *call) error {
	b, err := s.blockAt(ctx, c.args[0])
	if err != nil {
		return err
	}
	return c.reply(blockStat{c.spell(b.Cid()), b.Size()})
}

func (s *server) blockPut(ctx context.Context, c *call) error {
	prefix, err := blockPrefix(c.options)
	if err != nil {
		return err
	}
	var results []blockStat
	err = s.putBlocks(ctx, c, func(r io.Reader) (block.Block, error) {
		data, err := readAtMost(r, block.SizeMax)
		if err != nil {
			return block.Block{}, fmt.Errorf("read block: %w", err)
		}
		b, err := block.New(data, prefix)
		if err != nil {
			return b, err
		}
		if size := c.int("mhlen", -1); size != -1 && size != int64(b.Cid().Prefix().MhLength) {
			return b, unsupported(fmt.Sprintf("digests of %d bytes, only whole ones", size))
		}
		results = append(results, blockStat{c.spell(b.Cid()), b.Size()})
		return b, nil
	})
	if err != nil {
		return err
	}
	return emitAll(c, results)
}

// blockPrefix reads the options of block/put. format is the older form of cid-codec, and can ask for CIDv0.
func blockPrefix(o options) (p block.Prefix, err error) {
	name, format := cmp.Or(o.text("cid-codec", ""), "raw"), o.text("format", "")
	if format != "" && name != "raw" {
		return p, errors.New(`unable to use "format" (deprecated) and a custom "cid-codec" at the same time`)
	}
	switch p.V0 = format == "v0"; format {
	case "":
	case "v0", "protobuf":
		name = "dag-pb"
	case "cbor":
		name = "dag-cbor"
	default:
		name = format
	}
	code, err := parseCodec(name)
	if err != nil {
		return p, err
	}
	p.Codec = uint64(code)
	p.Hash, err = parseHash(o.text("mhtype", ""))
	return p, err
}

// putBlocks stores one block for each file of the call, and with the option pin pins the DAG below each. When it
// returns nil, all is on disk.
func (s *server) putBlocks(ctx context.Context, c *call, read func(io.Reader) (block.Block, error)) error {
	w := s.node.NewBlockWriter()
	defer w.Close()
	var cids []cid.Cid
	err := c.eachFile(func(r io.Reader) error {
		b, err := read(r)
		if err != nil {
			return err
		}
		cids = append(cids, b.Cid())
		return w.Put(ctx, b)
	})
	if err != nil {
		return err
	}
	if !c.bool("pin", false) {
		return w.Flush(ctx)
	}
	if err := w.Pin(ctx, "", cids...); !errors.Is(err, block.ErrNotFound) {
		return err
	}
	for _, root := range cids { // some linked blocks must be fetched
		if _, err := s.node.Pin(ctx, unixfs.Path{Root: root}, "", nil); err != nil {
			return err
		}
	}
	return nil
}

func (s *server) blockRm(ctx context.Context, c *call) error {
	cids, err := s.resolveAll(ctx, s.node.Session(ctx), c.args)
	if err != nil {
		return err
	}
	outcomes, err := s.node.RemoveBlocks(ctx, cids)
	if err != nil {
		return s.withhold(ctx, "gc --dry-run", err)
	}
	type removed struct {
		Hash  string
		Error string `json:",omitempty"`
	}
	var results []removed
	for i, err := range outcomes {
		switch r := (removed{Hash: c.spell(cids[i])}); {
		case errors.Is(err, node.ErrBlockKept):
			r.Error = "pinned: a pin, MFS or a running call needs it"
			results = append(results, r)
		case err != nil && !(errors.Is(err, block.ErrNotFound) && c.bool("force", false)):
			r.Error = explain(err)
			results = append(results, r)
		case !c.bool("quiet", false):
			results = append(results, r)
		}
	}
	return emitAll(c, results)
}
