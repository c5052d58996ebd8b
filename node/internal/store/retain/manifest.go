package retain

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	ds "github.com/ipfs/go-datastore"
)

// ErrUnknownKind means that a repo has been used by a build with a kind of root that this build lacks.
var ErrUnknownKind = errors.New("the repo may hold roots of a kind that this version does not know")

const manifestKey = "/retention"

// inPlaceKind has no roots, but releases up to 0.6.0 have recorded it.
const inPlaceKind = "in-place file"

// manifest is the record of the kinds of root that a repo may hold. A repo of format 1 has none.
type manifest struct {
	Kinds []string `json:"kinds"`
}

// readManifest returns nil if the state has none.
func readManifest(ctx context.Context, state ds.Read) (*manifest, error) {
	text, err := state.Get(ctx, ds.NewKey(manifestKey))
	if errors.Is(err, ds.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read kinds of roots: %w", err)
	}
	var m manifest
	if err := json.Unmarshal(text, &m); err != nil {
		return nil, fmt.Errorf("read kinds of roots: %w: %w", ErrDamaged, err)
	}
	return &m, nil
}

// checkKinds returns ErrUnknownKind if the state's manifest names a kind that has no root set here.
func (k *Collector) checkKinds(ctx context.Context, state ds.Read) error {
	m, err := readManifest(ctx, state)
	if m == nil {
		return err
	}
	unknown := slices.DeleteFunc(m.Kinds, func(kind string) bool {
		return kind == inPlaceKind || slices.ContainsFunc(k.sets, func(set RootSet) bool { return set.Kind() == kind })
	})
	if len(unknown) > 0 {
		return fmt.Errorf("%w: %s", ErrUnknownKind, strings.Join(unknown, ", "))
	}
	return nil
}

// Register records the kinds of all root sets in the state, so that a build which lacks one removes no blocks. A state
// without that record is of format 1, and its unreferenced blocks become inherited first. The record is written last, so
// an interrupted call is completed by the next. Call it after the last Add, and before the store is used.
//
// The Collector is safe to use after an error: it evicts nothing that might be inherited.
func (k *Collector) Register(ctx context.Context) error {
	m, err := readManifest(ctx, k.state)
	if err != nil {
		return err
	}
	changed := m == nil
	if m == nil {
		if err := k.inherit(ctx); err != nil {
			return fmt.Errorf("record unpinned blocks: %w", err)
		}
		m = new(manifest)
	}
	for _, set := range k.sets {
		if !slices.Contains(m.Kinds, set.Kind()) {
			m.Kinds, changed = append(m.Kinds, set.Kind()), true
		}
	}
	if !changed {
		return nil
	}
	text, err := json.Marshal(m)
	if err == nil {
		err = k.state.Put(ctx, ds.NewKey(manifestKey), text)
	}
	if err != nil {
		return fmt.Errorf("record kinds of roots: %w", err)
	}
	return nil
}
