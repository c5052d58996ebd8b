package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/ipfs/go-cid"
	ds "github.com/ipfs/go-datastore"
	"github.com/ipfs/go-datastore/query"

	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/errno"
	"github.com/p2pnode/p2pnode/internal/fsio/keyfile"
	"github.com/p2pnode/p2pnode/internal/fsio/repodir"
	"github.com/p2pnode/p2pnode/internal/fsio/volume"
	"github.com/p2pnode/p2pnode/node/internal/store/repo"
	"github.com/p2pnode/p2pnode/node/internal/store/retain"
	"github.com/p2pnode/p2pnode/node/internal/store/statedb"
)

// oldRepo is a repo or backup that is being restored.
type oldRepo struct {
	dir    string
	lock   *repo.Repo // keeps writers out while the state is read; nil for a repo from a tar
	blocks []cid.Cid  // that were restored, but not the public leaves in place: see adoptFiles
	state  ds.Batching
	roots  []retain.Saved
	docs   *replica.Replica // nil if they cannot be listed

	sameKey  bool // the target had its key before the restore
	admitted bool // Options.Admit has accepted its settings
	mixed    bool // it has blocks of another time than its state
	doubtful bool // it may have had more roots
	outdated bool // its roots may have been removed or withdrawn since, so only their names are used
}

func (old *oldRepo) close() {
	if old.docs != nil {
		_ = old.docs.Close()
	}
	if old.state != nil {
		_ = old.state.Close() // it was only read
	}
	if old.lock != nil {
		_ = old.lock.Close()
	}
}

func anyHasContent(ctx context.Context, repos []*oldRepo, o Options) bool {
	return slices.ContainsFunc(repos, func(old *oldRepo) bool {
		return slices.ContainsFunc(old.roots, func(s retain.Saved) bool { return s.Cid.Defined() }) ||
			(old.docs != nil && len(old.docs.Docs())+len(old.docs.Indexes()) > 0) ||
			hasKeys(ctx, old.state) ||
			(o.Key && exists(filepath.Join(old.dir, "key"))) ||
			(o.Settings && exists(filepath.Join(old.dir, repodir.FoldersName))) ||
			(o.Settings && exists(filepath.Join(old.dir, "config.toml")))
	})
}

// openState reads an old state, or salvages it, and lists its roots and documents.
func (r *restore) openState(ctx context.Context, old *oldRepo) error {
	dir := repo.StateDir(old.dir)
	old.mixed = exists(filepath.Join(old.dir, repo.MixedName)) || (old.lock != nil && old.lock.Mixed())
	err := repo.CheckState(dir) // a missing one would pass for an empty one
	if err == nil {
		var state *repo.State
		if state, err = repo.ReadState(dir); err == nil {
			old.state = state
			old.mixed = old.mixed || state.Mixed()
		}
	}
	if err != nil && !errors.Is(err, statedb.ErrDamaged) && !errno.Is(err, errno.BadDevice) {
		return err // the state may be intact, and the next attempt can do better
	}

	salvaged, whole := err != nil, true
	if salvaged {
		old.state, whole = repo.SalvageState(ctx, dir)
	}
	if salvaged && repo.HasSeveralStates(dir) {
		whole = false
		r.skip("the certain state of %s, which holds several copies of it: check the documents for abandoned edits, or restore a copy that was made into an empty folder", old.dir)
	}

	var rootsErr error
	old.roots, rootsErr = r.Collector.Saved(ctx, old.state)
	// Decide how far the roots can be trusted; oldRepo explains the two flags.
	switch newer := repo.Check(old.dir); {
	case errors.Is(newer, repo.ErrVersion):
		old.doubtful, old.outdated = true, true
		r.skip("the access settings of roots written by a newer release: %v", newer)
	case salvaged && (!whole || rootsErr != nil):
		old.doubtful, old.outdated = true, true
		r.o.Note(fmt.Sprintf("the old state database cannot be opened; salvaging names and documents: %v", err))
	case rootsErr != nil:
		old.doubtful = true
		r.skip("some roots, whose content is kept as private pins: %v", rootsErr)
	}
	r.res.PinsKnown = r.res.PinsKnown && !old.doubtful

	if old.docs, err = openDocs(ctx, old.state); err != nil {
		r.skip("documents: %v", err)
	}
	return ctx.Err()
}

// finishRepo restores the parts of a repo that are not blocks.
func (r *restore) finishRepo(ctx context.Context, old *oldRepo) error {
	if !old.doubtful { // else pins keep all its blocks
		if err := r.Collector.Inherit(ctx, old.state, old.blocks); err != nil {
			return fmt.Errorf("unpinned blocks: %w", err)
		}
	}

	if old.docs != nil {
		// Tickets belong to the key, and a salvaged state may have lost the record that one was redeemed.
		o := replica.RestoreOptions{Tickets: !old.outdated && (r.o.Key || old.sameKey), Cloned: r.o.Key && !old.sameKey}
		for _, d := range old.docs.Docs() {
			if err := r.restoreDoc(ctx, d, o); err != nil {
				return err
			}
		}
		if err := r.restoreLinks(ctx, old.docs); err != nil {
			return err
		}
	}

	if err := r.restoreNames(ctx, old); err != nil {
		return fmt.Errorf("names: %w", err)
	}
	if r.o.Key {
		if err := r.restoreFile(old, "key", keyfile.ReplaceKey); err != nil {
			return fmt.Errorf("key: %w", err)
		}
		if err := r.restoreLooseFiles(old, isCredential); err != nil {
			return err
		}
	}
	if err := r.restoreSyncRecords(ctx, old); err != nil {
		return fmt.Errorf("members of documents: %w", err)
	}

	if old.doubtful || r.res.Skipped > 0 {
		return nil
	}
	// The target has all that the old repo had, so it may continue that one's backups.
	runs, err := readHistory(ctx, old.state)
	if err != nil || len(runs) == 0 {
		return err
	}
	return extendHistory(ctx, r.State, runs...)
}

// hasKeyOf reports whether the target has the key of an old repo. A missing key differs.
func (r *restore) hasKeyOf(old *oldRepo) bool {
	same, err := r.sharesKeyWith(old)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !r.o.Key {
		r.skip("tickets and accounts that belong to the key: %v", err)
	}
	return same
}

func (r *restore) sharesKeyWith(old *oldRepo) (bool, error) {
	if r.Dir == "" {
		return false, nil
	}
	here, hereErr := os.ReadFile(filepath.Join(r.Dir, "key"))
	there, thereErr := os.ReadFile(filepath.Join(old.dir, "key"))
	err := cmp.Or(hereErr, thereErr)
	return err == nil && bytes.Equal(here, there), err
}

// restoreDoc merges a document. Its own faults are reported, and do not stop the others.
func (r *restore) restoreDoc(ctx context.Context, d *replica.Doc, o replica.RestoreOptions) error {
	if r.Docs == nil {
		r.skip("document %s %s: the node's key is not Ed25519", d.ID(), d.Name())
		return nil
	}
	o.Name = freeName(r.Docs, d)
	here, err := r.Docs.Restore(ctx, d, o)
	switch {
	case ctx.Err() != nil || errors.Is(err, volume.ErrFull):
		return errors.Join(ctx.Err(), err)
	case errors.Is(err, replica.ErrEmpty):
		r.o.Note(fmt.Sprintf("document %s %s had no commits yet: open it again with its ticket", d.ID(), d.Name()))
	case err != nil:
		r.skip("document %s %s (if it is damaged in this repo, p2pnode doc forget it and restore again): %v", d.ID(), d.Name(), err)
	default:
		r.res.Docs++
		if here.Name() != d.Name() {
			r.o.Note(fmt.Sprintf("document %s %s is named %q in this repo", d.ID(), d.Name(), here.Name()))
		}
	}
	return nil
}

// addMissing copies the keys below a prefix that a state lacks.
func addMissing(ctx context.Context, to ds.Datastore, from ds.Read, prefix string) error {
	for e, err := range ds.QueryIter(ctx, from, query.Query{Prefix: prefix}) {
		has := false
		if err == nil {
			has, err = to.Has(ctx, ds.RawKey(e.Key))
		}
		if err == nil && !has {
			err = to.Put(ctx, ds.RawKey(e.Key), e.Value)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *restore) restoreFile(old *oldRepo, name string, replace func(path string, data []byte) (string, error)) error {
	f, err := os.Open(filepath.Join(old.dir, name))
	if err != nil {
		return err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, fileSizeMax+1))
	if err == nil && len(data) > fileSizeMax {
		err = fmt.Errorf("%s has more than %d bytes", name, fileSizeMax)
	}
	if err != nil {
		return err
	}
	former, err := replace(filepath.Join(r.Dir, name), data)
	if err == nil && former != "" {
		r.o.Note(fmt.Sprintf("the previous %s was saved as %s", name, former))
	}
	return err
}
