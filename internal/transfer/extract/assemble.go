package extract

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/unixfs/codec"
)

// Assemble is To without a stream: the node writes the leaves into the stage, and takes as many as it can from older
// copies. round is the first round of the node's plan. If the sources lack some files, the others are written, and the
// error matches block.ErrNotFound. An error that matches assemble.ErrUnsuitable has left the target as it was.
func Assemble(ctx context.Context, out string, node assemble.Node, round assemble.Round, o Options) (Result, error) {
	t, err := locate(out, round.Root, o)
	if err != nil {
		return Result{}, err
	}
	if t.device {
		return Result{}, fmt.Errorf("%w: %s is not a regular file", assemble.ErrUnsuitable, t.out)
	}

	return run(t, round.Root, o, func(u *update) error {
		a := &assembly{update: u, node: node, keepsPrivate: round.Withholds}
		tree, lost := a.receive(ctx, round)
		// A download delivers the files that have arrived, but a mirror takes a version whole or not at all.
		if tree == nil || (lost != nil && o.revision != nil) {
			return lost
		}

		steps, err := u.deliver(tree)
		if u.o.InPlace && !o.DryRun {
			a.keep(ctx, steps)
		}
		if err == nil && o.revision != nil {
			err = u.record(steps)
		}
		return cmp.Or(err, lost)
	})
}

// assembly receives the files of an update from a node.
type assembly struct {
	*update
	node    assemble.Node
	lent    []assemble.Entry // files whose parts the node has been given to write
	pending []assemble.Entry // files that differ from their older copies, and need a part

	keepsPrivate bool // the node keeps private offers from its peers; see assemble.Round.Withholds
	writesBoth   bool // each leaf goes to the repo and to its part as it arrives
}

// receive stages the files that differ from their older copies, and returns the tree. If the sources lack some files,
// it returns both the tree and the error of Node.Fetch. A dry run stops before the leaves are fetched.
//
// The leaves reach the parts in one of three ways:
//   - In place, they go only to the parts.
//   - With writesBoth, they go to the repo and to the parts as they arrive.
//   - Otherwise a first Fetch brings them into the repo, and a second one copies them to the parts.
func (a *assembly) receive(ctx context.Context, round assemble.Round) (tree []assemble.Entry, err error) {
	// A shallow round names only the root's entries, for suggest. It also shows that the node can take leaves from
	// renamed files. An older daemon supports neither search.
	searches := round.Shallow
	if searches {
		a.suggest(ctx, round)
		round.Files = nil
	}

	// Each round names further files, which the node compares with their older copies.
	for err = a.offer(ctx, round.Files); err == nil && !round.Final; {
		if round, err = a.node.Plan(ctx); err == nil {
			err = a.offer(ctx, round.Files)
		}
	}
	if err != nil {
		return nil, err
	}

	if len(a.lent)+len(a.pending) > 0 || a.o.DryRun {
		tree, err = a.preview(ctx)
		if err != nil || a.o.DryRun {
			return tree, err
		}
	}

	// A renamed file saves a fetch too. The node already knows the files of a mirror, except for the private ones.
	if (searches || a.o.revision.hasPrivate()) && len(a.pending) > 0 {
		if err := a.offerRenamed(ctx, tree); err != nil {
			return nil, err
		}
	}
	if a.stage.resumed {
		a.stage.prune(slices.Concat(a.lent, a.pending))
	}

	// A resumed download goes through the repo first, since the leaves that its parts hold would never reach it.
	a.writesBoth = !a.o.InPlace && round.Copies && !a.stage.resumed
	if !a.o.InPlace && !a.writesBoth && len(a.pending) > 0 { // without parts, the leaves go to the repo
		tree, err = checked(a.node.Fetch(ctx))
		if tree == nil {
			return nil, err
		}
	}

	if err := a.lend(ctx, a.pending); err != nil {
		return nil, err
	}
	tree, err = checked(a.node.Fetch(ctx))
	if tree == nil {
		return nil, err
	}

	// The parts are complete now, except for those of missing files.
	lent := make(map[int]bool, len(a.lent))
	for _, e := range a.lent {
		lent[e.ID] = true
	}
	for _, e := range tree {
		if lent[e.ID] && !e.Missing {
			a.staged[string(e.Path)] = true
		}
	}
	if failed := a.listRest(tree); failed != nil {
		return nil, failed
	}
	return tree, err
}

// preview returns the tree, and reports its conflicts before any leaf is fetched. It returns no tree for a target that
// this attempt has made, since that has no files to conflict with.
func (a *assembly) preview(ctx context.Context) ([]assemble.Entry, error) {
	if a.target.made {
		return nil, nil
	}
	tree, err := checked(a.node.Tree(ctx))
	if err == nil {
		err = a.listRest(tree)
	}
	if err == nil && !a.o.DryRun {
		_, err = a.plan(tree, new(Result))
	}
	if err != nil {
		return nil, err
	}
	return tree, nil
}

// listRest lists the older copies of the entries that no round names, such as empty files and links, and ends the
// listing.
func (a *assembly) listRest(tree []assemble.Entry) error {
	for i := range tree {
		if tree[i].ID == 0 {
			a.listReplaceable(&tree[i])
		}
	}
	return a.endListing()
}

// checked filters a result of Node.Tree or Node.Fetch. It returns the tree only if all its names are valid, and if
// either err is nil or some files are missing while at least one has arrived.
func checked(tree []assemble.Entry, err error) ([]assemble.Entry, error) {
	if err != nil {
		hasArrived := func(e assemble.Entry) bool { return e.ID != 0 && !e.Missing }
		isPartial := errors.Is(err, block.ErrNotFound) && slices.ContainsFunc(tree, hasArrived)
		if !isPartial {
			return nil, err
		}
	}

	for i, check := 1, newChecker(); i < len(tree); i++ {
		if err := check.admit(&tree[i]); err != nil {
			return nil, err
		}
	}
	return tree, err
}

// offer has the node compare a round's files with their older copies, and notes those that need a part.
func (a *assembly) offer(ctx context.Context, files []assemble.Entry) error {
	// A guess is a small entry that the node has not read yet, since reading it would put its block into the repo. An
	// in-place download avoids that by giving it a part before the next round, if its older copy cannot be the same.
	var guesses []assemble.Entry
	for batch := range slices.Chunk(files, assemble.OffersMax) {
		if err := a.reuse(ctx, batch); err != nil {
			return err
		}

		for _, e := range batch {
			if _, same := a.same[string(e.Path)]; same {
				continue
			}
			a.listReplaceable(&e)
			switch _, _, old := a.older(&e); {
			case a.o.DryRun, old != nil && a.o.Existing == Skip: // it is not downloaded
			case !e.Guess:
				a.pending = append(a.pending, e)
			case a.o.InPlace && cannotMatch(old, e):
				guesses = append(guesses, e) // the next round names the other guesses again, unless they are unchanged
			}
		}

		if err := a.stage.out.Flush(); err != nil {
			return a.target.failure("", err)
		}
	}
	return a.lend(ctx, guesses)
}

// cannotMatch reports whether an older copy, which may be nil, is known to differ from a guess. The size of a guess is
// that of its block, which exceeds the file's by at most WrapSizeMax.
func cannotMatch(old fs.FileInfo, guess assemble.Entry) bool {
	if old == nil {
		return true
	}
	return !old.IsDir() && (old.Size() > guess.Size || old.Size() < guess.Size-codec.WrapSizeMax)
}

// reuse offers the older copies of files to the node, and notes in a.same those that have their entry's bytes.
func (a *assembly) reuse(ctx context.Context, files []assemble.Entry) error {
	var (
		offers   []assemble.Offer
		paths    []string // in the tree, for each offer
		versions []version
	)
	for _, e := range files {
		at, p, info := a.older(&e)
		if info == nil || !info.Mode().IsRegular() {
			continue
		}
		v, origin := a.inspect(at, p, info)
		// An older daemon would serve a private file to its peers, so it is not shown one.
		if a.withholds(origin) && !a.keepsPrivate {
			continue
		}

		if f, err := p.read(); err == nil {
			defer f.Close()
			if v.Sum == 0 && a.needsSum(e, info) {
				// Take the sum before the node reads the file, so that a later edit cannot pass for the entry.
				v.Sum = checksum(p, info, a.buf)
			}
			offers = append(offers, assemble.Offer{ID: e.ID, Path: []byte(p.path()), File: f, Stays: a.o.Existing == Skip, Private: a.withholds(origin)})
			paths = append(paths, string(e.Path))
			versions = append(versions, v)
		}
	}

	same, err := a.supply(ctx, offers)
	for i := range same {
		if same[i] {
			a.same[paths[i]] = versions[i]
		}
	}
	return err
}

// needsSum reports whether an older copy that turns out to be the entry is recorded by its checksum.
func (a *assembly) needsSum(e assemble.Entry, info fs.FileInfo) bool {
	if a.o.revision != nil {
		return e.Size == info.Size() || info.Size() <= block.SizeMax
	}
	return a.o.History != nil && info.Size() <= rereadSizeMax
}

// supply passes older copies to the node. Before the first private one it notes durably in the journal that the parts
// may get private bytes, which a resumed download must know.
func (a *assembly) supply(ctx context.Context, offers []assemble.Offer) (same []bool, _ error) {
	if len(offers) == 0 {
		return nil, nil
	}
	if !a.stage.Private && !a.o.DryRun && slices.ContainsFunc(offers, func(o assemble.Offer) bool { return o.Private }) {
		a.stage.Private = true
		if err := cmp.Or(a.stage.save(), outfile.Sync(a.stage.file)); err != nil {
			return nil, a.target.failure("", err)
		}
	}
	return a.node.Reuse(ctx, offers, !a.o.InPlace && !a.o.DryRun)
}

// lend gives the node a part to write for each file, unless the stage's volume lacks the space for all of them.
func (a *assembly) lend(ctx context.Context, files []assemble.Entry) error {
	var need int64
	for _, e := range files {
		var taken int64 // by the part of an earlier attempt
		a.reclaim(&e)
		if a.stage.resumed {
			if _, info, err := a.stage.find(partOf(e.Path)); err == nil {
				taken = allocated(info)
			}
		}
		need += spaceFor(&e, taken)
	}
	err := checkSpace(a.stage.Stage, a.target.out, need)

	for batch := range slices.Chunk(files, assemble.OffersMax) {
		if err == nil {
			err = a.into(ctx, batch)
		}
	}
	a.lent = append(a.lent, files...)
	return err
}

// into opens the parts of at most OffersMax files, and passes them to the node.
func (a *assembly) into(ctx context.Context, files []assemble.Entry) error {
	var parts []assemble.Offer
	for _, e := range files {
		// The node reuses the bytes that a part has. An older daemon would also serve them, even if they are private.
		flag := os.O_CREATE
		if a.stage.resumesPrivate && !a.keepsPrivate {
			flag |= os.O_TRUNC
		}
		f, p, err := a.stage.openPart(&e, flag)
		if err != nil {
			return a.target.failure(string(e.Path), err)
		}
		defer f.Close()
		parts = append(parts, assemble.Offer{ID: e.ID, Path: []byte(p.path()), File: f, Name: filepath.Join(a.target.out, string(e.Path)),
			Private: a.stage.resumesPrivate, ToRepo: a.writesBoth})
	}
	return a.node.Into(ctx, parts)
}

// keep tells the node the final paths of the parts, so that it can go on serving their leaves.
func (a *assembly) keep(ctx context.Context, steps []step) {
	for batch := range slices.Chunk(steps, assemble.OffersMax) {
		var moved []assemble.Offer
		for _, s := range batch {
			_, isCopy := a.same[string(s.Path)] // the node has not written the part of a twin
			if s.ID != 0 && a.staged[string(s.Path)] && !isCopy {
				moved = append(moved, assemble.Offer{ID: s.ID, Path: []byte(filepath.Join(a.target.dir, s.at))})
			}
		}
		if len(moved) > 0 {
			_ = a.node.Keep(ctx, moved) // the download is complete even if the node cannot serve it
		}
	}
}
