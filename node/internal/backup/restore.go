package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/blockstore/segment"
	"github.com/p2pnode/p2pnode/internal/content/car"
	"github.com/p2pnode/p2pnode/internal/content/dag"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/routing/namesys"
	"github.com/p2pnode/p2pnode/node/internal/store/pin"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// The limits of a restore's batch. The store syncs once for each batch.
const (
	batchSizeMax   = 8 << 20 // bytes
	batchBlocksMax = 1024
)

// Target is the node into which Restore brings content.
type Target struct {
	Dir       string // of its repo; "" for none
	State     ds.Batching
	Collector *retain.Collector
	Labels    *access.Blocks
	Pins      *pin.Set
	Docs      *replica.Replica // nil if it can have none
	Names     *namesys.System
	Provide   func(context.Context, ...cid.Cid) error
	// Ban bans the peers that the operator of another state has banned.
	Ban func(context.Context, ds.Read) error
	// Receive adds the received tickets of another state.
	Receive func(context.Context, ds.Read) error
	// CheckLinks fails with access.ErrPrivate if root reaches a private block that was not supplied.
	CheckLinks func(ctx context.Context, root cid.Cid, supplied func(cid.Cid) bool) error
}

// Options of a restore. All functions are required.
type Options struct {
	Pinned func(pin.Pin) // is called for each pin that was made
	Note   func(string)  // is called with each thing that the user should know
	// Admit gets the settings of each repo before any of its roots is restored. Its error ends the restore.
	Admit func(Settings) error

	Key      bool // replaces the target's key, and the token of its API
	Settings bool // replaces its config.toml and the operator's files beside it, and adds allowed peers
}

// Restored is the result of Restore. Its fields are those of node.RestoreResult.
type Restored struct {
	Blocks, Bytes, BadBytes       int64
	Pins                          int
	PinsKnown                     bool
	Incomplete                    int
	Roots, Docs, Private, Skipped int
	Keys                          int
	SameKey                       bool
	Paused                        int // the caller counts them
}

// ErrArchive means a tar that is cut off or damaged.
var ErrArchive = errors.New("the archive is cut off or damaged, and only its readable part was restored")

// restore is a Restore under way.
type restore struct {
	Target
	o       Options
	res     Restored
	store   *retain.Store
	lease   *retain.Lease
	holds   []func()      // each ends the hold on a root
	scratch *repo.Scratch // nil until one is needed

	batch      []block.Block
	batchBytes int

	whole, wholeInPlace dag.Set // see countMissing
	intact              retain.Intact

	hidden          []cid.Cid // blocks that had no label until this restore
	public, private []cid.Cid // roots that were restored, by audience
	repos           []*oldRepo
	linked          *dag.Set  // blocks that others link to; only orphans are looked up
	loose           []cid.Cid // blocks of CAR files that belong to no repo
	named           []cid.Cid // roots in the headers of those files
	inPlace         bool      // references into files were restored
	refused         bool      // by Options.Admit
	broken          error     // ErrArchive, which is returned after the rest is done
}

// Restore brings in the content of repos, backups, tars of these, and CAR files. It changes nothing there.
func (t Target) Restore(ctx context.Context, paths []string, o Options) (Restored, error) {
	if (o.Key || o.Settings) && t.Dir == "" {
		return Restored{}, errors.New("cannot restore a key or settings: the node has no repo folder")
	}

	r := &restore{Target: t, o: o, store: t.Collector.Store(), linked: new(dag.Set), res: Restored{PinsKnown: true}}
	res, err := r.run(ctx, paths)
	if r.refused && len(r.hidden) > 0 { // a tar has its settings after its blocks
		err = errors.Join(err, r.Collector.RemoveBlocks(ctx, r.hidden, func(cid.Cid) {}))
	}
	return res, err
}

func (r *restore) run(ctx context.Context, paths []string) (Restored, error) {
	o := r.o
	r.lease = r.store.Lease()
	defer r.close()
	defer r.Labels.Use(access.Label{Origin: access.Added})() // so that no collection drops a label before its block is stored

	// Read the blocks of all paths. They count as private until relabel.
	for _, path := range paths {
		blocks, repos := r.res.Blocks, len(r.repos)
		err := r.read(ctx, path)
		if err == nil && r.res.Blocks == blocks && !anyHasContent(ctx, r.repos[repos:], o) {
			err = fmt.Errorf("found no block, root or document: give a repo, a backup, its tar or tar.gz, or a CAR file: %w", fs.ErrNotExist)
		}
		if err != nil {
			return r.res, fmt.Errorf("%s: %w", path, err)
		}
	}
	if (o.Key || o.Settings) && len(r.repos) != 1 {
		return r.res, fmt.Errorf("restoring a key or settings requires exactly one repo or backup, found %d", len(r.repos))
	}

	// The blocks are still private, so none is served before the settings and lists that restrict it are in place.
	for _, old := range r.repos {
		if err := r.restoreSettings(ctx, old); err != nil {
			return r.res, err
		}
	}

	if err := r.flush(ctx); err != nil {
		return r.res, err
	}
	if !r.mayHaveOrphans() {
		r.linked = new(dag.Set) // it has an entry for each leaf
	}

	r.res.SameKey = len(r.repos) > 0
	for _, old := range r.repos {
		old.sameKey = r.hasKeyOf(old)
		r.res.SameKey = r.res.SameKey && old.sameKey
		if err := r.restoreDenylists(old); err != nil {
			return r.res, fmt.Errorf("denylists: %w", err)
		}
	}
	r.listAudiences()
	if err := r.adoptFiles(ctx); err != nil {
		return r.res, fmt.Errorf("in-place files: %w", err)
	}

	// The roots decide which blocks are public, so they come before the labels.
	if err := r.adoptRoots(ctx); err != nil {
		return r.res, err
	}
	if err := r.relabel(ctx); err != nil {
		return r.res, err
	}

	for _, old := range r.repos {
		if err := r.finishRepo(ctx, old); err != nil {
			return r.res, err
		}
	}
	return r.res, r.broken
}

func (r *restore) close() {
	r.store.Release(r.lease)
	for _, drop := range r.holds {
		drop()
	}
	for _, old := range r.repos {
		old.close()
	}
	if r.scratch != nil {
		r.scratch.Remove()
	}
}

// skip reports an item that is not restored.
func (r *restore) skip(format string, args ...any) {
	r.res.Skipped++
	r.o.Note("not restored: " + fmt.Sprintf(format, args...))
}

// read stores the blocks of a folder or a file, and opens the states in it.
func (r *restore) read(ctx context.Context, path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return r.readFile(ctx, path, info.Mode().IsRegular())
	}
	segments, err := carFiles(filepath.Join(path, repo.SegmentsFolder))
	if err != nil {
		return err
	}
	if len(segments) == 0 && !exists(repo.StateDir(path)) {
		return r.readCARs(ctx, path)
	}
	lock, err := repo.LockShared(path)
	if err != nil {
		return err
	}
	old := &oldRepo{dir: path, lock: lock}
	r.repos = append(r.repos, old)
	if err := r.openState(ctx, old); err != nil {
		return err
	}
	if !r.o.Settings { // a refusal need not wait for the blocks
		if err := r.admit(ctx, old); err != nil {
			return err
		}
	}
	for _, file := range segments {
		if err := r.salvage(ctx, file, &old.blocks); err != nil {
			return err
		}
	}
	return nil
}

// carFiles returns the paths of the CAR files in a folder, which may be missing. Unlike fs.Glob, it reports a folder
// that cannot be read.
func carFiles(dir string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) || errno.Is(err, errno.NotFolder) {
		return nil, nil
	}
	for _, e := range entries {
		if filepath.Ext(e.Name()) == ".car" {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths, err
}

// readCARs stores the blocks of a folder that is no repo.
func (r *restore) readCARs(ctx context.Context, dir string) error {
	files, err := carFiles(dir)
	if err != nil {
		return err
	}
	for _, file := range files {
		if err := r.readCAR(ctx, file); err != nil {
			return err
		}
	}
	return nil
}

// readCAR stores the blocks of a file that belongs to no repo.
func (r *restore) readCAR(ctx context.Context, path string) error {
	r.res.PinsKnown = false
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if in, err := car.NewReader(f); err == nil {
		r.named = append(r.named, in.Roots...)
	}
	return r.salvage(ctx, path, &r.loose)
}

// salvage stores the good blocks of a file, and appends their CIDs to found.
func (r *restore) salvage(ctx context.Context, path string, found *[]cid.Cid) error {
	res, err := disk.Salvage(ctx, path, func(b block.Block) error {
		r.res.Blocks, r.res.Bytes = r.res.Blocks+1, r.res.Bytes+int64(b.Size())
		*found = append(*found, b.Cid())
		links, _ := codec.Links(b) // an opaque block has none
		for _, l := range links {
			r.linked.Visit(l.Cid)
		}
		if segment.IsFiller(b) {
			r.linked.Visit(b.Cid()) // it has lost no pin
		}
		r.batch, r.batchBytes = append(r.batch, b), r.batchBytes+b.Size()
		if r.batchBytes < batchSizeMax && len(r.batch) < batchBlocksMax {
			return nil
		}
		return r.flush(ctx)
	})
	r.res.BadBytes += res.BadBytes
	return err
}

// flush stores the batch. New blocks are private until a public root turns out to reach them: segments also hold
// withdrawn shares and blocks that came by ticket, and the state that could tell may be unreadable.
func (r *restore) flush(ctx context.Context) error {
	batch := r.batch
	r.batch, r.batchBytes = nil, 0
	if len(batch) == 0 {
		return ctx.Err()
	}
	var missing []cid.Cid
	for _, b := range batch {
		// Put skips a block that is here. Reading it first sets a decayed copy aside.
		if _, err := r.store.Get(ctx, b.Cid()); err != nil {
			missing = append(missing, b.Cid())
		}
	}
	if err := r.hide(ctx, missing); err != nil {
		return err
	}
	return r.store.PutLeased(ctx, r.lease, batch)
}

// hide labels blocks that are about to be restored, and remembers those that had no label.
func (r *restore) hide(ctx context.Context, cids []cid.Cid) error {
	for _, c := range cids {
		if r.Labels.Status(c).Origin == access.Unlabelled {
			r.hidden = append(r.hidden, c)
		}
	}
	return r.Labels.Hide(ctx, cids)
}
