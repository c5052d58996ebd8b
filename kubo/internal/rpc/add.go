package rpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
	"github.com/p2pnode/p2pnode/unixfs/build"
)

const (
	// resultsMax bounds the files or blocks of one call, whose results wait in memory until all are on disk.
	resultsMax = 4 << 20
	// progressStep is how many bytes of a file make a progress event, as in Kubo.
	progressStep = 256 << 10
	// progressPause is how long such events may wait in the buffer, so that small files do not cost a packet each.
	progressPause = 100 * time.Millisecond
	// symlinkSizeMax bounds the target of a symlink, in bytes. No system follows a longer one.
	symlinkSizeMax = 64 << 10
)

var errTooManyResults = fmt.Errorf("the call has more than %d files or blocks; split it", resultsMax)

type addEvent struct {
	Name       string
	Hash       string `json:",omitempty"`
	Bytes      int64  `json:",omitempty"`
	Size       string `json:",omitempty"`
	Mode       string `json:",omitempty"`
	Mtime      int64  `json:",omitempty"`
	MtimeNsecs int    `json:",omitempty"`
}

// adding is an add under way. Each entry at the top of the upload becomes a root with a pin of its own, unless they
// are wrapped in one folder.
type adding struct {
	call    *call
	put     block.Putter
	profile build.Profile

	top  part            // the entry at the top that is being read; its path is "" for the wrapper
	tree *build.Tree     // of top, if that is a folder
	dirs map[string]bool // in tree
	// bare is a folder without entries so far, which the option empty-dirs=false may drop.
	bare *part

	roots   []unixfs.Link
	results []addEvent
	flushed time.Time
}

// add answers with CIDs only when all blocks are on disk, whereas Kubo reports each file as it goes. So the whole
// upload shares its syncs, and a client that has seen a CID can rely on it.
func (s *server) add(ctx context.Context, c *call) (err error) {
	a := &adding{call: c, put: discard{}}
	if err := checkAdd(c.options); err != nil {
		return err
	}
	if a.profile, err = s.options.Add.profileFor(c.options); err != nil {
		return err
	}
	w := s.node.NewBlockWriter()
	defer w.Close()
	onlyHash := c.bool("only-hash", false)
	if !onlyHash {
		a.put = w
	}
	if err := a.readAll(ctx); err != nil {
		return err
	}
	if !onlyHash {
		if err := s.keepAdded(ctx, c, w, a.roots); err != nil {
			return err
		}
	}
	return emitAll(c, a.results)
}

func (s *server) keepAdded(ctx context.Context, c *call, w *node.BlockWriter, roots []unixfs.Link) (err error) {
	cids := make([]cid.Cid, len(roots))
	for i, root := range roots {
		cids[i] = root.Cid
	}
	dst := c.text("to-files", "/")
	if len(roots) > 1 && dst != "" && !strings.HasSuffix(dst, "/") {
		return fmt.Errorf("to-files: MFS destination is a file: only one entry can be copied to %q", dst)
	}
	if c.bool("pin", true) {
		err = w.Pin(ctx, c.text("pin-name", ""), cids...)
	} else if err = w.Flush(ctx); err == nil {
		_ = s.node.ProvideAll(ctx, cids) // refused offline, and for blocks that a share has too
	}
	for i := 0; err == nil && c.has("to-files") && i < len(roots); i++ {
		err = s.filesPut(ctx, dst, roots[i].Name, roots[i].Cid)
	}
	return err
}

func emitAll[T any](c *call, results []T) error {
	for _, r := range results {
		if err := c.emit(r); err != nil {
			return err
		}
	}
	return nil
}

// readAll turns all parts of the upload into blocks. It collects the roots and the results in a, for add to pin and
// report.
func (a *adding) readAll(ctx context.Context) (err error) {
	defer func() {
		if a.tree != nil {
			a.tree.Abort()
		}
	}()
	if a.call.bool("wrap-with-directory", false) {
		err = a.beginTree(part{})
	}
	for err == nil {
		var p part
		if p, err = a.call.nextPart(); err == nil {
			err = a.read(ctx, p)
		}
		if len(a.results)+len(a.dirs) > resultsMax {
			return errTooManyResults
		}
	}
	if err != io.EOF {
		return err
	}
	if err := a.endTree(ctx); err != nil || len(a.roots) > 0 {
		return err
	}
	return errors.New("expected a file argument")
}

// read adds the next part. Its path may imply folders that have no part of their own.
func (a *adding) read(ctx context.Context, p part) error {
	if a.tree != nil {
		if below, ok := strings.CutPrefix(p.path, a.top.path+"/"); ok {
			return a.readEntry(ctx, below, p)
		}
		if a.top.path == "" {
			return a.readEntry(ctx, p.path, p)
		}
		if err := a.endTree(ctx); err != nil {
			return err
		}
	}
	if name, below, nested := strings.Cut(p.path, "/"); nested {
		if err := a.beginTree(part{path: name}); err != nil {
			return err
		}
		return a.readEntry(ctx, below, p)
	}
	if p.kind == unixfs.TypeDir {
		return a.beginTree(p)
	}
	a.top = p
	l, err := a.buildAlone(ctx, p)
	l.Name = p.path
	if err == nil {
		a.roots = append(a.roots, l)
		a.noteFile(cmp.Or(p.path, l.Cid.String()), l)
	}
	return err
}

func (a *adding) beginTree(top part) error {
	a.top, a.bare, a.dirs = top, nil, make(map[string]bool)
	a.tree = build.NewTree(a.put, build.Options{Profile: a.profile})
	return a.makeDir("", top)
}

func (a *adding) endTree(ctx context.Context) error {
	if a.tree == nil {
		return nil
	}
	root, err := a.tree.Finish(ctx, func(below string, l unixfs.Link) { a.note(path.Join(a.top.path, below), l) })
	root.Name = a.top.path
	a.tree, a.dirs, a.roots = nil, nil, append(a.roots, root)
	return err
}

// makeDir makes a folder and those above it. A folder that is visited again keeps its mode and time.
func (a *adding) makeDir(below string, p part) error {
	if a.dirs[below] {
		return nil
	}
	mode, mtime := metadataOf(a.call.options, p)
	if err := a.tree.Dir(below, mode, mtime); err != nil { // first, since it limits the depth
		return err
	}
	a.dirs[below] = true
	return a.makeDir(parentOf(below), part{})
}

func parentOf(below string) string { return below[:max(0, strings.LastIndexByte(below, '/'))] }

// readEntry adds a part that lies in the tree.
func (a *adding) readEntry(ctx context.Context, below string, p part) (err error) {
	if bare := a.bare; bare != nil && strings.HasPrefix(below, bare.path+"/") {
		err = a.makeDir(bare.path, *bare)
	}
	a.bare = nil
	if err == nil {
		err = a.makeDir(parentOf(below), part{})
	}
	var l unixfs.Link
	switch {
	case err != nil:
	case p.kind == unixfs.TypeDir && a.call.bool("empty-dirs", true):
		return a.makeDir(below, p)
	case p.kind == unixfs.TypeDir:
		a.bare = &part{path: below, mode: p.mode, mtime: p.mtime}
		return nil
	case p.kind == unixfs.TypeFile && below != "": // the tree's batches span many files
		mode, mtime := metadataOf(a.call.options, p)
		l, err = a.tree.File(ctx, below, a.counted(p), mode, mtime)
	default:
		if l, err = a.buildAlone(ctx, p); err == nil {
			err = a.tree.Add(cmp.Or(below, l.Cid.String()), l)
		}
	}
	if err == nil {
		a.noteFile(cmp.Or(p.path, l.Cid.String()), l)
	}
	return err
}

// buildAlone builds a file or a symlink outside any tree.
func (a *adding) buildAlone(ctx context.Context, p part) (unixfs.Link, error) {
	o := build.Options{Profile: a.profile}
	o.Mode, o.ModTime = metadataOf(a.call.options, p)
	if p.kind == unixfs.TypeFile {
		return build.File(ctx, a.put, a.counted(p), o)
	}
	target, err := readAtMost(p, symlinkSizeMax)
	if err != nil {
		return unixfs.Link{}, fmt.Errorf("read the symlink %q: %w", p.path, err)
	}
	return build.Symlink(ctx, a.put, string(target), o)
}

func (a *adding) noteFile(name string, l unixfs.Link) {
	if !a.call.bool("silent", false) {
		a.note(name, l)
	}
}

func (a *adding) note(name string, l unixfs.Link) {
	e := a.event(name)
	e.Hash, e.Size = a.call.spell(l.Cid), strconv.FormatUint(l.Tsize, 10)
	a.results = append(a.results, e)
}

// event returns an event without a result. As in Kubo, its mode and time are those that were sent for the top.
func (a *adding) event(name string) addEvent {
	e := addEvent{Name: name}
	if a.top.mode != 0 {
		e.Mode = fmt.Sprintf("0%o", uint32(a.top.mode))
	}
	if !a.top.mtime.IsZero() {
		e.Mtime, e.MtimeNsecs = a.top.mtime.Unix(), a.top.mtime.Nanosecond()
	}
	return e
}

// counted returns the content of a file. With the option progress, reading it sends events.
func (a *adding) counted(p part) io.Reader {
	if !a.call.bool("progress", false) {
		return p
	}
	return &progress{adding: a, file: p, event: a.event(p.path)}
}

type progress struct {
	adding *adding
	file   io.Reader
	event  addEvent // the last one
	read   int64
}

func (p *progress) Read(buf []byte) (int, error) {
	n, err := p.file.Read(buf)
	p.read += int64(n)
	if err != io.EOF && p.read-p.event.Bytes < progressStep {
		return n, err
	}
	p.event.Bytes = p.read
	sendErr := p.adding.call.emit(p.event)
	if now := time.Now(); sendErr == nil && now.Sub(p.adding.flushed) > progressPause {
		p.adding.flushed, sendErr = now, p.adding.call.flush()
	}
	return n, cmp.Or(sendErr, err)
}

// discard is the Putter of an add that only hashes.
type discard struct{}

func (discard) Put(context.Context, ...block.Block) error { return nil }
