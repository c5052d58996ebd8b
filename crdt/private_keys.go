package crdt

import (
	"cmp"
	"crypto/ecdh"
	"crypto/ed25519"
	"fmt"
	"maps"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/seal"
)

// wrapsMax is the number of wraps in one commit: about 150 kB.
const wrapsMax = 1024

// keyring holds the epoch keys that were wrapped for this device. Keys of void epochs stay, since valid edits may build
// on the edits under them.
type keyring struct {
	signing   ed25519.PrivateKey // nil until Unlock
	wrapKey   *ecdh.PrivateKey   // derived when it is first needed
	epochs    map[commit.Digest]seal.Key
	edits     seal.Edits
	recent    commit.Digest // an epoch in epochs, or zero: most edits have that of the one before
	recentKey seal.Key

	// A wrap is decrypted when its key is first needed, so that loading a document costs no X25519.
	doc   commit.ID
	wraps map[commit.Digest][]commit.Wrap
}

func newKeyring() *keyring {
	return &keyring{epochs: make(map[commit.Digest]seal.Key), wraps: make(map[commit.Digest][]commit.Wrap)}
}

func (k *keyring) clone() *keyring {
	c := &keyring{signing: k.signing, wrapKey: k.wrapKey, epochs: maps.Clone(k.epochs), doc: k.doc, wraps: make(map[commit.Digest][]commit.Wrap)}
	for epoch, wraps := range k.wraps {
		c.wraps[epoch] = slices.Clone(wraps)
	}
	return c
}

// key returns the key of an epoch, if a wrap for this device holds it. It drops garbage.
func (k *keyring) key(epoch commit.Digest) (seal.Key, bool) {
	if epoch == k.recent {
		return k.recentKey, epoch != commit.Digest{}
	}
	if key, ok := k.epochs[epoch]; ok {
		k.recent, k.recentKey = epoch, key
		return key, true
	}
	for _, w := range k.wraps[epoch] {
		if k.wrapKey == nil {
			k.wrapKey = commit.WrapKeyOf(k.signing)
		}
		if key, ok := seal.Unwrap(k.doc, w, k.wrapKey); ok {
			k.epochs[epoch] = key
			break
		}
	}
	delete(k.wraps, epoch)
	key, ok := k.epochs[epoch]
	return key, ok
}

func (k *keyring) has(epoch commit.Digest) bool {
	_, ok := k.key(epoch)
	return ok
}

// forget drops the key and the wraps of an epoch, and reports whether it had the key.
func (k *keyring) forget(epoch commit.Digest) bool {
	_, had := k.epochs[epoch]
	delete(k.epochs, epoch)
	delete(k.wraps, epoch)
	k.recent, k.recentKey = commit.Digest{}, seal.Key{}
	return had
}

// learn takes the wraps for this device.
func (k *keyring) learn(doc commit.ID, wraps []commit.Wrap) {
	if k.signing == nil || len(wraps) == 0 {
		return
	}
	k.doc = doc
	me := commit.AuthorOf(k.signing)
	for _, w := range wraps {
		if _, known := k.epochs[w.Epoch]; w.To == me && !known {
			k.wraps[w.Epoch] = append(k.wraps[w.Epoch], w)
		}
	}
}

// ops returns the operations of a commit of either version. In a private document it never fails: all replicas must
// accept the same commits, with or without the key, so garbage counts as an empty edit.
func (k *keyring) ops(doc commit.ID, c *commit.Commit) (*commit.Ops, error) {
	if c.Envelope == nil {
		return parseOps(c)
	}
	return k.open(nil, doc, c), nil
}

// open returns the operations of a commit of version 2. They alias buf, if it has room for them.
func (k *keyring) open(buf []byte, doc commit.ID, c *commit.Commit) *commit.Ops {
	if key, ok := k.key(c.Envelope.Epoch); ok {
		if data, ok := k.edits.Open(buf[:0], key, doc, c); ok {
			if ops, err := commit.ParseEdit(c, data); err == nil {
				return ops
			}
		}
	}
	return new(commit.Ops)
}

// choice caches the result of editEpoch until more control arrives.
type choice struct {
	controls int // amendments and commits with keys
	epoch    commit.Digest
	err      error
}

// editEpoch returns the epoch for a new edit: one that follows every revocation that ends a grant.
func (d *Doc) editEpoch() (commit.Digest, error) {
	p := d.history.private
	unsure := d.open == nil && p.lockedCount > 0 && slices.ContainsFunc(p.latest, p.isLocked) // any edit may change the answer
	if controls := len(p.amendments) + len(p.keyCommits); p.chosen.controls != controls || unsure {
		p.chosen = choice{controls: controls}
		p.chosen.epoch, p.chosen.err = d.chooseEpoch()
	}
	return p.chosen.epoch, p.chosen.err
}

func (d *Doc) chooseEpoch() (commit.Digest, error) {
	h, p := d.history, d.history.private
	effective := p.now().Effective()
	if p.lockedCount > 0 {
		// Positions in an edit refer to the version of its parents, which must therefore equal the state.
		shown := slices.DeleteFunc(h.Void(h.graph.Heads()), p.isLocked)
		if !d.writesAtTips() || !h.amendmentsIn(p.frontier).Covers(effective) || !slices.Equal(shown, h.Void(p.frontier)) {
			return commit.Digest{}, ErrLocked
		}
	}
	for _, k := range slices.Backward(p.keyCommits) {
		if d.fresh(k) {
			return k.control.Epoch, nil
		}
	}
	return commit.Digest{}, ErrEpoch
}

// fresh reports whether a commit offers an epoch that follows every revocation that ends a grant.
func (d *Doc) fresh(k keyCommit) bool {
	h := d.history
	return !k.stale && d.offers(k) && h.amendmentsIn([]int{k.commit}).Covers(h.private.now().Effective())
}

// writesAtTips reports whether the author may write, both now and as of the commits that are not locked.
func (d *Doc) writesAtTips() bool {
	h := d.history
	return d.Role(d.author) >= commit.Write && (d.Locked() == 0 || h.role(d.author, h.tips()) >= commit.Write)
}

// offers reports whether a commit that is not locked starts an epoch whose key both this device and its author have. An
// epoch's name is public, so a removed member could otherwise declare it again on a version before the removal.
func (d *Doc) offers(k keyCommit) bool {
	key, ok := d.keys.key(k.control.Epoch)
	return ok && !d.history.private.isLocked(k.commit) && k.control.Claim == key.Claim(d.id, k.author)
}

// Rekey starts a new epoch if Update would fail with [ErrEpoch], and wraps its key for the current readers.
// Otherwise it returns the zero Block. Edits must be sealed. With more than 1,024 readers, call Supply afterwards.
func (d *Doc) Rekey(key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	if err := d.Unlock(key); err != nil || !d.Private() || d.Role(d.author) < commit.Write {
		return block.Block{}, Head{}, err
	}
	if _, err := d.editEpoch(); err != ErrEpoch {
		return block.Block{}, Head{}, nil
	}
	secret, readers := seal.NewKey(), d.readers()
	me := slices.IndexFunc(readers, func(c commit.Card) bool { return c.Device == d.author })
	readers[0], readers[me] = readers[me], readers[0]
	control := commit.Control{Epoch: secret.Epoch(), Claim: secret.Claim(d.id, d.author)}
	for _, card := range readers[:min(len(readers), wrapsMax)] {
		w, err := secret.Wrap(d.id, card)
		if err != nil {
			return block.Block{}, Head{}, fmt.Errorf("change the key of %s: %w", d.id, err)
		}
		control.Wraps = append(control.Wraps, w)
	}
	slices.SortFunc(control.Wraps, commit.Wrap.Compare)
	b, head, _, err := d.emit(key, wall, d.history.tips(), control)
	return b, head, err
}

// readers returns the cards of all members but keepers.
func (d *Doc) readers() (cards []commit.Card) {
	for _, m := range d.history.private.now().Members() {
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
func (d *Doc) owed() (list []delivery) {
	p := d.history.private
	if p == nil || !d.writesAtTips() {
		return nil
	}

	// Only an amendment or a commit with keys can make a key owed, so the search is not repeated until there is a new
	// one.
	controls := len(p.amendments) + len(p.keyCommits)
	if p.supplied == controls {
		return nil
	}

	done := make(map[commit.Wrap]bool) // without their boxes
	for _, k := range p.keyCommits {
		if d.Role(k.author) >= commit.Write {
			for _, w := range k.control.Wraps {
				done[commit.Wrap{Epoch: w.Epoch, To: w.To}] = true
			}
		}
	}

	readers := d.readers()
	for _, k := range p.keyCommits {
		e := k.control.Epoch
		lacks := func(to commit.Card) bool { return !done[commit.Wrap{Epoch: e, To: to.Device}] }
		if e == (commit.Digest{}) || !slices.ContainsFunc(readers, lacks) || !d.offers(k) {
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

// Owes reports whether Supply would make a commit.
func (d *Doc) Owes() bool { return len(d.owed()) > 0 }

// Supply wraps keys for the readers that lack them. Call it after Amend and after Apply, until it returns the zero
// Block. Edits must be sealed.
func (d *Doc) Supply(key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	if err := d.Unlock(key); err != nil {
		return block.Block{}, Head{}, err
	}
	var control commit.Control
	for _, x := range d.owed() {
		w, err := d.keys.epochs[x.epoch].Wrap(d.id, x.to)
		if err != nil {
			return block.Block{}, Head{}, fmt.Errorf("send keys of %s: %w", d.id, err)
		}
		control.Wraps = append(control.Wraps, w)
	}
	if len(control.Wraps) == 0 {
		return block.Block{}, Head{}, nil
	}
	slices.SortFunc(control.Wraps, commit.Wrap.Compare)
	b, head, _, err := d.emit(key, wall, d.history.tips(), control)
	return b, head, err
}

// emit makes a commit of a private document that has no edit, and applies it as any other replica will.
func (d *Doc) emit(key ed25519.PrivateKey, wall uint64, parents []int, control commit.Control) (block.Block, Head, Report, error) {
	var none Report
	switch {
	case d.open != nil:
		return block.Block{}, Head{}, none, fmt.Errorf("commit to %s: %w", d.id, ErrOpen)
	case len(parents) > commit.ParentsMax:
		return block.Block{}, Head{}, none, fmt.Errorf("commit to %s: %d heads: %w", d.id, len(parents), ErrHeads)
	}
	if err := cmp.Or(d.broken, d.checkKey(key)); err != nil {
		return block.Block{}, Head{}, none, err
	}
	c := d.header(parents, wall, &commit.Envelope{Control: control.Encode()})
	if control.Amendment != nil {
		commit.SignAmendment(key, d.id, c, *control.Amendment)
	}
	b, err := c.Encode()
	if err != nil {
		return block.Block{}, Head{}, none, fmt.Errorf("commit to %s: %w", d.id, err)
	}
	id, _ := commit.IDOf(b.Cid())
	head := Head{id, commit.Sign(key, d.id, id)}
	report, err := d.Apply([]block.Block{b}, []Head{head})
	if err == nil && len(report.Rejected) > 0 {
		err = report.Rejected[0].Err
	}
	if err != nil {
		return block.Block{}, Head{}, none, err
	}
	return b, head, report, nil
}
