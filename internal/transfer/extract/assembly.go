package extract

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/unixfs/codec"
)

// An assembly is an update whose parts a node writes. Its methods are the steps of which the strategies consist.
type assembly struct {
	*update
	node    assemble.Node
	first   assemble.Round
	origins provenance
	seeds   []supply
	// copiesOlder: the node copies the leaves that older copies supply into its repo, instead of referring to those files.
	copiesOlder bool

	pending []assemble.Entry // files that differ from their older copies, and wait for fillParts
	opened  []assemble.Entry // files whose parts the node has
}

// eachRound has the node walk the tree, and calls f with the files that each round finds.
func (a *assembly) eachRound(ctx context.Context, f func(files []assemble.Entry) error) error {
	round := a.first
	if round.Shallow { // it names only the root's entries
		a.suggest(ctx)
		round.Files = nil
	}

	for {
		err := f(round.Files)
		if err != nil || round.Final {
			return err
		}
		if round, err = a.node.Plan(ctx); err != nil {
			return err
		}
	}
}

// compareAll compares all files with their older copies. It leaves the guesses to the round that reads them.
func (a *assembly) compareAll(ctx context.Context) error {
	return a.eachRound(ctx, func(files []assemble.Entry) error {
		_, err := a.compareOlder(ctx, files)
		return err
	})
}

// compareOlder has the node compare files with their older copies, and adds those that need a part to a.pending. A guess
// is a small entry that the node has not read yet. It is returned instead if it is known to differ; the next round names
// any other guess again, unless it is unchanged.
func (a *assembly) compareOlder(ctx context.Context, files []assemble.Entry) (guesses []assemble.Entry, _ error) {
	for batch := range slices.Chunk(files, assemble.OffersMax) {
		if err := a.offerOlder(ctx, batch); err != nil {
			return nil, err
		}
		if err := a.offerSeeds(ctx, batch); err != nil {
			return nil, err
		}

		for _, e := range batch {
			if _, same := a.same[string(e.Path)]; same {
				continue
			}
			a.listReplaceable(&e)
			switch _, _, old := a.older(&e); {
			case old != nil && a.o.Existing == Skip: // it is not downloaded
			case !e.Guess:
				a.pending = append(a.pending, e)
			case cannotMatch(old, e):
				guesses = append(guesses, e)
			}
		}

		if err := a.stage.out.Flush(); err != nil {
			return nil, a.target.failure("", err)
		}
	}
	return guesses, nil
}

// cannotMatch reports whether an older copy, which may be nil, is known to differ from a guess. The size of a guess is
// that of its block, which exceeds the file's by at most WrapSizeMax.
func cannotMatch(old fs.FileInfo, guess assemble.Entry) bool {
	if old == nil {
		return true
	}
	return !old.IsDir() && (old.Size() > guess.Size || old.Size() < guess.Size-codec.WrapSizeMax)
}

// offerOlder offers the older copies of files to the node, and notes in a.same those that have their entry's bytes.
func (a *assembly) offerOlder(ctx context.Context, files []assemble.Entry) error {
	var (
		offers   []assemble.Offer
		paths    []string // in the tree, for each offer
		versions []Version
	)
	for _, e := range files {
		at, p, info := a.older(&e)
		if info == nil || !info.Mode().IsRegular() {
			continue
		}
		v, origin := a.origins.inspect(at, p, info)
		if f, err := p.OpenRead(); err == nil {
			defer f.Close()
			if v.Sum == 0 && a.origins.needsSum(e, info) {
				// Take the sum before the node reads the file, so that a later edit cannot pass for the entry.
				v.Sum = Checksum(p, info, a.buf)
			}
			offers = append(offers, assemble.Offer{ID: e.ID, Path: []byte(p.Path()), File: f, Stays: a.o.Existing == Skip, Private: a.withholds(origin), Known: origin == known})
			paths = append(paths, string(e.Path))
			versions = append(versions, v)
		}
	}

	same, err := a.offer(ctx, offers)
	for i := range same {
		if same[i] {
			a.same[paths[i]] = versions[i]
		}
	}
	return err
}

// offer passes files of the target to the node, which takes leaves from them.
func (a *assembly) offer(ctx context.Context, offers []assemble.Offer) (same []bool, _ error) {
	if len(offers) == 0 {
		return nil, nil
	}
	if slices.ContainsFunc(offers, func(o assemble.Offer) bool { return o.Private }) {
		if err := a.stage.notePrivate(); err != nil {
			return nil, a.target.failure("", err)
		}
	}
	return a.node.Reuse(ctx, offers, a.copiesOlder)
}

// prepareFetch does all that may spare or refuse the fetch of leaves: it reports conflicts, finds renamed files, and
// frees the space of outdated parts.
func (a *assembly) prepareFetch(ctx context.Context) error {
	// A target that this attempt has made has no files to conflict with, or to search.
	if len(a.opened)+len(a.pending) > 0 && (!a.target.made || len(a.seeds) > 0) {
		tree, err := a.listTree(ctx)
		if err != nil {
			return err
		}
		if _, err := a.plan(tree, new(Result)); err != nil {
			return err
		}
		if err := a.offerRenamed(ctx, tree); err != nil {
			return err
		}
	}

	if a.stage.resumed {
		a.stage.prune(slices.Concat(a.opened, a.pending))
	}
	return nil
}

// listTree returns the checked tree, without fetching a leaf.
func (a *assembly) listTree(ctx context.Context) ([]assemble.Entry, error) {
	got, err := checked(a.node.Tree(ctx))
	if err = cmp.Or(err, got.lost); err != nil {
		return nil, err
	}
	return got.tree, a.listRest(got.tree)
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

// fetched is a checked tree, of which at least one file has arrived if any is Missing.
type fetched struct {
	tree []assemble.Entry
	lost error // why the first missing file is; or nil
}

// fetch has the node get the leaves that it lacks.
func (a *assembly) fetch(ctx context.Context) (fetched, error) { return checked(a.node.Fetch(ctx)) }

// checked checks a result of Node.Tree or Node.Fetch, and tells the loss of some files from a failure.
func checked(tree []assemble.Entry, err error) (fetched, error) {
	hasArrived := func(e assemble.Entry) bool { return e.ID != 0 && !e.Missing }
	isPartial := errors.Is(err, block.ErrNotFound) && slices.ContainsFunc(tree, hasArrived)
	if err != nil && !isPartial {
		return fetched{}, err
	}
	if len(tree) == 0 {
		return fetched{}, errNoEntry
	}

	for i, check := 1, newChecker(); i < len(tree); i++ {
		if err := check.admit(&tree[i]); err != nil {
			return fetched{}, err
		}
	}
	return fetched{tree: tree, lost: err}, nil
}

// A destination is where the node writes the leaves that arrive for a file with a part.
type destination int

const (
	partOnly destination = iota
	partAndRepo
)

// fillParts opens the parts of the pending files, and has the node complete all parts.
func (a *assembly) fillParts(ctx context.Context, to destination) (fetched, error) {
	if err := a.openParts(ctx, a.pending, to); err != nil {
		return fetched{}, err
	}
	got, err := a.fetch(ctx)
	if err != nil {
		return fetched{}, err
	}

	hasPart := make(map[int]bool, len(a.opened))
	for _, e := range a.opened {
		hasPart[e.ID] = true
	}
	for _, e := range got.tree {
		if hasPart[e.ID] && !e.Missing {
			a.staged[string(e.Path)] = true
		}
	}
	return got, a.listRest(got.tree)
}

// openParts gives the node a part to write for each file, unless the stage's volume lacks the space for all of them.
func (a *assembly) openParts(ctx context.Context, files []assemble.Entry, to destination) error {
	var need int64
	for _, e := range files {
		var taken int64 // by the part of an earlier attempt
		a.reclaim(&e)
		if a.stage.resumed {
			if _, info, err := a.stage.Find(partOf(e.Path)); err == nil {
				taken = outdir.Allocated(info)
			}
		}
		need += spaceFor(&e, taken)
	}
	if err := checkSpace(a.stage.Stage, a.target.out, need); err != nil {
		return err
	}

	for batch := range slices.Chunk(files, assemble.OffersMax) {
		if err := a.openBatch(ctx, batch, to); err != nil {
			return err
		}
	}
	a.opened = append(a.opened, files...)
	return nil
}

// openBatch opens the parts of at most OffersMax files, and passes them to the node.
func (a *assembly) openBatch(ctx context.Context, files []assemble.Entry, to destination) error {
	var parts []assemble.Offer
	for _, e := range files {
		f, p, err := a.stage.openPart(&e, os.O_CREATE) // the node reuses the bytes that a part has
		if err != nil {
			return a.target.failure(string(e.Path), err)
		}
		defer f.Close()
		parts = append(parts, assemble.Offer{ID: e.ID, Path: []byte(p.Path()), File: f, Name: filepath.Join(a.target.out, string(e.Path)),
			Private: a.stage.resumesPrivate, ToRepo: to == partAndRepo})
	}
	return a.node.Into(ctx, parts)
}

// serveInPlace tells the node the final paths of the parts, so that it can go on serving their leaves.
func (a *assembly) serveInPlace(ctx context.Context, steps []Step) {
	for batch := range slices.Chunk(steps, assemble.OffersMax) {
		var moved []assemble.Offer
		for _, s := range batch {
			_, isCopy := a.same[string(s.Path)] // the node has not written the part of a twin
			if s.ID != 0 && a.staged[string(s.Path)] && !isCopy {
				moved = append(moved, assemble.Offer{ID: s.ID, Path: []byte(filepath.Join(a.target.dir, s.At))})
			}
		}
		if len(moved) > 0 {
			_ = a.node.Keep(ctx, moved) // the download is complete even if the node cannot serve it
		}
	}
}
