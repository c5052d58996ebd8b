package extract

import (
	"cmp"
	"context"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// A Seed is an older version of a download that lies elsewhere than its target. It is only read.
type Seed struct {
	Path string // of a file or folder
	// History tells which of its files the sender has delivered; no other is read. It is nil if the user has named the
	// seed, and so agreed that the sender may learn its content.
	History *History
}

// A supply is an open folder whose files may have bytes of the download: the target, or that of a Seed.
type supply struct {
	*outdir.Cursor
	lone    string // the only name in it that counts; or ""
	origins provenance
}

// openSeeds opens the seeds that suit the download. One that cannot be read only saves nothing.
func (a *assembly) openSeeds() {
	for _, seed := range a.o.Seeds {
		dir, err := filepath.EvalSymlinks(seed.Path)
		info, missing := os.Stat(dir)
		if err != nil || missing != nil {
			continue
		}

		s := supply{Cursor: new(outdir.Cursor), origins: byConsent{}}
		if !info.IsDir() {
			dir, s.lone = filepath.Dir(dir), filepath.Base(dir)
		}
		if seed.History != nil {
			s.origins = byHistory{seed.History, a.buf}
		}
		isOtherKind := seed.History != nil && info.IsDir() != (a.target.lone == "")
		dir, err = outdir.RealPath(dir)
		if err != nil || isOtherKind || s.Start(dir) != nil {
			continue
		}

		isTarget := os.SameFile(s.Top().Info, a.target.Top().Info) && (s.lone == "" || s.lone == a.target.lone)
		if isTarget && seed.History == nil {
			a.origins = byConsent{}
		}
		if isTarget && s.lone == a.target.lone {
			s.Close()
			continue
		}
		a.seeds = append(a.seeds, s)
	}
}

func (a *assembly) closeSeeds() {
	for _, s := range a.seeds {
		s.Close()
	}
}

// open returns the offer of a regular file that the sender has delivered or the user has named. The caller closes it.
func (s supply) open(at string, id int) (_ assemble.Offer, _ Origin, ok bool) {
	p, info, err := s.Find(at)
	if err != nil || !info.Mode().IsRegular() {
		return assemble.Offer{}, foreign, false
	}
	_, origin := s.origins.inspect(at, p, info)
	if origin == foreign {
		return assemble.Offer{}, foreign, false
	}
	f, err := p.OpenRead()
	return assemble.Offer{ID: id, Path: []byte(p.Path()), File: f, Elsewhere: true, Private: origin != known, Known: origin == known}, origin, err == nil
}

// offerSeeds offers the files that the seeds have at the paths of up to OffersMax entries.
func (a *assembly) offerSeeds(ctx context.Context, files []assemble.Entry) error {
	for _, s := range a.seeds {
		var offers []assemble.Offer
		for _, e := range files {
			at, _, old := a.older(&e)
			_, same := a.same[string(e.Path)]
			isSkipped := old != nil && a.o.Existing == Skip
			if same || isSkipped || (s.lone != "" && a.target.lone == "") {
				continue
			}
			if o, _, ok := s.open(cmp.Or(s.lone, at), e.ID); ok {
				offers = append(offers, o)
			}
		}
		if err := a.offerAndClose(ctx, offers); err != nil {
			return err
		}
	}
	return nil
}

func (a *assembly) offerAndClose(ctx context.Context, offers []assemble.Offer) error {
	_, err := a.offer(ctx, offers)
	for _, o := range offers {
		o.File.Close()
	}
	return err
}

// A renameSearch looks for the files that pending ones may have been renamed from. A file with the size of a pending one
// is offered for that, and one offer is enough, since the node takes any leaf of the tree from any offer. A file whose
// path the tree lacks is offered for a new one of its name, or else as a stray.
type renameSearch struct {
	*assembly
	entries map[string]*assemble.Entry // of the tree, by path
	bySize  map[int64]int              // the IDs of the pending files
	byName  map[string]int             // those of the ones without an older copy
}

// offerRenamed searches the target and the seeds.
func (a *assembly) offerRenamed(ctx context.Context, tree []assemble.Entry) error {
	if len(a.pending) == 0 {
		return nil
	}
	r := renameSearch{a, make(map[string]*assemble.Entry), make(map[int64]int), make(map[string]int)}
	for i, e := range tree {
		r.entries[cmp.Or(a.target.lone, string(e.Path))] = &tree[i]
	}
	for _, e := range a.pending {
		r.bySize[e.Size] = e.ID
		if at, _, old := a.older(&e); old == nil {
			r.byName[path.Base(at)] = e.ID
		}
	}

	supplies := slices.DeleteFunc(slices.Clone(a.seeds), func(s supply) bool { return s.lone != "" && a.target.lone != "" })
	if r.searchesTarget() {
		supplies = append(supplies, supply{Cursor: &a.target.Cursor, origins: a.origins})
	}
	for _, s := range supplies {
		if err := r.search(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// searchesTarget reports whether the target may help. The node knows the leaves of indexed files already, except for the
// private ones, so only a new file can gain from them.
func (r renameSearch) searchesTarget() bool {
	if len(r.base.Index.entries) > 0 {
		return r.base.Index.HasPrivate() || len(r.byName) > 0
	}
	_, isSeed := r.origins.(byConsent)
	return r.target.lone == "" && (isSeed || len(r.history.Origins) > 0)
}

// search walks one supply. It may be a home folder, so hidden files are left alone, and only a seed that the user has
// named is walked beyond the size of the download.
func (r renameSearch) search(ctx context.Context, s supply) error {
	budget := 2*len(r.entries) + strangersMax
	if _, isNamed := s.origins.(byConsent); isNamed {
		budget += seedEntriesMax
	}
	isTarget := s.Cursor == &r.target.Cursor

	var offers []assemble.Offer
	err := fs.WalkDir(s.Top().FS(), cmp.Or(s.lone, "."), func(at string, d fs.DirEntry, err error) error {
		budget--
		if budget < 0 {
			return fs.SkipAll
		}
		if err != nil || at == "." {
			return nil
		}

		e := r.entries[at]
		isHidden := at != s.lone && strings.HasPrefix(d.Name(), ".")
		isHeld := e != nil && e.Held && !r.base.Index.HasPrivate()
		if d.IsDir() && (isHidden || isHeld || outfile.IsStage(d.Name())) {
			return fs.SkipDir
		}
		if _, same := r.same[at]; !d.Type().IsRegular() || isHidden || isHeld || (same && isTarget) {
			return nil
		}

		id, isOffered := r.entryFor(s, at)
		if !isOffered {
			return nil
		}
		if o, origin, ok := s.open(at, id); ok {
			if isTarget {
				o.Private = r.withholds(origin)
			}
			offers = append(offers, o)
		}
		if len(offers) == assemble.OffersMax {
			err, offers = r.offerAndClose(ctx, offers), nil
		}
		return err
	})
	return cmp.Or(err, r.offerAndClose(ctx, offers))
}

// entryFor returns the ID for which a file is offered, if it is.
func (r renameSearch) entryFor(s supply, at string) (id int, ok bool) {
	_, info, err := s.Find(at)
	if err != nil {
		return 0, false
	}
	e, id := r.entries[at], r.bySize[info.Size()]
	if e != nil && s.lone == "" { // it has been offered for that entry
		return id, id != 0 && (e.Held || e.Size != info.Size())
	}
	if id != 0 {
		return id, true
	}
	return r.byName[path.Base(at)], s.origins.lists(at) && (len(r.byName) > 0 || s.Cursor != &r.target.Cursor)
}
