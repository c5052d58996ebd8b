package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	dssync "github.com/ipfs/go-datastore/sync"
	"github.com/libp2p/go-libp2p/core/crypto"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/blockstore"
	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/base/recycle"
	"github.com/p2pnode/p2pnode/internal/content/nodecache"
	"github.com/p2pnode/p2pnode/internal/fsio/derived"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/internal/transfer/inplace"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
)

// Errors of repos.
var (
	// ErrNoRepo means that the folder holds no repo.
	ErrNoRepo = repo.ErrNoRepo
	// ErrRepoVersion means a repo in a newer format.
	ErrRepoVersion = repo.ErrVersion
	// ErrKubo means that the folder is a Kubo repo.
	ErrKubo = repo.ErrKubo
	// ErrSharedFolder means that a folder of the repo is a link to one that another repo uses.
	ErrSharedFolder = repo.ErrSharedFolder
	// ErrKeyMode means a private key that others can read.
	ErrKeyMode = repo.ErrKeyMode
)

// LockedError means that another process owns the repo.
type LockedError struct {
	Repo   string
	PID    int    // 0 if unknown, or on another machine
	Folder string // set if only this folder is locked, through another repo that links or mounts it
}

func (e *LockedError) Error() string { return (*repo.LockedError)(e).Error() }

// exportLocked returns a *LockedError in place of package repo's, and any other error as it is.
func exportLocked(err error) error {
	if locked, ok := errors.AsType[*repo.LockedError](err); ok {
		return (*LockedError)(locked)
	}
	return err
}

// Init creates a repo in dir if there is none, and reports whether it did.
func Init(dir string) (made bool, err error) {
	made, err = repo.Init(dir)
	return made, exportLocked(err)
}

// CheckRepo returns nil if dir holds a repo that this program can open, and otherwise
// ErrNoRepo, ErrRepoVersion or ErrKubo. It takes no lock.
func CheckRepo(dir string) error { return repo.Check(dir) }

// HoldsRepo reports whether dir has a node's private key beside a version or lock file, as even a partial, copied or
// newer repo does. A program that publishes folders should skip such directories.
func HoldsRepo(dir string) bool { return repodir.Holds(dir) }

// Locked reports whether a process owns the repo in dir.
func Locked(dir string) (bool, error) { return repo.Locked(dir) }

// OwnedBy reports whether the process whose own PID is pid owns the repo in dir. A copied repo contains the original
// owner's PID, but is not locked.
func OwnedBy(dir string, pid int) (bool, error) { return repo.OwnedBy(dir, pid) }

// storage is the part of a Node that keeps blocks and state.
type storage struct {
	folder    *repo.Repo     // nil for none
	dir       string         // of the repo; "" for none
	readOnly  bool           // it refuses all writes that must be durable
	disk      *disk.Store    // nil when the store was injected or is memory
	files     *inplace.Store // the blocks of disk, and those in users' files
	state     ds.Batching
	indexes   *derived.DB // of the state
	collector *retain.Collector
	store     *retain.Store // the collector's; every block goes through it

	buffers *recycle.Pool    // of lent blocks
	nodes   *nodecache.Cache // of the files that are read
}

// openRepo opens the key, the blocks and the state. The caller remains responsible for closing an injected store
// or state.
func (n *Node) openRepo(ctx context.Context, o Options) (crypto.PrivKey, error) {
	n.buffers, n.nodes = new(recycle.Pool), nodecache.New()
	key, err := n.openFolder(o)
	if err != nil {
		return nil, err
	}
	if err := n.openDenylists(o); err != nil {
		return nil, err
	}

	var store blockstore.Store
	switch {
	case o.Store != nil:
		store = o.Store
	case o.Repo == "":
		store = blockstore.NewMem()
	default:
		if err := n.openDisk(ctx, o); err != nil {
			return nil, err
		}
		store = n.disk
	}

	if err := n.openState(ctx, o); err != nil {
		return nil, err
	}
	if n.folder != nil {
		if err := n.folder.Settle(); err != nil {
			return nil, exportLocked(err)
		}
	}

	// The collector's store wraps the in-place files, which wrap the block store.
	if err := n.openFiles(ctx, store); err != nil {
		return nil, err
	}
	n.collector = retain.New(retain.Options{Store: n.files, Files: n.files, Disk: n.disk, State: n.state,
		Settled: n.stateSettled, Indexes: n.indexes, Life: n.life, Unsaved: n.unsaved, Removed: n.removed, Collected: n.collected, Logger: n.log})
	n.store = n.collector.Store()
	n.closers = append(n.closers, func() error { n.collector.Counts().Close(); return nil })
	return key, nil
}

// stateSettled returns an error while a commit that was reported as failed may be on the disk.
func (n *Node) stateSettled() error {
	if s, onDisk := n.state.(*repo.State); onDisk {
		return s.Settled()
	}
	return nil
}

// takesWrites is false for a repo that was opened for reading only, also because its disk is full. Such a
// repo keeps its format.
func (n *Node) takesWrites() bool { return !n.readOnly && (n.disk == nil || n.disk.Writable() == nil) }

// startCollector completes the migration and starts eviction, once all root sets are added.
func (n *Node) startCollector(ctx context.Context) error {
	if !n.takesWrites() {
		return nil
	}
	if err := n.checkBlocksPresent(ctx); err != nil {
		return err
	}
	if err := n.collector.Register(ctx); err != nil {
		if ctx.Err() != nil {
			return err
		}
		// The node still opens, so that GC can free the full disk.
		n.log.Warn("repo upgrade is incomplete and will be retried", "err", err)
	}
	if n.disk != nil && n.disk.Stats().Blocks == 0 {
		n.access.Settle(ctx) // costs nothing yet, and each command then counts its own roots
	}
	stop := n.collector.Start()
	n.closers = append(n.closers, func() error { stop(); return nil })
	return nil
}

// unsaved returns a block that has arrived from a peer and is not stored yet.
func (n *Node) unsaved(c cid.Cid) (block.Block, bool) {
	if n.exchange == nil {
		return block.Block{}, false
	}
	return n.exchange.Unsaved(c)
}

// removed tells the exchange of blocks that the store has deleted.
func (n *Node) removed(ctx context.Context, cids ...cid.Cid) {
	if n.exchange != nil {
		n.exchange.Forget(ctx, cids...)
	}
}

// openDisk opens the repo's block store as n.disk, after rebuilding its index if o asks for that.
func (n *Node) openDisk(ctx context.Context, o Options) error {
	if o.StorageMax != 0 && o.StorageMax < StorageMaxMin {
		return fmt.Errorf("limit storage to %d bytes: the minimum is %d", o.StorageMax, int64(StorageMaxMin))
	}
	dir := filepath.Join(o.Repo, "blocks")
	opts := disk.Options{SizeMax: o.StorageMax, CacheSizeMax: o.CacheSizeMax, ReadOnly: o.ReadOnly, Logger: o.Logger}
	opts.DistrustIndex = n.folder.HasForeignIndex()
	n.folder.ReleaseIndex()
	if o.RebuildIndex && !o.ReadOnly {
		if _, err := disk.RebuildIndex(ctx, dir, opts); err != nil {
			return fmt.Errorf("rebuild index: %w", err)
		}
	}
	var err error
	if n.disk, err = disk.OpenContext(ctx, dir, opts); err != nil {
		return fmt.Errorf("open blocks: %w", err)
	}
	n.closers = append(n.closers, n.disk.Close)
	n.reportBackupDecay()
	return nil
}

// openFolder opens and locks the repo's folder, if there is one, and returns the node's key.
func (n *Node) openFolder(o Options) (crypto.PrivKey, error) {
	n.dir, n.state = o.Repo, o.State
	// A node without a repo keeps its state in memory, and has the injected host's key or a new one.
	if o.Repo == "" {
		if n.state == nil {
			n.state = dssync.MutexWrap(ds.NewMapDatastore())
		}
		if o.Host != nil {
			return o.Host.Peerstore().PrivKey(o.Host.ID()), nil
		}
		key, _, err := crypto.GenerateEd25519Key(rand.Reader)
		if err != nil {
			return nil, fmt.Errorf("make key: %w", err)
		}
		return key, nil
	}

	open := repo.Open
	if o.ReadOnly {
		open = repo.OpenReadOnly
	}
	r, err := open(o.Repo)
	if err != nil {
		return nil, exportLocked(err)
	}
	n.closers = append(n.closers, r.Close)
	n.folder, n.readOnly = r, r.ReadOnly

	if r.Exposed {
		n.log.Warn("other users can read the repo and its private keys; move it to a folder of its own on a disk with permissions", "repo", o.Repo)
	}
	if r.KeyWasOpen {
		n.log.Warn("the private key was group-readable; removed that permission", "repo", o.Repo)
	}
	return r.Key, nil
}

// openState opens the repo's database. The blocks are open by now: on a full
// disk they have made room for it, or have found that there is none.
func (n *Node) openState(ctx context.Context, o Options) error {
	n.indexes = new(derived.DB)
	if n.state != nil {
		return nil
	}
	// A repo that takes no writes is read as it is, without a migration.
	if n.disk != nil && n.disk.Writable() != nil {
		return n.readState(n.disk.Writable())
	}
	if n.readOnly {
		return n.readState(ErrReadOnly)
	}

	options := repo.StateOptions{MakeRoom: n.makeRoom, Logger: n.log}
	err := n.folder.Prepare(ctx, options)
	if errors.Is(err, volume.ErrFull) || volume.IsFull(err) {
		// The node opens all the same, so that gc can make room.
		n.log.Warn("the disk is too full to finish the repo's migration, and it takes no changes until a start with more free space", "err", err)
		return n.readState(fmt.Errorf("%w: %w", volume.ErrFull, err))
	}
	if err != nil {
		return err
	}

	if n.disk != nil {
		n.indexes = derived.Open(derivedOptions(o.Repo, repo.StateDir(n.dir)))
		n.closers = append(n.closers, func() error { n.indexes.Close(); return nil })
	}
	s, err := n.folder.OpenState(options)
	if err != nil {
		return err
	}
	n.useState(s)
	return nil
}

// makeRoom gives up the block store's ballast, unless need bytes are free beside it.
func (n *Node) makeRoom(need int64) error {
	if n.disk == nil {
		return volume.ErrFull
	}
	return n.disk.MakeRoom(need)
}

// readState opens the repo's database without changing it. Writes fail with the refusal.
func (n *Node) readState(refusal error) error {
	s, err := n.folder.ReadState(refusal)
	if err != nil {
		return err
	}
	n.useState(s)
	return nil
}

// stalled returns ErrStalled while a write to the repo hangs. It never waits for the disk.
func (n *Node) stalled() error {
	if s, onDisk := n.state.(*repo.State); onDisk && s.Stalled() != nil {
		return s.Stalled()
	}
	if n.disk != nil {
		return n.disk.Stalled()
	}
	return nil
}

func (n *Node) useState(s *repo.State) {
	n.state = s
	n.closers = append(n.closers, func() error {
		err := s.Close()
		if err != nil || s.Doubtful() {
			n.indexes.Discard()
		}
		return err
	})
}
