package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/pin"
	"github.com/p2pnode/p2pnode/internal/repo"
	"github.com/p2pnode/p2pnode/internal/retain"
	"github.com/p2pnode/p2pnode/unixfs"
)

// restoredName is that of a pin whose own nobody knows.
const restoredName = "restored"

// RestoreOptions says whom to tell.
type RestoreOptions struct {
	// Pinned, if not nil, is told of every pin that was made.
	Pinned func(Pin)
}

// RestoreResult counts what Restore has brought back.
type RestoreResult struct {
	Blocks     int64 `json:"blocks"`     // good ones that were found, garbage among them
	Bytes      int64 `json:"bytes"`      // of them
	BadBytes   int64 `json:"bad_bytes"`  // that are no good block
	Pins       int   `json:"pins"`       // that were made
	PinsKnown  bool  `json:"pins_known"` // the old pins were all there; else all that nothing links to is pinned
	Incomplete int   `json:"incomplete"` // roots of which something is missing; what is whole below them is pinned
}

// Restore brings back the blocks and pins of other repos, which need not open any more,
// and of CAR files with or without roots. A path is that of a repo's folder, of one with
// CAR files, or of a file. What was pinned there is pinned here, by its name; as far as
// that cannot be read any more, everything that no other block links to is, so that no
// collection takes it.
//
// It changes nothing there. Documents, settings and the private key stay behind.
func (n *Node) Restore(ctx context.Context, paths []string, o RestoreOptions) (_ RestoreResult, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return RestoreResult{}, fmt.Errorf("restore: %w", err)
	}
	defer call.End(&err)
	if pinned := o.Pinned; pinned != nil {
		o.Pinned = func(p Pin) { call.Aside(func() { pinned(p) }) }
	}
	r := &restoring{node: n, o: o, linked: make(retain.Marks), names: make(map[cid.Cid]Pin)}
	r.res.PinsKnown = true
	r.add = n.NewAdd(AddOptions{})
	defer r.add.Abort()
	defer r.add.batch.obey(ctx)()
	for _, path := range paths {
		if err := r.read(ctx, path); err != nil {
			return r.res, fmt.Errorf("restore %s: %w", path, err)
		}
	}
	if err := r.add.batch.flush(ctx); err != nil {
		return r.res, fmt.Errorf("restore: %w", err)
	}
	for _, root := range r.roots() {
		if err := r.pin(ctx, root); err != nil {
			return r.res, fmt.Errorf("restore: %w", err)
		}
	}
	return r.res, nil
}

// restoring is a Restore under way.
type restoring struct {
	node *Node
	o    RestoreOptions
	add  *Adder
	res  RestoreResult

	found  []cid.Cid       // blocks
	linked retain.Marks    // what they link to
	names  map[cid.Cid]Pin // the old pins, as far as they are known
}

// read takes what is in a folder or a file.
func (r *restoring) read(ctx context.Context, path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		r.res.PinsKnown = false
		return r.readFile(ctx, path)
	}
	if err := repo.CheckUnused(path); err != nil {
		return exportLocked(err)
	}
	files, err := fs.Glob(os.DirFS(path), repo.SegmentsFolder+"/*.car")
	if err == nil && len(files) == 0 {
		files, err = fs.Glob(os.DirFS(path), "*.car")
	}
	if err != nil {
		return err
	}
	if len(files) == 0 {
		return fmt.Errorf("there is neither blocks/segments/*.car nor *.car: %w", fs.ErrNotExist)
	}
	state := filepath.Join(path, "state")
	if _, err := os.Stat(state); errors.Is(err, fs.ErrNotExist) {
		state = filepath.Join(path, repo.OldState) // of a backup that was killed while it replaced the state
	}
	if err := r.readPins(ctx, state); err != nil {
		r.res.PinsKnown = false
		r.node.log.Warn("pins cannot be read, so all that nothing links to is pinned", "repo", path, "err", err)
	}
	for _, f := range files {
		if err := r.readFile(ctx, filepath.Join(path, f)); err != nil {
			return err
		}
	}
	return nil
}

func (r *restoring) readFile(ctx context.Context, path string) error {
	res, err := disk.Salvage(ctx, path, func(b block.Block) error {
		r.res.Blocks, r.res.Bytes = r.res.Blocks+1, r.res.Bytes+int64(b.Size())
		r.found = append(r.found, b.Cid())
		links, err := links(b)
		if err != nil && !retain.HasNoLinks(err) {
			return err
		}
		for _, c := range links {
			r.linked.Visit(c)
		}
		return r.add.put.Put(ctx, b)
	})
	r.res.BadBytes += res.BadBytes
	return err
}

// readPins reads the pins of the repo whose database is in dir. After an error, those
// that could be read are known all the same.
func (r *restoring) readPins(ctx context.Context, dir string) (err error) {
	if _, err := os.Stat(dir); err != nil {
		return err
	}
	s, err := repo.OpenStateCopy(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	list, err := r.node.pins.ReadSaved(ctx, s)
	for _, p := range list {
		r.names[p.Cid] = Pin(p)
	}
	return err
}

// roots are the old pins and, if some may be lost, all that nothing links to.
func (r *restoring) roots() []cid.Cid {
	var roots []cid.Cid
	for c := range r.names {
		roots = append(roots, c)
	}
	if r.res.PinsKnown {
		return roots
	}
	for _, c := range r.found {
		if _, known := r.names[c]; !known && !r.linked.Has(c) {
			roots = append(roots, c)
		}
	}
	return roots
}

// pin pins a DAG if it is whole, and else all that is whole below it.
func (r *restoring) pin(ctx context.Context, root cid.Cid) error {
	name := restoredName
	if old, known := r.names[root]; known {
		name = old.Name
	}
	seen := make(retain.Marks)
	for stack := []cid.Cid{root}; len(stack) > 0; {
		c := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if !seen.Visit(c) {
			continue
		}
		_, err := unixfs.Fetch(ctx, r.node.Local(), c, unixfs.FetchOptions{})
		if err == nil {
			if err := r.keep(ctx, Pin{Cid: c, Name: name, Created: time.Now().UTC()}); err != nil {
				return err
			}
			continue
		}
		if !retain.HasNoLinks(err) {
			return err
		}
		if c.Equals(root) {
			r.res.Incomplete++
		}
		links, err := retain.LinksOf(ctx, r.node.store, c)
		if err != nil && !retain.HasNoLinks(err) {
			return err
		}
		for _, l := range links {
			stack = append(stack, l.Cid)
		}
	}
	return nil
}

func (r *restoring) keep(ctx context.Context, p Pin) error {
	if _, inline := block.Inline(p.Cid); inline {
		return nil // it is nowhere to be collected
	}
	if old, err := r.node.pins.Get(ctx, p.Cid); err == nil && (old.Name != "" || p.Name == restoredName) {
		return nil // it keeps its name, and gets none that was made up
	}
	if err := r.node.pins.Update(ctx, p.Cid, func(pin.Pin) pin.Pin { return pin.Pin(p) }); err != nil {
		return fmt.Errorf("pin %s: %w", p.Cid, err)
	}
	if err := r.node.provide(ctx, p.Cid); err != nil {
		return err
	}
	r.res.Pins++
	if r.o.Pinned != nil {
		r.o.Pinned(p)
	}
	return nil
}
