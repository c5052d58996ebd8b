package version2

import (
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/seal"
)

// wrapsMax is the number of wraps in one commit: about 150 kB.
const wrapsMax = 1024

// choice caches the result of EditEpoch until more control arrives.
type choice struct {
	controls int // amendments and commits with keys
	epoch    commit.Digest
	err      error
}

// EditEpoch returns the epoch for a new edit: one that follows every revocation that ends a grant.
func (p *Rules) EditEpoch() (commit.Digest, error) {
	if err := p.replica.Held(); err != nil {
		return commit.Digest{}, err
	}
	unsure := !p.history.IsOpen() && p.lockedCount > 0 && slices.ContainsFunc(p.latest, p.IsLocked) // any edit may change the answer
	if controls := len(p.amendments) + len(p.keyCommits); p.chosen.controls != controls || unsure {
		p.chosen = choice{controls: controls}
		p.chosen.epoch, p.chosen.err = p.chooseEpoch()
	}
	return p.chosen.epoch, p.chosen.err
}

func (p *Rules) chooseEpoch() (commit.Digest, error) {
	effective := p.now().Effective()
	if p.lockedCount > 0 {
		// Positions in an edit refer to the version of its parents, which must therefore equal the state.
		shown := slices.DeleteFunc(p.Void(p.history.Graph.Heads()), p.IsLocked)
		if !p.writesAtTips() || !p.amendmentsIn(p.frontier).Covers(effective) || !slices.Equal(shown, p.Void(p.frontier)) {
			return commit.Digest{}, rules.ErrLocked
		}
	}
	for _, k := range slices.Backward(p.keyCommits) {
		if p.fresh(k) {
			return k.control.Epoch, nil
		}
	}
	return commit.Digest{}, rules.ErrEpoch
}

// fresh reports whether a commit offers an epoch that follows every revocation that ends a grant.
func (p *Rules) fresh(k keyCommit) bool {
	return !k.stale && p.offers(k) && p.amendmentsIn([]int{k.commit}).Covers(p.now().Effective())
}

// isFresh reports whether an edit could use an epoch.
func (p *Rules) isFresh(epoch commit.Digest) bool {
	return slices.ContainsFunc(p.keyCommits, func(k keyCommit) bool { return k.control.Epoch == epoch && p.fresh(k) })
}

// mayBeFresh also accepts an epoch that came with a base, since the history that would tell is gone.
func (p *Rules) mayBeFresh(epoch commit.Digest) bool {
	isCarried := func(k keyCommit) bool { return k.control.Epoch == epoch && k.stale && p.offers(k) }
	return p.isFresh(epoch) || slices.ContainsFunc(p.keyCommits, isCarried)
}

// writesAtTips reports whether the author may write, both now and as of the commits that are not locked.
func (p *Rules) writesAtTips() bool {
	return p.Role(p.replica.Author) >= commit.Write && (p.Locked() == 0 || p.roleAt(p.replica.Author, p.Tips()) >= commit.Write)
}

// offers reports whether a commit that is not locked starts an epoch whose key both this device and its author have. An
// epoch's name is public, so a removed member could otherwise declare it again on a version before the removal.
func (p *Rules) offers(k keyCommit) bool {
	key, ok := p.replica.Keys.Key(k.control.Epoch)
	return ok && !p.IsLocked(k.commit) && k.control.Claim == key.Claim(p.history.Doc, k.author)
}

// DraftEpoch wraps the new key for up to wrapsMax readers, the author first.
func (p *Rules) DraftEpoch() (*commit.Control, error) {
	doc, author := p.history.Doc, p.replica.Author
	if p.Role(author) < commit.Write || p.CheckEdit() != rules.ErrEpoch {
		return nil, nil
	}
	readers := p.readers()
	me := slices.IndexFunc(readers, func(c commit.Card) bool { return c.Device == author })
	readers[0], readers[me] = readers[me], readers[0]

	secret := seal.NewKey()
	control := &commit.Control{Epoch: secret.Epoch(), Claim: secret.Claim(doc, author)}
	for _, card := range readers[:min(len(readers), wrapsMax)] {
		w, err := secret.Wrap(doc, card)
		if err != nil {
			return nil, fmt.Errorf("change the key of %s: %w", doc, err)
		}
		control.Wraps = append(control.Wraps, w)
	}
	slices.SortFunc(control.Wraps, commit.Wrap.Compare)
	return control, nil
}

// readers returns the cards of all members but keepers.
func (p *Rules) readers() (cards []commit.Card) {
	for _, m := range p.now().Members() {
		if !m.Keeper {
			cards = append(cards, m.Card)
		}
	}
	return cards
}

// delivery is a key that a reader needs.
type delivery struct {
	epoch commit.Digest
	to    commit.Card
}

// owed returns up to wrapsMax keys that this device has, and that no current writer has wrapped for a reader. The
// wraps of a removed writer do not count: they may be garbage.
func (p *Rules) owed() (list []delivery) {
	if !p.writesAtTips() {
		return nil
	}

	// Only an amendment or a commit with keys can make a key owed, so the search is not repeated until there is a new
	// one.
	controls := len(p.amendments) + len(p.keyCommits)
	if p.supplied == controls || p.replica.Held() != nil {
		return nil
	}

	done := make(map[commit.Wrap]bool) // without their boxes
	for _, k := range p.keyCommits {
		if p.Role(k.author) >= commit.Write {
			for _, w := range k.control.Wraps {
				done[commit.Wrap{Epoch: w.Epoch, To: w.To}] = true
			}
		}
	}

	readers := p.readers()
	for _, k := range p.keyCommits {
		e := k.control.Epoch
		lacks := func(to commit.Card) bool { return !done[commit.Wrap{Epoch: e, To: to.Device}] }
		if e == (commit.Digest{}) || !slices.ContainsFunc(readers, lacks) || !p.offers(k) {
			continue
		}
		for _, to := range readers {
			if w := (commit.Wrap{Epoch: e, To: to.Device}); !done[w] && len(list) < wrapsMax {
				done[w], list = true, append(list, delivery{e, to})
			}
		}
	}

	if len(list) == 0 {
		p.supplied = controls
	}
	return list
}

func (p *Rules) Owes() bool { return len(p.owed()) > 0 }

func (p *Rules) DraftWraps() (*commit.Control, error) {
	var wraps []commit.Wrap
	for _, x := range p.owed() {
		key, _ := p.replica.Keys.Key(x.epoch)
		w, err := key.Wrap(p.history.Doc, x.to)
		if err != nil {
			return nil, fmt.Errorf("send keys of %s: %w", p.history.Doc, err)
		}
		wraps = append(wraps, w)
	}
	if len(wraps) == 0 {
		return nil, nil
	}
	slices.SortFunc(wraps, commit.Wrap.Compare)
	return &commit.Control{Wraps: wraps}, nil
}
