package crdt

import (
	"crypto/ed25519"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/rules"
	"github.com/p2pnode/p2pnode/crdt/internal/rules/version2"
)

// Errors of private documents.
var (
	// ErrEpoch means that an edit needs a new key, as the first one does and each after a removal: call Rekey.
	ErrEpoch = rules.ErrEpoch
	// ErrLocked means that commits are waiting for a key that no member has sent yet, and that one of them changes the
	// membership. Editing is possible again after a sync with a writer that has the key.
	ErrLocked = rules.ErrLocked
	// ErrVersion means a call that only the other version of documents supports.
	ErrVersion = rules.ErrVersion
)

// PrivateGenesis describes the first commit of a private document.
type PrivateGenesis struct {
	Wall     uint64         // Unix time in milliseconds
	Person   commit.Person  // of the creator; zero names a person after the device
	Recovery commit.Card    // of an offline key that can replace owners
	Members  []commit.Grant // besides these two
	// Label, unless it is zero, takes the place of the first bytes of the commit's random salt. It is not encrypted.
	Label [LabelSize]byte
	// Role is the creator's; zero is Owner. With Write or Manage, Members must name an owner.
	Role commit.Role
}

// LabelSize is the size of a private document's label in bytes.
const LabelSize = version2.LabelSize

// CreatePrivate returns the first commit of a private document, signed with key. Its edits are encrypted, and
// only members receive the keys.
func CreatePrivate(key ed25519.PrivateKey, g PrivateGenesis) (block.Block, Head, error) {
	return sealed(version2.Create(key, version2.Genesis(g)))
}

// Private reports whether the document has version 2. It is false until the first commit is applied.
func (d *Doc) Private() bool { return d.core.Rules.Version() == 2 }

// Unlock gives the replica its author's key, with which it decrypts a private document. Call it after New, Restore or
// Begin. A replica without the key still checks signatures and roles, but shows no content. Unlock has no effect on a
// document of version 1.
func (d *Doc) Unlock(key ed25519.PrivateKey) error { return d.core.Unlock(key) }

// Locked returns the number of commits that are not shown, because they or their ancestors lack a key.
func (d *Doc) Locked() int { return d.core.Rules.Locked() }

// Rekey starts a new epoch if Update would fail with [ErrEpoch], and wraps its key for the current readers.
// Otherwise it returns the zero Block. Edits must be sealed. With more than 1,024 readers, call Supply afterwards.
func (d *Doc) Rekey(key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	return sealed(d.editor.Rekey(key, wall))
}

// Owes reports whether Supply would make a commit.
func (d *Doc) Owes() bool { return d.core.Rules.Owes() }

// Supply wraps keys for the readers that lack them. Call it after Amend and after Apply, until it returns the zero
// Block. Edits must be sealed.
func (d *Doc) Supply(key ed25519.PrivateKey, wall uint64) (block.Block, Head, error) {
	return sealed(d.editor.Supply(key, wall))
}

// Hold makes a private document ask check before it seals an edit or hands out a key. While check returns an error, edits
// fail with it, and Rekey and Supply make no commit. check may read the document's members and amendments.
func (d *Doc) Hold(check func() error) { d.core.Hold(check) }
