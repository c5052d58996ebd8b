package crdt

import (
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/authority"
)

// Private documents (version 2) share the graph and the objects with version 1, and replace its roles.
//
//	internal/authority    the rules of membership; read this first
//	internal/seal         encryption of edits and wrapping of keys
//	private_history.go    roles and void commits as of a version; commits that wait for a key
//	private_apply.go      admits commits
//	private_lookahead.go  takes the keys of a batch before its edits
//	private_keys.go       the keyring; new epochs, and wraps for readers that lack them
//	private_amend.go      grants and revocations
//	private_lost.go       work that a recovery has voided
//	private_horizon.go    votes for horizons, and the commits that break them
//	private_compact.go    naming a horizon, voting, and dropping the history before it
//	private_base.go       the encrypted state that replaces that history
//	private_snapshot.go   their part of a snapshot

// Errors of private documents.
var (
	// ErrEpoch means that an edit needs a new key, as the first one does and each after a removal: call Rekey.
	ErrEpoch = errors.New("the document needs a new key")
	// ErrLocked means that commits are waiting for a key that no member has sent yet, and that one of them changes the
	// membership. Editing is possible again after a sync with a writer that has the key.
	ErrLocked = errors.New("the document is waiting for a key")
	// ErrVersion means a call that only the other version of documents supports.
	ErrVersion = errors.New("not supported by this version of document")
)

// PrivateGenesis describes the first commit of a private document.
type PrivateGenesis struct {
	Wall     uint64         // Unix time in milliseconds
	Person   commit.Person  // of the creator, which is an owner; zero names a person after the device
	Recovery commit.Card    // of an offline key that can replace owners
	Members  []commit.Grant // besides these two
}

// CreatePrivate returns the first commit of a private document, signed with key. Its edits are encrypted, and
// only members receive the keys.
func CreatePrivate(key ed25519.PrivateKey, g PrivateGenesis) (block.Block, Head, error) {
	if len(key) != ed25519.PrivateKeySize {
		return block.Block{}, Head{}, fmt.Errorf("create document: a key of %d bytes is not an Ed25519 private key: %w", len(key), commit.ErrMalformed)
	}
	c := &commit.Commit{Gen: 1, Wall: g.Wall, Author: commit.AuthorOf(key), Envelope: new(commit.Envelope)}
	rand.Read(c.Envelope.Salt[:]) // it never fails
	grants := append(slices.Clone(g.Members),
		commit.Grant{Card: commit.NewCard(key, g.Person), Role: commit.Owner}, commit.Grant{Card: g.Recovery, Role: commit.Recovery})
	if err := sortGrants(grants); err != nil {
		return block.Block{}, Head{}, fmt.Errorf("create document: %w", err)
	}
	commit.SignAmendment(key, commit.ID{}, c, commit.Amendment{Grants: grants})
	b, err := c.Encode()
	id, _ := commit.IDOf(b.Cid())
	if err == nil {
		err = new(authority.Roster).Prove(id, b)
	}
	if err != nil {
		return block.Block{}, Head{}, fmt.Errorf("create document: %w", err)
	}
	return b, Head{id, commit.Sign(key, id, id)}, nil
}

// sortGrants puts grants in the order of their encoding, and refuses those that no replica would accept.
func sortGrants(grants []commit.Grant) error {
	slices.SortFunc(grants, commit.Grant.Compare)
	for i, g := range grants {
		switch {
		case i > 0 && g.Compare(grants[i-1]) == 0:
			return fmt.Errorf("device %s is named twice: %w", g.Card.Device, commit.ErrMalformed)
		case g.Role == commit.None, g.Role > commit.Recovery, g.Keeper && g.Role != commit.Read:
			return fmt.Errorf("grant role %s: use Read, Write, Manage or Owner, and Read for a keeper: %w", g.Role, commit.ErrMalformed)
		}
		if err := g.Card.Verify(); err != nil {
			return err
		}
	}
	return nil
}

// Private reports whether the document has version 2. It is false until the first commit is applied.
func (d *Doc) Private() bool { return d.history.private != nil }

// Unlock gives the replica its author's key, with which it decrypts a private document. Call it after New, Restore or
// Begin. A replica without the key still checks signatures and roles, but shows no content. Unlock has no effect on a
// document of version 1.
func (d *Doc) Unlock(key ed25519.PrivateKey) error {
	if err := d.checkKey(key); err != nil {
		return err
	}
	known, p := d.keys.signing != nil, d.history.private
	d.keys.signing = key
	if known || p == nil {
		return nil
	}
	p.chosen, p.supplied = choice{}, 0
	for _, k := range p.keyCommits {
		d.keys.learn(d.id, k.control.Wraps)
	}
	if !p.canOpenMore(d.keys) {
		return nil
	}
	if err := d.rebuild(d.history.ids, d.source(nil)); err != nil {
		d.broken = err
		return err
	}
	d.merge()
	return nil
}

// Locked returns the number of commits that are not shown, because they or their ancestors lack a key.
func (d *Doc) Locked() int {
	if p := d.history.private; p != nil {
		return p.lockedCount
	}
	return 0
}

// Device is a member of a private document.
type Device struct {
	commit.Grant
	By commit.Author // the device that invited it
}

// Devices returns the members of a private document, sorted. The recovery key and keepers are among them.
func (d *Doc) Devices() []Device {
	p := d.history.private
	if p == nil {
		return nil
	}
	var list []Device
	for _, m := range p.now().Members() {
		list = append(list, Device(m))
	}
	return list
}

// Amendments returns the commits that have changed a private document's membership, parents first. They prove every
// role to a replica that lacks them: see RoleWith.
func (d *Doc) Amendments() []block.Block {
	p := d.history.private
	if p == nil {
		return nil
	}
	list := make([]block.Block, p.roster.Len())
	for i := range list {
		list[i] = p.roster.Entry(i).Block
	}
	return list
}

// RoleWith returns the role that a device would have if the replica also had these amendments, given parents first.
// It verifies them, and changes nothing.
func (d *Doc) RoleWith(device commit.Author, amendments []block.Block) (commit.Role, error) {
	roster := new(authority.Roster)
	if p := d.history.private; p != nil {
		roster = p.roster.Clone()
	}
	for _, b := range amendments {
		if err := roster.Prove(d.id, b); err != nil {
			return commit.None, fmt.Errorf("verify membership of %s: %w: %w", d.id, ErrInvalid, err)
		}
	}
	return roster.View(roster.All()).Role(device), nil
}

// Ops returns the operations of an applied commit, decrypted if necessary. A commit whose key is missing has none. It
// updates caches, so it must not run concurrently with any other call of d.
func (d *Doc) Ops(c *commit.Commit) (*commit.Ops, error) {
	if c == nil {
		return nil, fmt.Errorf("read operations: the commit is nil: %w", commit.ErrMalformed)
	}
	return d.keys.ops(d.id, c)
}
