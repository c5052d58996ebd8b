package extract

import (
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/p2pnode/p2pnode/internal/fsio/outdir"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

// The actions in the Plan of Options.Compare. A folder that one side lacks is one change.
const (
	OnlyInTree   Action = "only-in-tree"
	OnlyInTarget Action = "only-in-target"
	Differs      Action = "differs"
)

// contrast is rehearse for Options.Compare: it reports how the target differs from the tree, by path.
func (u *update) contrast(tree []assemble.Entry) error {
	steps, err := plan(tree, u.target.lone, u, u.o, &u.done)
	if err != nil {
		return err
	}
	report := func(a Action, at string, isDir bool) {
		if isDir {
			at += "/"
		}
		u.done.Plan = append(u.done.Plan, Change{a, at})
	}

	// shared has the folders that both sides have.
	shared, planned := map[string]bool{".": true}, make(map[string]bool, len(steps))
	for _, s := range steps {
		planned[s.At] = true
		switch {
		case !shared[path.Dir(s.At)]:
		case s.action == unchanged && s.isDir():
			shared[s.At] = true
		case s.action == create:
			report(OnlyInTree, s.At, s.isDir())
		case s.action != unchanged:
			report(Differs, s.At, false)
		}
	}
	for _, treePath := range u.done.LeftOut {
		report(OnlyInTree, treePath, false)
	}
	if u.target.lone != "" {
		return nil
	}

	for dir := range shared {
		names, err := outdir.ReadNames(filepath.Join(u.target.dir, dir), 0)
		if err != nil {
			return err
		}
		for _, name := range names {
			at := path.Join(dir, name)
			isOurs := outfile.IsStage(name) || at == followerState
			if !planned[at] && !isOurs {
				_, info, err := u.target.Find(at)
				report(OnlyInTarget, at, err == nil && info.IsDir())
			}
		}
	}
	slices.SortFunc(u.done.Plan, func(a, b Change) int { return strings.Compare(a.Path, b.Path) })
	return nil
}

// followerState is mirror.StateName, which is no part of a followed folder's content.
const followerState = ".p2pnode"
