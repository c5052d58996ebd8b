package namesys

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	ds "github.com/ipfs/go-datastore"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
)

// A backup does not know how often its original published afterwards, and the network may be out of reach or have
// forgotten. So the first Publish of a restored name jumps to the time of the restore in milliseconds, which is above
// any count of publications, also one that began at an earlier jump.

func clockSequence() uint64 { return uint64(max(time.Now().UnixMilli(), 0)) }

// Restored counts the keys of a Restore.
type Restored struct{ Keys, Skipped int }

// Restore adds the keys and records of an old state, whose node had the encoded identity; that may be nil. A key
// whose label is taken gets another. note receives messages for the user.
func (s *System) Restore(ctx context.Context, old ds.Read, identity []byte, note func(string)) (res Restored, _ error) {
	keys, err := slots(ctx, old, KeysPrefix)
	if err != nil {
		return res, err
	}
	var self []peer.ID
	if key, err := crypto.UnmarshalPrivateKey(identity); err == nil {
		self = append(self, describe(Self, key).ID)
	}

	// Records come first: a key must not be usable without its floor.
	if err := s.restoreEntries(ctx, old, keys, self...); err != nil {
		return res, err
	}

	here, err := slots(ctx, s.o.State, KeysPrefix)
	if err != nil {
		return res, err
	}
	for _, at := range keys {
		if slices.ContainsFunc(here, func(h slot) bool { return h.id == at.id }) {
			continue
		}
		key, err := at.read(ctx, old)
		if err != nil || checkLabel(at.label) != nil {
			res.Skipped++
			note(fmt.Sprintf("not restored: key %q of %s, which is damaged", at.label, nameOf(at.id)))
			continue
		}

		// If the label is taken, the key's IPNS name serves as its label.
		_, err = s.Add(ctx, at.label, key)
		if errors.Is(err, ErrKeyExists) {
			_, err = s.Add(ctx, nameOf(at.id), key)
			note(fmt.Sprintf("key %q is named %s in this repo", at.label, nameOf(at.id)))
		}
		if err != nil {
			return res, fmt.Errorf("key %q: %w", at.label, err)
		}
		res.Keys++
	}
	return res, nil
}

// namesIn lists the names that a state has a key or an entry of, and more.
func namesIn(ctx context.Context, state ds.Read, keys []slot, more ...peer.ID) ([]peer.ID, error) {
	ids, err := entryIDs(ctx, state)
	for _, at := range keys {
		ids = append(ids, at.id)
	}
	ids = append(ids, more...)
	slices.Sort(ids)
	return slices.Compact(ids), err
}

// restoreEntries takes the later record of each name. Unless this state knew the name as well, it gets a floor.
func (s *System) restoreEntries(ctx context.Context, old ds.Read, keys []slot, more ...peer.ID) error {
	ids, err := namesIn(ctx, old, keys, more...)
	if err != nil {
		return err
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	for _, id := range ids {
		theirs, theirErr := readEntry(ctx, old, id)
		ours, ourErr := readEntry(ctx, s.o.State, id)
		if err := errors.Join(theirErr, ourErr); err != nil {
			return err
		}
		if ours.last.exists() && (!theirs.last.exists() || ours.last.Sequence > theirs.last.Sequence) {
			continue
		}
		if theirs.last.follows(ours.last) {
			ours.last, ours.Lifetime, ours.Pending = theirs.last, theirs.Lifetime, false
		}
		ours.Floor = max(ours.Floor, theirs.Floor, clockSequence())
		if err := s.save(ctx, id, ours); err != nil {
			return err
		}
		s.schedule.hurry(id)
	}
	return nil
}

// Resume gives every name a floor. It is for a state that was a backup until now.
func (s *System) Resume(ctx context.Context) error {
	keys, err := slots(ctx, s.o.State, KeysPrefix)
	if err != nil {
		return err
	}
	ids, err := namesIn(ctx, s.o.State, keys, describe(Self, s.o.Self).ID)
	if err != nil {
		return err
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	for _, id := range ids {
		e, err := readEntry(ctx, s.o.State, id)
		if err == nil {
			e.Floor, e.Pending = max(e.Floor, clockSequence()), false
			err = s.save(ctx, id, e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
