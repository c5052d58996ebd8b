package labels

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/node/internal/store/refcount"
)

// The label of a missing block may be waiting for that block: an add or a fetch claims it first. Some add or fetch may be
// running at any time, so a label is dropped in two steps. Prune condemns it, and any later Claim pardons it. An earlier
// Claim matters only until its Use ends, and then the label goes.

// Use keeps a label from Prune until release is called. An add or a fetch holds it from before its
// first Claim until its blocks are stored.
func (l *Labels) Use(label Label) (release func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begun++
	number := l.begun
	l.uses[number] = label
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.uses, number)
	}
}

// inUse reports whether an add or a fetch holds a Use of a label.
func (l *Labels) inUse(label Label) bool {
	l.mu.RLock()
	defer l.mu.RUnlock()
	for _, used := range l.uses {
		if used == label {
			return true
		}
	}
	return false
}

// PruneOptions say which labels of missing blocks are still needed. All fields are required.
type PruneOptions struct {
	// Gone returns those of some deleted blocks that cannot reappear.
	Gone func(ctx context.Context, deleted []cid.Cid) []cid.Cid
	// Resumable reports whether the download of a ticket may continue. If the ticket has versions, it names the newest.
	Resumable func(Scope) (newest cid.Cid, resumable bool)
}

// Pruned is the result of Prune.
type Pruned struct {
	Emptied []Label // none of their blocks is stored
	Waiting bool    // a later call can drop further labels, once the running adds and fetches have ended
}

// Prune drops the labels of blocks that are neither stored nor reached by a share or pin.
//
// An attachment, and a ticket that is resumable, keeps the labels of missing blocks as long as one of its blocks is
// stored, since they name the rest of the download. Of a ticket with versions, that is the rest of the newest.
func (l *Labels) Prune(ctx context.Context, o PruneOptions) (Pruned, error) {
	l.pruning.Lock()
	defer l.pruning.Unlock()
	if l.Empty() {
		return Pruned{}, nil
	}

	done, err := l.prune(ctx, o)
	if err != nil {
		return done, fmt.Errorf("drop labels of deleted blocks: %w", err)
	}
	return done, nil
}

func (l *Labels) prune(ctx context.Context, o PruneOptions) (done Pruned, _ error) {
	saveErr := l.Save(ctx)
	all, err := l.byLabel(ctx)
	if err := errors.Join(saveErr, err); err != nil {
		return done, err
	}

	// A label is needless if its block is missing, no download may still fetch it, and no share or pin reaches it.
	needless := make(map[string]Label)
	for label, hashes := range all {
		missing, err := l.missing(ctx, hashes)
		if err == nil && len(missing) < len(hashes) {
			missing, err = l.withoutResumable(ctx, label, missing, o)
		} else if err == nil {
			done.Emptied = append(done.Emptied, label)
		}
		if err != nil {
			return done, err
		}
		for _, hash := range missing {
			reached, err := l.mayBeReached(ctx, cidOf(hash), refcount.Ticketed|refcount.Public)
			if err != nil {
				return done, err
			}
			if !reached {
				needless[hash] = label
			}
		}
	}

	// A running Use may still store such a block, so its label waits until the earlier Uses of it have ended.
	due := l.condemn(needless)
	done.Waiting = len(due) < len(needless)
	due, err = l.missing(ctx, due) // a Use that has just ended may have stored some
	if err != nil {
		return done, err
	}
	if !l.drop(ctx, due, needless, o) {
		return done, nil
	}
	return done, l.rewrite(ctx)
}

func cidOf(hash string) cid.Cid { return cid.NewCidV1(cid.Raw, multihash.Multihash(hash)) }

func (l *Labels) missing(ctx context.Context, hashes []string) (missing []string, err error) {
	for _, hash := range hashes {
		c := cidOf(hash)
		if _, err := l.o.Store.Size(ctx, c); errors.Is(err, block.ErrNotFound) || block.Check(c) != nil {
			missing = append(missing, hash)
		} else if err != nil {
			return nil, err
		}
	}
	return missing, nil
}

// withoutResumable removes from the missing blocks with a label those that its download may still fetch.
func (l *Labels) withoutResumable(ctx context.Context, label Label, missing []string, o PruneOptions) ([]string, error) {
	if label.Origin == Attachment || len(missing) == 0 {
		return nil, nil
	}
	newest, resumable := o.Resumable(label.Scope)
	if !resumable {
		return missing, nil
	}
	if !newest.Defined() {
		return nil, nil
	}

	reached, err := l.below(ctx, newest, func(cid.Cid) bool { return true })
	needed := make(map[string]bool, len(reached))
	for _, c := range reached {
		needed[string(c.Hash())] = true
	}
	return slices.DeleteFunc(missing, func(hash string) bool { return needed[hash] }), err
}

// condemn makes some labels the condemned ones, and returns those for which no earlier Use still runs.
func (l *Labels) condemn(labels map[string]Label) (due []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	oldest := make(map[Label]uint64)
	for number, label := range l.uses {
		if oldest[label] == 0 || number < oldest[label] {
			oldest[label] = number
		}
	}

	condemned := make(map[string]uint64, len(labels))
	for hash, label := range labels {
		since, was := l.condemned[hash]
		if !was {
			since = l.begun
		}
		condemned[hash] = since
		if use := oldest[label.Heir()]; use == 0 || use > since {
			due = append(due, hash)
		}
	}
	l.condemned = condemned
	return due
}

// pardon keeps the labels of blocks that are about to be stored.
func (l *Labels) pardon(cids []cid.Cid) {
	l.mu.RLock()
	none := len(l.condemned) == 0
	l.mu.RUnlock()
	if none {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range cids {
		delete(l.condemned, string(c.Hash()))
	}
}

// drop removes the due labels of blocks that are gone for good from the index, unless they were pardoned or have got
// another label meanwhile. It reports whether there were any.
func (l *Labels) drop(ctx context.Context, due []string, labels map[string]Label, o PruneOptions) bool {
	if len(due) == 0 {
		return false
	}
	deleted := make([]cid.Cid, len(due))
	for i, hash := range due {
		deleted[i] = cidOf(hash)
	}
	gone := o.Gone(ctx, deleted)

	l.mu.Lock()
	defer l.mu.Unlock()
	var dropped []string
	for _, c := range gone {
		hash := string(c.Hash())
		_, isCondemned := l.condemned[hash]
		if label, err := l.find(hash); isCondemned && err == nil && label == labels[hash] {
			dropped = append(dropped, hash)
		}
	}
	for _, hash := range due { // the others may linger on disk for long, and are condemned anew
		delete(l.condemned, hash)
	}
	if len(l.condemned) == 0 {
		l.condemned = nil // an emptied map keeps its peak size
	}
	l.indexAll(none(), dropped)
	return len(dropped) > 0
}
