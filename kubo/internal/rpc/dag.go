package rpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

// dagInputSizeMax bounds a value of dag/put, in bytes. JSON may be some times longer than the block that it becomes.
const dagInputSizeMax = 4 * block.SizeMax

func (s *server) dagCommands() map[string]command {
	return map[string]command{
		"dag/put":     {run: s.dagPut, argsMax: many, body: bodyFiles, bools: "pin", texts: "store-codec input-codec hash"},
		"dag/get":     {run: s.dagGet, arg: "ref", argsMin: 1, argsMax: 1, body: bodyArgs, texts: "output-codec"},
		"dag/resolve": {run: s.dagResolve, arg: "ref", argsMin: 1, argsMax: 1, body: bodyArgs},
		"dag/stat":    {run: s.dagStat, arg: "root", argsMin: 1, argsMax: many, body: bodyArgs},
		"dag/export":  {run: s.dagExport, arg: "root", argsMin: 1, argsMax: 1, body: bodyArgs, refused: "local-only"},
		"dag/import":  {run: s.dagImport, argsMax: many, body: bodyFiles, bools: "pin-roots local-only stats"},
	}
}

// converterNamed returns the converter of the codec that an option names.
func converterNamed(name string) (converter, uint64, error) {
	code, err := parseCodec(name)
	if err != nil {
		return converter{}, 0, err
	}
	v, err := converterOf(code)
	return v, uint64(code), err
}

// dagPut converts each uploaded value from the input codec to the store codec, and stores it as a block.
func (s *server) dagPut(ctx context.Context, c *call) error {
	in, _, inErr := converterNamed(c.text("input-codec", "dag-json"))
	out, code, outErr := converterNamed(c.text("store-codec", "dag-cbor"))
	hash, hashErr := parseHash(c.text("hash", ""))
	if err := errors.Join(inErr, outErr, hashErr); err != nil {
		return err
	}

	// The CIDs are sent only when all blocks are on disk.
	type result struct{ Cid link }
	var results []result
	err := s.putBlocks(ctx, c, func(r io.Reader) (b block.Block, _ error) {
		data, err := readAtMost(r, dagInputSizeMax)
		if err != nil {
			return b, fmt.Errorf("read the value: %w", err)
		}
		value, err := in.read(data)
		if err != nil {
			return b, fmt.Errorf("decode the value: %w", err)
		}
		if data, err = out.write(value); err != nil {
			return b, fmt.Errorf("encode the value: %w", err)
		}
		if b, err = block.New(data, block.Prefix{Codec: code, Hash: hash}); err == nil {
			results = append(results, result{link{b.Cid().String()}})
		}
		return b, err
	})
	if err != nil {
		return err
	}
	return emitAll(c, results)
}

func (s *server) dagGet(ctx context.Context, c *call) error {
	out, _, err := converterNamed(c.text("output-codec", "dag-json"))
	if err != nil {
		return err
	}
	g := s.node.Session(ctx)
	at, err := s.resolve(ctx, g, c.args[0])
	if err != nil {
		return err
	}
	_, value, err := descend(ctx, g, at) // no link is left on the way
	if err != nil {
		return err
	}
	data, err := out.write(value)
	if err != nil {
		return fmt.Errorf("encode %s: %w", c.args[0], err)
	}
	_, err = c.stream("text/plain", -1).Write(data)
	return err
}

func (s *server) dagResolve(ctx context.Context, c *call) error {
	at, err := s.resolve(ctx, s.node.Session(ctx), c.args[0])
	if err != nil {
		return err
	}
	result := struct {
		Cid     link
		RemPath string
	}{Cid: link{at.cid.String()}}
	if len(at.fields) > 0 {
		result.RemPath = "/" + strings.Join(at.fields, "/")
	}
	return c.reply(result)
}

type dagStat struct {
	Cid       string
	Size      uint64 `json:",omitempty"`
	NumBlocks int64  `json:",omitempty"`
}

type dagSummary struct {
	UniqueBlocks int     `json:",omitempty"`
	TotalSize    uint64  `json:",omitempty"`
	SharedSize   uint64  `json:",omitempty"`
	Ratio        float32 `json:",omitempty"`
	DagStats     []dagStat
}

// dagStat sends only the final summary, whereas Kubo may send one for each block before it.
func (s *server) dagStat(ctx context.Context, c *call) error {
	g := s.node.Session(ctx)
	var sum dagSummary
	lastRoot := make(map[cid.Cid]int) // the last argument that reached a block, from 1
	for i, arg := range c.args {
		at, err := s.resolve(ctx, g, arg)
		if err != nil {
			return err
		}
		if len(at.fields) > 0 {
			return errors.New("cannot return size for anything other than a DAG with a root CID")
		}

		// A block counts once for each argument that reaches it: in TotalSize for the first, and in SharedSize for
		// the later ones.
		stat := dagStat{Cid: c.spell(at.cid)}
		err = walk(ctx, g, at.cid, func(e edge) (block.Block, error) {
			before := lastRoot[e.Cid]
			if before == i+1 {
				return block.Block{}, nil
			}
			b, err := g.Get(ctx, e.Cid)
			lastRoot[e.Cid], stat.NumBlocks, stat.Size = i+1, stat.NumBlocks+1, stat.Size+uint64(b.Size())
			if before == 0 {
				sum.TotalSize += uint64(b.Size())
			} else {
				sum.SharedSize += uint64(b.Size())
			}
			return b, err
		})
		if err != nil {
			return err
		}
		sum.DagStats = append(sum.DagStats, stat)
	}

	sum.UniqueBlocks = len(lastRoot)
	if sum.TotalSize > 0 {
		sum.Ratio = float32(sum.TotalSize+sum.SharedSize) / float32(sum.TotalSize)
	}
	return c.emit(sum)
}

func (s *server) dagExport(ctx context.Context, c *call) error {
	at, err := s.resolve(ctx, s.node.Session(ctx), c.args[0])
	if err != nil {
		return err
	}
	return s.node.ExportCAR(ctx, unixfs.Path{Root: at.cid}, c.stream("application/vnd.ipld.car", -1))
}

type importedRoot struct {
	Cid         link
	PinErrorMsg string
}

type importStats struct{ BlockCount, BlockBytesCount uint64 }

type importEvent struct {
	Root  *importedRoot `json:",omitempty"`
	Stats *importStats  `json:",omitempty"`
}

// dagImport pins the roots after the last archive, so a DAG may span several. It fetches nothing.
func (s *server) dagImport(ctx context.Context, c *call) error {
	localOnly := c.bool("local-only", false)
	if localOnly && c.bool("pin-roots", false) {
		return errors.New("--local-only implies --pin-roots=false and cannot be combined with --pin-roots=true")
	}
	im := importing{writer: s.node.NewBlockWriter(), named: cid.NewSet()}
	defer im.writer.Close()
	if err := c.eachFile(func(r io.Reader) error { return im.read(ctx, r) }); err != nil {
		return fmt.Errorf("import failed: %w", err)
	}
	if err := im.writer.Flush(ctx); err != nil {
		return err
	}
	var events []importEvent
	if c.bool("pin-roots", !localOnly) {
		events = im.pin(ctx)
	}
	if c.bool("stats", false) {
		events = append(events, importEvent{Stats: &im.stats})
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return emitAll(c, events)
}

// importing is a dag/import under way.
type importing struct {
	writer *node.BlockWriter
	roots  []cid.Cid
	named  *cid.Set // the roots
	stats  importStats
}

// read verifies and stores the blocks of one CAR archive, and collects its roots without duplicates.
func (im *importing) read(ctx context.Context, r io.Reader) error {
	archive, err := car.NewReader(r)
	if err != nil {
		return err
	}
	for _, root := range archive.Roots {
		if im.named.Visit(root) {
			im.roots = append(im.roots, root)
		}
	}
	if len(im.roots) > resultsMax {
		return errTooManyResults
	}

	for {
		id, data, err := archive.Next()
		if err == io.EOF {
			return nil
		}
		var b block.Block
		if err == nil {
			b, err = block.Verify(id, data)
		}
		if err == nil {
			err = im.writer.Put(ctx, b)
		}
		if err != nil {
			return err
		}
		im.stats.BlockCount++
		im.stats.BlockBytesCount += uint64(len(data))
	}
}

// pin pins all roots together. If that fails, it pins each alone, to learn which are incomplete.
func (im *importing) pin(ctx context.Context) (events []importEvent) {
	together := im.writer.Pin(ctx, "", im.roots...)
	for _, root := range im.roots {
		result, err := &importedRoot{Cid: link{root.String()}}, together
		if err != nil && len(im.roots) > 1 {
			err = im.writer.Pin(ctx, "", root)
		}
		if err != nil {
			result.PinErrorMsg = explain(err)
		}
		events = append(events, importEvent{Root: result})
	}
	return events
}
