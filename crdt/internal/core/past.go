package core

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/history"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
)

// At returns the document as a replica shows it that has received only some heads and their ancestors.
func (d *Doc) At(heads []commit.ID) (*Doc, error) {
	version, err := d.version("version of", heads)
	if err != nil {
		return nil, err
	}
	from := d.Source()
	past, err := d.at(version, from)
	if err != nil {
		return nil, err
	}
	if _, err := past.EnforceHorizons(from); err != nil {
		return nil, err
	}
	if err := past.merge(from); err != nil {
		return nil, err
	}
	return past, nil
}

// version returns the numbers of heads. The empty version precedes any horizon.
func (d *Doc) version(action string, heads []commit.ID) ([]int, error) {
	version, err := d.History.Version(heads)
	if err == nil && len(heads) == 0 && d.History.Compacted() {
		err = history.ErrBeforeHorizon
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", action, d.ID, err)
	}
	return version, nil
}

// Replay returns the document as of a version, without putting horizons into effect. An empty version yields the base.
func (d *Doc) Replay(version []int) (*Doc, error) { return d.at(version, d.Source()) }

func (d *Doc) at(version []int, from *Source) (*Doc, error) {
	var ids []commit.ID
	for _, s := range slices.Backward(d.History.Unseen(version, nil)) {
		ids = append(ids, d.History.IDs[s.First:s.End]...)
	}
	past := newEmpty(d.replica.ForPast(), d.blocks)
	if err := past.rebuild(d.Rules.Base(), ids, from); err != nil {
		return nil, err
	}
	if err := past.merge(from); err != nil {
		return nil, err
	}
	past.broken = fmt.Errorf("change %s: %w", d.ID, ErrPast)
	return past, nil
}

// repeat applies a commit to a past version that has its parents.
func (d *Doc) repeat(c history.Received, from *Source) error {
	a := applying{doc: d}
	if err := a.add(c, d.History.Parents(c.Commit), rules.Rules.Repeat); err != nil {
		return err
	}
	if a.batch.IsStale() {
		if err := d.rebuild(d.Rules.Base(), d.History.IDs, from); err != nil {
			return err
		}
	}
	return d.merge(from)
}
